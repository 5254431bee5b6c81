package group

import (
	"slices"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
)

// membership is the newest configuration of the group that is in force.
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

// now returns the configuration as it concerns this replica.
func (m *membership) now() *raftlib.Membership { return m.newest.Load() }

// note takes a configuration that is in force. An older one than is known
// already, which the library replays after a start, changes nothing.
func (m *membership) note(c raft.Configuration, index uint64) {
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

// configuration returns the index of the configuration that is in force, and
// whether there is no newer one on its way. The library does not tell the index:
// GetConfiguration leaves it 0.
func (m *membership) configuration(r *raftlib.Raft) (index uint64, committed bool) {
	now := m.now()
	return now.Index, slices.Equal(now.Servers, r.GetConfiguration().Configuration().Servers)
}
