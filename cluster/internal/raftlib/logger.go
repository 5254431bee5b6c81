package raftlib

import (
	"context"
	"log/slog"
	"strings"

	"github.com/hashicorp/go-hclog"
)

// NewLogger returns the library's logger for one replica, which writes to log.
// The library's information and warnings are about elections of single groups: with
// dozens of groups they drown everything, so they are for developers. Its errors stay errors.
func NewLogger(log *slog.Logger) hclog.Logger {
	l := hclog.NewInterceptLogger(&hclog.LoggerOptions{Level: hclog.Off}) // it writes nothing itself
	l.RegisterSink(&raftLines{log: log})
	return l
}

// raftLines takes the lines of a logger of the library's.
type raftLines struct{ log *slog.Logger }

// Accept implements hclog.SinkAdapter. Keys become snake case.
func (r *raftLines) Accept(_ string, level hclog.Level, text string, args ...any) {
	to := slog.LevelDebug
	if level >= hclog.Error && !ofPeer(text) {
		to = slog.LevelError
	}
	if !r.log.Enabled(context.Background(), to) {
		return
	}
	attrs := make([]slog.Attr, 0, len(args)/2+1)
	attrs = append(attrs, slog.String("text", text))
	for i := 0; i+1 < len(args); i += 2 {
		if key, ok := args[i].(string); ok {
			attrs = append(attrs, slog.Any(strings.ReplaceAll(key, "-", "_"), args[i+1]))
		}
	}
	r.log.LogAttrs(context.Background(), to, "raft", attrs...)
}

// ofPeer reports whether an error is one that the library has for each group, peer
// and try while a node is away. Gossip says once that it is away.
func ofPeer(text string) bool {
	switch text {
	case "failed to heartbeat to", "failed to appendEntries to", "failed to pipeline appendEntries",
		"failed to start pipeline replication to", "failed to make requestVote RPC", "failed to send snapshot to",
		"peer has newer term, stopping replication":
		return true
	default:
		return false
	}
}
