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

// quietFollower is a replica that has heard of its leader at a moment.
type quietFollower struct {
	state     raft.RaftState
	contact   time.Time
	campaigns int
}

func (f *quietFollower) State() raft.RaftState  { return f.state }
func (f *quietFollower) LastContact() time.Time { return f.contact }

func (f *quietFollower) Campaign() error {
	f.campaigns++
	return nil
}

// TestLeaderWatch: a follower is prompted a heartbeat time-out after its last contact, or
// after its start, and never without other voters or after it has stopped.
func TestLeaderWatch(t *testing.T) {
	const timeout = time.Second
	start := time.Now()
	f := &quietFollower{state: raft.Follower}
	w := &leaderWatch{
		raft: f, members: newMembership("me", func() {}), health: newHealth(), opened: start, timeout: timeout,
		log: slog.New(slog.DiscardHandler),
	}
	if _, again := w.prompt(start.Add(time.Hour)); again || f.campaigns > 0 {
		t.Errorf("prompt of a replica without peers: again %v, %d campaigns, want neither", again, f.campaigns)
	}
	w.members.newest.Store(&raftlib.Membership{Peers: true})
	if next, _ := w.prompt(start); !next.Equal(start.Add(timeout)) || f.campaigns > 0 {
		t.Errorf("after a start the next prompt is after %v, %d campaigns, want %v and none", next.Sub(start), f.campaigns, timeout)
	}
	f.contact = start.Add(5 * timeout)
	if next, _ := w.prompt(start.Add(5500 * time.Millisecond)); !next.Equal(f.contact.Add(timeout)) || f.campaigns > 0 {
		t.Errorf("after a contact the next prompt is after %v, %d campaigns", next.Sub(start), f.campaigns)
	}
	if _, again := w.prompt(f.contact.Add(timeout)); !again || f.campaigns != 1 {
		t.Errorf("a time-out after the last contact: again %v, %d campaigns, want one", again, f.campaigns)
	}
	f.state = raft.Leader
	if _, again := w.prompt(f.contact.Add(9 * timeout)); !again || f.campaigns != 1 {
		t.Errorf("prompt of a leader: again %v, %d campaigns, want no other one", again, f.campaigns)
	}
	w.health.fail(errors.New("stopped"))
	if _, again := w.prompt(f.contact.Add(9 * timeout)); again {
		t.Error("a replica that has stopped is prompted again")
	}
}

// TestPulse: a prompter that hangs is noticed, one that is closed is none.
func TestPulse(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	hung := &Prompter{pulse: make(chan struct{}), done: make(chan struct{})}
	if err := hung.Pulse(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("Pulse of a prompter that hangs = %v, want Canceled", err)
	}
	p := NewPrompter(time.Second, func() []*Group { return nil })
	if err := p.Pulse(t.Context()); err != nil {
		t.Errorf("Pulse = %v", err)
	}
	p.Close()
	if err := p.Pulse(t.Context()); err != nil {
		t.Errorf("Pulse after Close = %v", err)
	}
}
