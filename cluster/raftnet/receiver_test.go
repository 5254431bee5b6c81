package raftnet

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
)

// A replica votes only if it can know of every leader: not right after its start, not without
// a Configuration, and not with a stalled disk. What it hands to the library it answers as
// the library does.
func TestReceiverVotes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const timeout = time.Second
		var silent atomic.Bool
		began := time.Now()
		cfg := &Config{
			Timeout: timeout, Clock: func() time.Duration { return time.Since(began) },
			Silent: func(wire.GroupID) bool { return silent.Load() },
		}
		var configuration raft.Configuration
		var state atomic.Pointer[hooks]
		state.Store(&hooks{term: func() uint64 { return 5 }, configuration: func() raft.Configuration { return configuration }})
		r := newReceiver(cfg, identity{id: "me"}, &state)
		ask := func(when string, want wire.Answer) {
			t.Helper()
			answer := make(chan wire.Answer, 1)
			r.inbox.put(&inbound{
				message: &wire.Message{Kind: wire.MessageVote, Term: 6}, sender: []byte("b"), reply: func(a wire.Answer) { answer <- a },
			})
			select {
			case rpc := <-r.Consumer():
				rpc.Respond(&raft.RequestVoteResponse{Term: 6, Granted: true}, nil)
			case got := <-answer:
				answer <- got
			}
			if got := <-answer; got != want {
				t.Errorf("%s: answer %+v, want %+v", when, got, want)
			}
		}
		ask("after the start", wire.Answer{Refused: wire.RefusedYoung})
		time.Sleep(timeout)
		ask("without a configuration", wire.Answer{Refused: wire.RefusedEmpty})
		configuration.Servers = []raft.Server{{ID: "me"}}
		silent.Store(true)
		ask("with a stalled disk", wire.Answer{Refused: wire.RefusedSilent})
		silent.Store(false)
		ask("otherwise", wire.Answer{OK: true, Term: 6})
		r.close()
		if refused := r.inbox.put(&inbound{}); refused != wire.RefusedReplica {
			t.Errorf("after the end: %v, want %v", refused, wire.RefusedReplica)
		}
	})
}
