package main

import (
	"context"
	"crypto/rand"
	"os"
	"path/filepath"

	"github.com/holdfast-dev/holdfast/cmd/internal/localnode"
)

// session is one benchmark for one build. It owns the servers that it starts.
type session struct {
	options

	node    string // the build
	servers processCluster
	trials  []*trial
	figures []figure
	// warnings, if set, makes nodes log warnings as well as errors, and counts both.
	warnings *lineCounter
}

// figure is a result that does not come from a trial.
type figure struct{ name, value string }

// add adds a trial.
func (s *session) add(servers processCluster, loads ...load) *trial {
	t := &trial{servers: servers, loads: loads}
	s.trials = append(s.trials, t)
	return t
}

// scaled applies -scale to a number of clients.
func (s *session) scaled(clients int) int { return max(1, int(float64(clients)*s.scale)) }

// startNode starts a standalone node with a new data directory.
func (s *session) startNode(ctx context.Context, environment []string, flags ...string) (processCluster, error) {
	m := s.newMember()
	p, err := s.startMember(ctx, m, environment, append([]string{"--data", m.Data, "--http", m.HTTP, "--admin", m.Admin}, flags...))
	s.servers = append(s.servers, p)
	return processCluster{p}, err
}

// newMember chooses a data directory and a loopback address. The ports are fixed, so that they survive a restart.
func (s *session) newMember() localnode.Member {
	host := localnode.Loopback().String()
	return localnode.Member{
		Data: filepath.Join(s.dir, "data-"+rand.Text()),
		HTTP: host + ":18080", Admin: host + ":18081", Peer: host + ":17000", Gossip: host + ":17946",
	}
}

// startMember returns a process that can be killed, even after an error.
func (s *session) startMember(ctx context.Context, m localnode.Member, environment, flags []string) (*process, error) {
	p, level := &process{httpAddr: m.HTTP, adminAddr: m.Admin, member: m, log: os.Stderr}, "error"
	if s.warnings != nil {
		p.log, level = s.warnings, "warn"
	}
	return p, p.start(ctx, environment, s.node, append(flags, "--log-level", level)...)
}

func (s *session) close() error { return s.servers.kill() }
