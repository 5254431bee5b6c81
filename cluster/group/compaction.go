package group

import (
	"cmp"
	"errors"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
	"github.com/holdfast-dev/holdfast/placement"
)

// A snapshot is due when a shard's log has grown by this many bytes or entries. The thresholds
// limit disk usage and the time spent replaying the log at startup.
const (
	SnapshotBytes   = 16 << 20
	snapshotEntries = 8192
)

// logCompactor takes a shard's snapshots, truncates its log, and installs received snapshots.
type logCompactor struct {
	// Immutable once the replica has started.
	snapshots *snapshotStore
	members   *membership
	events    *Events
	log       *slog.Logger
	raft      *raftlib.Raft
	followers *leaseAndFollowerView
	short     bool // truncate aggressively; set by fault.ShortLog

	due    snapshotTrigger
	newest atomic.Uint64 // index of the latest snapshot
	stored atomic.Int64  // the state's size as of that snapshot

	kept int64 // log bytes that were not truncated because a follower lacked them; used only by compact
}

func newLogCompactor(g *Group, h *SharedResources, snapshots *snapshotStore) *logCompactor {
	c := &logCompactor{snapshots: snapshots, members: g.members, events: g.events, log: g.log, short: h.Faults.Has(fault.ShortLog)}
	c.due.request = func() { h.Snapshots.enqueue(c) }
	c.due.limit = cmp.Or(h.SnapshotEntries, snapshotEntries)
	if c.short {
		c.due.limit = minTrailing / 2
	}
	return c
}

// begin enables snapshots once Raft has started.
func (c *logCompactor) begin(r *raftlib.Raft, followers *leaseAndFollowerView) {
	c.raft, c.followers = r, followers
	c.measure()
	c.due.armed.Store(true)
}

func (c *logCompactor) measure() { c.stored.Store(c.snapshots.fsm.sm.Size(uint32(c.snapshots.shard))) }

// size estimates the bytes that a new replica must receive. It does no I/O.
func (c *logCompactor) size() int64 { return c.stored.Load() + c.due.bytes.Load() }

// compact syncs the state and truncates the log.
func (c *logCompactor) compact() {
	start := time.Now()
	entries, logBytes := c.due.begin()
	if c.snapshots.fsm.callbacks.pending() {
		c.due.restore(entries, logBytes)
		return
	}
	index := c.snapshots.fsm.position.Load()
	c.measure()
	err := c.setTrailingLogs(entries, logBytes)
	if err == nil {
		err = c.raft.Wait(c.raft.Snapshot())
	}
	if errors.Is(err, raft.ErrNothingNewToSnapshot) {
		return
	}
	if err == nil {
		c.newest.Store(index)
	} else {
		c.due.restore(entries, logBytes)
	}
	c.events.SnapshotTaken(c.snapshots.shard, index, time.Since(start), err)
}

func (c *logCompactor) install(content io.Reader) error {
	received, err := c.snapshots.log.PendingInstall()
	if err != nil {
		return err
	}
	if received.Index == 0 {
		return errNoContent
	}
	start := time.Now()
	err = c.snapshots.install(received, content)
	c.events.SnapshotInstalled(c.snapshots.shard, received.Size, time.Since(start), err)
	if err != nil {
		return err
	}
	c.newest.Store(received.Index)
	c.snapshots.fsm.callbacks.covered(c.snapshots.fsm.coverage())
	c.members.update(received.Configuration(), received.ConfigurationIndex)
	c.log.Info("shard restored from snapshot", "index", received.Index, "bytes", received.Size)
	return nil
}

// snapshotTrigger tracks log growth and requests a snapshot when one is due.
type snapshotTrigger struct {
	// Set once, before the replica starts.
	request func()
	limit   int64 // in entries

	armed     atomic.Bool // set once Raft has started and can take snapshots
	entries   atomic.Int64
	bytes     atomic.Int64
	requested atomic.Bool
}

func (t *snapshotTrigger) add(entries, logBytes int) {
	due := t.entries.Add(int64(entries)) >= t.limit
	due = t.bytes.Add(int64(logBytes)) >= SnapshotBytes || due
	if due && t.armed.Load() && t.requested.CompareAndSwap(false, true) {
		t.request()
	}
}

func (t *snapshotTrigger) begin() (entries, logBytes int64) {
	entries, logBytes = t.entries.Swap(0), t.bytes.Swap(0)
	t.requested.Store(false)
	return entries, logBytes
}

// restore undoes begin after a failed snapshot, so that the next entry triggers a retry.
func (t *snapshotTrigger) restore(entries, logBytes int64) {
	t.entries.Add(entries)
	t.bytes.Add(logBytes)
}

// Limits on the trailing log, which is kept after a snapshot so that a slightly lagging follower
// does not need the whole snapshot.
const (
	trailingBytes = 8 << 20
	// minTrailing exceeds the number of entries that a leader can append without a quorum, which is
	// maxInflight plus a few internal Raft entries. This ensures that any snapshot sent to a
	// deposed leader is ahead of that leader's whole log. DESIGN.md explains why that matters.
	minTrailing = 64
	// maxTrailing limits the number of entries when many small ones would fit in trailingBytes.
	maxTrailing = snapshotEntries
)

// trailingLogs returns how many entries to keep, given the number and size of recent entries.
func trailingLogs(followers bool, entries, logBytes int64) uint64 {
	if !followers {
		return 0
	}
	if entries <= 0 || logBytes <= 0 {
		return maxTrailing
	}
	return uint64(min(max(entries*trailingBytes/logBytes, minTrailing), maxTrailing))
}

func (c *logCompactor) setTrailingLogs(entries, logBytes int64) error {
	n := trailingLogs(c.members.current().Followers, entries, logBytes)
	// A follower that receives a snapshot needs the entries that are written meanwhile, or it would need
	// another snapshot. Once they exceed the state, that other snapshot is the cheaper way.
	switch lag := c.followers.greatestLag(); {
	case c.short:
		n = min(n, minTrailing)
	case lag > n && c.kept <= c.stored.Load():
		n, c.kept = n+lag, c.kept+logBytes
	default:
		c.kept = 0
	}
	return c.raft.SetTrailingLogs(n)
}

// Snapshotter takes the snapshots of a node's shards one at a time. Every snapshot syncs the whole
// state store, so taking several concurrently would gain nothing.
type Snapshotter struct {
	due     chan *logCompactor // one slot per shard
	done    chan struct{}
	running sync.WaitGroup
}

// NewSnapshotter starts a Snapshotter.
func NewSnapshotter() *Snapshotter {
	s := &Snapshotter{due: make(chan *logCompactor, placement.MaxShards), done: make(chan struct{})}
	s.running.Go(s.run)
	return s
}

// enqueue schedules a snapshot. Each replica has at most one queued. A nil Snapshotter does
// nothing.
func (s *Snapshotter) enqueue(c *logCompactor) {
	if s == nil {
		return
	}
	select {
	case s.due <- c:
	case <-s.done:
	}
}

func (s *Snapshotter) run() {
	for {
		select {
		case c := <-s.due:
			c.compact()
		case <-s.done:
			return
		}
	}
}

// Close stops the Snapshotter and waits for a snapshot in progress.
func (s *Snapshotter) Close() {
	close(s.done)
	s.running.Wait()
}
