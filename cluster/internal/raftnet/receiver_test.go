package raftnet

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
)

// The receiver applies its voting restrictions, and otherwise returns Raft's response.
func TestReceiverVotes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const timeout = time.Second
		var silent atomic.Bool
		began := time.Now()
		cfg := &Config{
			Timeout: timeout, Clock: func() time.Duration { return time.Since(began) },
			Stalled: func(wire.GroupID) bool { return silent.Load() },
		}
		var configuration raft.Configuration
		var state atomic.Pointer[raftAccessors]
		state.Store(&raftAccessors{term: func() uint64 { return 5 }, configuration: func() raft.Configuration { return configuration }})
		r := newReceiver(cfg, localReplica{id: "me"}, &state)
		ask := func(when string, want wire.Response) {
			t.Helper()
			reply := make(chan wire.Response, 1)
			r.inbox.put(&inboundRequest{
				message: &wire.Message{Kind: wire.MessageVote, Term: 6}, sender: []byte("b"), reply: func(a wire.Response) { reply <- a },
			})
			select {
			case rpc := <-r.Consumer():
				rpc.Respond(&raft.RequestVoteResponse{Term: 6, Granted: true}, nil)
			case got := <-reply:
				reply <- got
			}
			if got := <-reply; got != want {
				t.Errorf("%s: answer %+v, want %+v", when, got, want)
			}
		}
		ask("after the start", wire.Response{Rejected: wire.RejectJustStarted})
		time.Sleep(timeout)
		ask("without a configuration", wire.Response{Rejected: wire.RejectNoConfiguration})
		configuration.Servers = []raft.Server{{ID: "me"}}
		silent.Store(true)
		ask("with a stalled disk", wire.Response{Rejected: wire.RejectStalled})
		silent.Store(false)
		ask("otherwise", wire.Response{OK: true, Term: 6})
		r.close()
		if rejected := r.inbox.put(&inboundRequest{}); rejected != wire.RejectNoReplica {
			t.Errorf("after the end: %v, want %v", rejected, wire.RejectNoReplica)
		}
	})
}
