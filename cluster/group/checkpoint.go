package group

import (
	"cmp"
	"errors"
	"io"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
)

// A snapshot is due when a shard's log has grown by either of these. They bound
// the log on disk and the entries that a start reads and replays.
const (
	SnapshotBytes   = 16 << 20
	snapshotEntries = 8192
)

// checkpoints make the state of a shard durable and cut its log behind that, and bring
// received snapshots into the state.
type checkpoints struct {
	// Fixed before the replica takes part.
	snapshots *snapshotStore
	members   *membership
	events    *Events
	log       *slog.Logger
	raft      *raftlib.Raft
	short     bool // for tests: little of the log stays

	due    snapshotTrigger
	newest atomic.Uint64 // index up to which the state was durable at the last one
}

func newCheckpoints(g *Group, h *Host, snapshots *snapshotStore) *checkpoints {
	c := &checkpoints{snapshots: snapshots, members: g.members, events: g.events, log: g.log, short: h.Faults.Has(fault.ShortLog)}
	c.due.ask = func() { h.Snapshots.ask(c) }
	c.due.limit = cmp.Or(h.SnapshotEntries, snapshotEntries)
	if c.short {
		c.due.limit = minTrail / 2
	}
	return c
}

// begin lets snapshots be taken: the library's replica is there.
func (c *checkpoints) begin(r *raftlib.Raft) {
	c.raft = r
	c.due.armed.Store(true)
}

// take makes the state durable and cuts the log behind it.
func (c *checkpoints) take() {
	start := time.Now()
	entries, logBytes := c.due.begin()
	index := c.snapshots.fsm.position.Load()
	err := c.leaveTrail(entries, logBytes)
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

// install brings the received snapshot, whose content this is, into the state.
func (c *checkpoints) install(content io.Reader) error {
	received, err := c.snapshots.log.Received()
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
	c.members.note(received.Configuration(), received.ConfigurationIndex)
	c.log.Info("snapshot of the shard restored", "index", received.Index, "bytes", received.Size)
	return nil
}

// snapshotTrigger counts what was applied since the last snapshot and asks for
// the next one when it is due.
type snapshotTrigger struct {
	// Fixed before the replica starts.
	ask   func()
	limit int64 // of entries

	armed   atomic.Bool // the group can take a snapshot
	entries atomic.Int64
	bytes   atomic.Int64
	asked   atomic.Bool
}

// add counts applied entries.
func (t *snapshotTrigger) add(entries, logBytes int) {
	due := t.entries.Add(int64(entries)) >= t.limit
	due = t.bytes.Add(int64(logBytes)) >= SnapshotBytes || due
	if due && t.armed.Load() && t.asked.CompareAndSwap(false, true) {
		t.ask()
	}
}

// begin starts the count again for a snapshot that is being taken.
func (t *snapshotTrigger) begin() (entries, logBytes int64) {
	entries, logBytes = t.entries.Swap(0), t.bytes.Swap(0)
	t.asked.Store(false)
	return entries, logBytes
}

// restore undoes begin for a snapshot that could not be taken, so that the next
// entry asks again.
func (t *snapshotTrigger) restore(entries, logBytes int64) {
	t.entries.Add(entries)
	t.bytes.Add(logBytes)
}
