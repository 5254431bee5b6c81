package group

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
)

// fakeFollower is an electionStarter whose state the test sets.
type fakeFollower struct {
	state     raft.RaftState
	contact   time.Time
	campaigns int
}

func (f *fakeFollower) State() raft.RaftState  { return f.state }
func (f *fakeFollower) LastContact() time.Time { return f.contact }

func (f *fakeFollower) Campaign() error {
	f.campaigns++
	return nil
}

// The timer fires one heartbeat timeout after a follower started or last heard from its leader. It
// does not fire for a stopped replica or for a group's only voter.
func TestElectionTimer(t *testing.T) {
	const timeout = time.Second
	start := time.Now()
	f := &fakeFollower{state: raft.Follower}
	w := &electionTimer{
		raft: f, members: newMembership("me", func() {}), health: newReplicaHealth(), opened: start, timeout: timeout,
		log: slog.New(slog.DiscardHandler),
	}
	if _, again := w.check(start.Add(time.Hour)); again || f.campaigns > 0 {
		t.Errorf("check of a replica without peers: again %v, %d campaigns, want neither", again, f.campaigns)
	}
	w.members.newest.Store(&raftlib.Membership{Peers: true})
	if next, _ := w.check(start); !next.Equal(start.Add(timeout)) || f.campaigns > 0 {
		t.Errorf("after a start the next check is after %v, %d campaigns, want %v and none", next.Sub(start), f.campaigns, timeout)
	}
	f.contact = start.Add(5 * timeout)
	if next, _ := w.check(start.Add(5500 * time.Millisecond)); !next.Equal(f.contact.Add(timeout)) || f.campaigns > 0 {
		t.Errorf("after a contact the next check is after %v, %d campaigns", next.Sub(start), f.campaigns)
	}
	if _, again := w.check(f.contact.Add(timeout)); !again || f.campaigns != 1 {
		t.Errorf("a timeout after the last contact: again %v, %d campaigns, want one", again, f.campaigns)
	}
	f.state = raft.Leader
	if _, again := w.check(f.contact.Add(9 * timeout)); !again || f.campaigns != 1 {
		t.Errorf("check of a leader: again %v, %d campaigns, want no other one", again, f.campaigns)
	}
	w.health.fail(errors.New("stopped"))
	if _, again := w.check(f.contact.Add(9 * timeout)); again {
		t.Error("a replica that has stopped is triggered again")
	}
}

// Ping fails for a stuck trigger and succeeds for a closed one.
func TestElectionTriggerPing(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	hung := &ElectionTrigger{pings: make(chan struct{}), done: make(chan struct{})}
	if err := hung.Ping(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("Ping of a stuck trigger = %v, want Canceled", err)
	}
	p := NewElectionTrigger(time.Second, func() []*Group { return nil })
	if err := p.Ping(t.Context()); err != nil {
		t.Errorf("Ping = %v", err)
	}
	p.Close()
	if err := p.Ping(t.Context()); err != nil {
		t.Errorf("Ping after Close = %v", err)
	}
}
