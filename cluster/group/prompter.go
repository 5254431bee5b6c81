package group

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// maxChecksPerTimeout limits how often the trigger's timer fires per heartbeat timeout.
	promptPeriods = 50
	// rechecksPerTimeout sets the interval for a replica that was just triggered or is not a
	// follower.
	promptAgain = 10
)

// ElectionTrigger makes followers check their last leader contact as soon as the heartbeat timeout
// expires. On its own, Raft checks only every one to two timeouts, which doubles failover time. The
// trigger does not shorten the timeout or affect votes.
//
// It sleeps until the earliest deadline of any group, and has no timer if no group has other
// voters.
type Prompter struct {
	timeout time.Duration
	groups  func() []*Group
	changed chan struct{} // capacity 1; a group may have a new deadline
	pulse   chan struct{} // liveness probes
	done    chan struct{}
	running sync.WaitGroup
}

// NewElectionTrigger starts a trigger. groups returns the node's current groups.
func NewPrompter(timeout time.Duration, groups func() []*Group) *Prompter {
	p := &Prompter{timeout: timeout, groups: groups, changed: make(chan struct{}, 1), pulse: make(chan struct{}), done: make(chan struct{})}
	p.running.Go(p.run)
	return p
}

// Wake makes the trigger recompute its deadline. It does not block. A nil trigger does nothing.
func (p *Prompter) Wake() {
	if p == nil {
		return
	}
	select {
	case p.changed <- struct{}{}:
	default:
	}
}

// Ping is a liveness probe. It fails if the trigger's goroutine does not respond before ctx is
// done.
func (p *Prompter) Pulse(ctx context.Context) error {
	select {
	case p.pulse <- struct{}{}:
	case <-p.done:
	case <-ctx.Done():
		return fmt.Errorf("cluster: the election trigger is unresponsive: %w", context.Cause(ctx))
	}
	return nil
}

func (p *Prompter) run() {
	timer := time.NewTimer(time.Hour)
	timer.Stop()
	defer timer.Stop()
	for {
		if next, ok := p.look(time.Now()); ok {
			timer.Reset(max(time.Until(next), p.timeout/promptPeriods))
		}
		select {
		case <-timer.C:
		case <-p.changed:
			timer.Stop()
		case <-p.pulse:
			timer.Stop()
		case <-p.done:
			return
		}
	}
}

// checkAll triggers the groups that are due and returns the next deadline, if there is one.
func (p *Prompter) look(now time.Time) (next time.Time, ok bool) {
	for _, g := range p.groups() {
		at, again := g.watch.prompt(now)
		if again && (!ok || at.Before(next)) {
			next, ok = at, true
		}
	}
	return next, ok
}

// Close stops the trigger and waits for its goroutine.
func (p *Prompter) Close() {
	close(p.done)
	p.running.Wait()
}

// campaigner is the part of raftlib.Raft that an electionTimer uses.
type follower interface {
	State() raft.RaftState
	LastContact() time.Time
	Campaign() error
}

// electionTimer tracks the heartbeat deadline of one replica.
type leaderWatch struct {
	raft    follower
	members *membership
	health  *health
	opened  time.Time
	timeout time.Duration // heartbeat timeout
	log     *slog.Logger
	off     bool // injected bug: fault.NoElectionTrigger
}

// check triggers the replica if its deadline has passed, and returns the next deadline. There is
// none for a stopped replica or a sole voter.
func (w *leaderWatch) prompt(now time.Time) (next time.Time, again bool) {
	if !w.members.now().Peers || w.health.failed() != nil || w.off {
		return time.Time{}, false
	}
	if w.raft.State() != raft.Follower {
		return now.Add(w.timeout / promptAgain), true
	}
	// A replica that has just started waits a full timeout to hear from a leader.
	since := w.raft.LastContact()
	if since.Before(w.opened) {
		since = w.opened
	}
	if due := since.Add(w.timeout); now.Before(due) {
		return due, true
	}
	if err := w.raft.Campaign(); err != nil {
		w.log.Error("failed to trigger an election", "error", err)
	}
	return now.Add(w.timeout / promptAgain), true
}
