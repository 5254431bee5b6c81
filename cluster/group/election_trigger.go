package group

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftnet"
)

const (
	// maxChecksPerTimeout limits how often the trigger's timer fires per heartbeat timeout.
	maxChecksPerTimeout = 50
	// rechecksPerTimeout is the number of checks per heartbeat timeout for a replica that has no
	// deadline to wait for: a candidate, or a follower whose deadline has passed.
	rechecksPerTimeout = 10
)

// ElectionTrigger makes followers check their last leader contact as soon as the heartbeat timeout
// expires. On its own, Raft checks only every one to two timeouts, which doubles failover time. The
// trigger does not shorten the timeout or affect votes.
//
// The trigger sleeps until the earliest deadline of any group. If this node is the only voter in
// all its groups, the trigger sets no timer.
type ElectionTrigger struct {
	timeout time.Duration
	groups  func() []*Group
	changed chan struct{} // capacity 1; signaled when a group may have a new deadline
	pings   chan struct{} // liveness probes
	done    chan struct{}
	running sync.WaitGroup
}

// NewElectionTrigger starts a trigger. groups returns the node's current groups.
func NewElectionTrigger(timeout time.Duration, groups func() []*Group) *ElectionTrigger {
	p := &ElectionTrigger{
		timeout: timeout, groups: groups,
		changed: make(chan struct{}, 1), pings: make(chan struct{}), done: make(chan struct{}),
	}
	p.running.Go(p.run)
	return p
}

// Wake makes the trigger recompute its deadline. It does not block. A nil trigger does nothing.
func (t *ElectionTrigger) Wake() {
	if t == nil {
		return
	}
	select {
	case t.changed <- struct{}{}:
	default:
	}
}

// Ping is a liveness probe. It fails if the trigger's goroutine does not respond before ctx is
// done.
func (t *ElectionTrigger) Ping(ctx context.Context) error {
	select {
	case t.pings <- struct{}{}:
	case <-t.done:
	case <-ctx.Done():
		return fmt.Errorf("cluster: the election trigger is unresponsive: %w", context.Cause(ctx))
	}
	return nil
}

func (t *ElectionTrigger) run() {
	timer := time.NewTimer(time.Hour)
	timer.Stop()
	defer timer.Stop()
	for {
		if next, ok := t.checkAll(time.Now()); ok {
			timer.Reset(max(time.Until(next), t.timeout/maxChecksPerTimeout))
		}
		select {
		case <-timer.C:
		case <-t.changed:
			timer.Stop()
		case <-t.pings:
			timer.Stop()
		case <-t.done:
			return
		}
	}
}

// checkAll checks the election timer of every group and returns the earliest next deadline, if any.
func (t *ElectionTrigger) checkAll(now time.Time) (next time.Time, ok bool) {
	for _, g := range t.groups() {
		at, again := g.election.check(now)
		if again && (!ok || at.Before(next)) {
			next, ok = at, true
		}
	}
	return next, ok
}

// Close stops the trigger and waits for its goroutine.
func (t *ElectionTrigger) Close() {
	close(t.done)
	t.running.Wait()
}

// electionStarter is the part of raftlib.Raft that an electionTimer uses.
type electionStarter interface {
	State() raft.RaftState
	LastContact() time.Time
	Campaign() error
}

// electionTimer tracks the heartbeat deadline of one replica.
type electionTimer struct {
	raft     electionStarter
	members  *membership
	health   *replicaHealth
	opened   time.Time
	timeout  time.Duration // heartbeat timeout
	log      *slog.Logger
	disabled bool // injected bug: fault.NoElectionTrigger
}

// check asks Raft to start an election if the heartbeat deadline has passed, and returns the next
// deadline. A stopped replica or a group's only voter has no deadline.
func (e *electionTimer) check(now time.Time) (next time.Time, again bool) {
	if !e.members.current().Peers || e.health.failed() != nil || e.disabled {
		return time.Time{}, false
	}
	if state := e.raft.State(); state == raft.Leader {
		return now.Add(e.timeout), true // a leader that steps down waits a full timeout too
	} else if state != raft.Follower {
		return now.Add(e.timeout / rechecksPerTimeout), true
	}
	// A replica that has just started waits a full timeout to hear from a leader.
	since := e.raft.LastContact()
	if since.Before(e.opened) {
		since = e.opened
	}
	if due := since.Add(e.timeout); now.Before(due) {
		return due, true
	}
	if err := e.raft.Campaign(); err != nil {
		e.log.Error("failed to trigger an election", "error", err)
	}
	return now.Add(e.timeout / rechecksPerTimeout), true
}

type leaseAndFollowerView struct {
	me        raft.ServerID
	raft      *raftlib.Raft
	members   *membership
	transport *raftnet.Transport // nil if there can be no other replicas
}

// confirmed reports whether this replica is provably the leader in the given term. If the group has
// other voters, the proof requires a lease. The term is read after the Raft state, so that
// leadership in a later term cannot be mistaken for leadership in the given term.
func (l *leaseAndFollowerView) confirmed(term uint64) bool {
	if l.transport != nil {
		return l.transport.HoldsLease(term)
	}
	return l.members.current().Alone && l.raft.State() == raft.Leader && l.raft.CurrentTerm() == term
}

func (l *leaseAndFollowerView) follower(id raft.ServerID) (healthy bool, matched uint64) {
	if l.transport == nil {
		return false, 0
	}
	return l.transport.Follower(id)
}

// replication summarizes the health and lag of the followers. A follower whose match index is not
// yet known does not count as lagging.
func (l *leaseAndFollowerView) replication() (r ReplicationStatus) {
	last := l.raft.LastIndex()
	for _, server := range l.raft.GetConfiguration().Configuration().Servers {
		if server.ID == l.me {
			r.Healthy++
			continue
		}
		healthy, matched := l.follower(server.ID)
		if healthy {
			r.Healthy++
		}
		if healthy && matched > 0 && matched < last {
			r.Lag = max(r.Lag, last-matched)
		}
	}
	return r
}

// greatestLag returns how many entries the slowest responding follower lacks. A follower that has
// acknowledged none lacks all.
func (l *leaseAndFollowerView) greatestLag() (lag uint64) {
	last := l.raft.LastIndex()
	for _, server := range l.raft.GetConfiguration().Configuration().Servers {
		if healthy, matched := l.follower(server.ID); healthy {
			lag = max(lag, last-min(matched, last))
		}
	}
	return lag
}

// addTransfers adds the progress of snapshots to the reports. However short the log is, a replica has not
// caught up while it receives a snapshot, nor a non-voter before it has the given configuration entry.
func (l *leaseAndFollowerView) addTransfers(replicas []raftlib.ReplicaReport, configuration uint64) {
	if l.transport == nil {
		return
	}
	for i := range replicas {
		r := &replicas[i]
		r.Sent, r.Receiving = l.transport.SnapshotProgress(r.ID)
		if _, matched := l.follower(r.ID); r.Receiving || !r.Voter && matched < configuration {
			r.CaughtUp = false
		}
	}
}
