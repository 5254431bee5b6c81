package group

import (
	"slices"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
)

// membership tracks the group's latest applied configuration.
type membership struct {
	// Fixed after newMembership.
	me    raft.ServerID
	peers func() // called when there are other voters; must not block

	newest atomic.Pointer[raftlib.Membership]
}

func newMembership(me raft.ServerID, peers func()) *membership {
	m := &membership{me: me, peers: peers}
	m.newest.Store(&raftlib.Membership{})
	return m
}

func (m *membership) current() *raftlib.Membership { return m.newest.Load() }

// update records a configuration. It ignores older ones, which Raft replays after a restart.
func (m *membership) update(c raft.Configuration, index uint64) {
	for {
		now := m.newest.Load()
		if index < now.Index {
			return
		}
		next := raftlib.NewMembership(c, index, m.me)
		if m.newest.CompareAndSwap(now, next) {
			if next.Peers {
				m.peers()
			}
			return
		}
	}
}

// configuration returns the index of the applied configuration, which raft.GetConfiguration does
// not report. committed is false while a newer configuration is pending.
func (m *membership) configuration(r *raftlib.Raft) (index uint64, committed bool) {
	now := m.current()
	return now.Index, slices.Equal(now.Servers, r.GetConfiguration().Configuration().Servers)
}
