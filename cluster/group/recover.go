package group

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlog"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/placement"
)

// LastEntry describes the end of a replica's log.
type LastEntry struct {
	Index uint64 `json:"index"`
	Term  uint64 `json:"term"`
	// Time is when the leader appended the entry. It is zero if the entry has been truncated.
	Time time.Time `json:"time,omitzero"`
}

// Newer reports whether e ends a more complete log than other does, by Raft's election rule.
func (e LastEntry) Newer(other LastEntry) bool {
	return e.Term > other.Term || e.Term == other.Term && e.Index > other.Index
}

// LastEntryOf returns the end of a log. Its Index is 0 if the log has never had an entry.
func LastEntryOf(log *raftlog.Log) (LastEntry, error) {
	if _, last := log.Bounds(); last > 0 {
		var entry raft.Log
		err := log.GetLog(last, &entry)
		return LastEntry{Index: last, Term: entry.Term, Time: entry.AppendedAt.UTC()}, err
	}
	snap, err := log.Snapshot()
	if err == nil && snap.Index == 0 {
		snap, err = log.PendingInstall()
	}
	return LastEntry{Index: snap.Index, Term: snap.Term}, err
}

// LastEntry returns the end of the replica's log. It may read the disk.
func (g *Group) LastEntry() (LastEntry, error) { return LastEntryOf(g.compactor.snapshots.log) }

// Recover makes me the only voter of a new Raft group for the shard. The group starts with all that
// the closed local replica with the number source has logged, committed or not, because the lost
// replicas may have acknowledged any of it. Its log begins after minIndex. If source is 0, the
// shard's state must be empty.
//
// The group covers what the saved table gives it, whatever the source has logged. If the source covers more,
// the rest becomes replicas of the shard's children, with the source's number. members returns a child's
// configuration. Their logs start at the lowest index, so they yield to any replica that has applied the split.
//
// Recover does nothing if it has already succeeded. After a crash it must be repeated, and the log
// of the source must be kept until then.
func (h *SharedResources) Recover(shard placement.ShardID, source uint64, me replica.ID, minIndex uint64,
	members func(child placement.ShardID) raft.Configuration,
) error {
	log, err := h.DB.OpenLog(shard, me.Number)
	if err != nil {
		return err
	}
	if snap, err := log.Snapshot(); err != nil || snap.Index > 0 {
		return err
	}
	// Store the term first, so that a crash never leaves state without a log.
	if err := log.SetUint64([]byte(raftlib.CurrentTerm), 1); err != nil {
		return err
	}
	if err := h.create(shard); err != nil {
		return fmt.Errorf("cluster: recover shard %d: %w", shard, err)
	}
	fsm, err := h.applyWholeLog(shard, source)
	if err != nil {
		return fmt.Errorf("cluster: recover shard %d: %w", shard, err)
	}
	index := max(fsm.position.Load()+1, minIndex)
	err = h.State.Apply(uint32(shard), nil, index, fsm.fence.append(nil))
	for c := fsm.coverage(); err == nil && c.Depth < h.recordedDepth(shard); c.Depth++ {
		if err = h.inherit(c.Child(), source, raftlog.NewSnapshotMeta(firstIndex, 1, members(c.Child()), firstIndex)); err == nil {
			err = h.State.Split(uint32(shard), index, fsm.fence.append(nil), firstIndex)
		}
	}
	if err == nil {
		err = errors.Join(h.State.Recovered(uint32(shard)), h.State.Sync())
	}
	if err != nil {
		return fmt.Errorf("cluster: recover shard %d: %w", shard, err)
	}
	return log.ResetTo(raftlog.NewSnapshotMeta(index, 1, me.Configuration(), index))
}

// applyWholeLog applies every entry in the log of a closed replica.
func (h *SharedResources) applyWholeLog(shard placement.ShardID, number uint64) (*shardFSM, error) {
	log, err := h.DB.OpenLog(shard, number)
	if err != nil {
		return nil, err
	}
	position, header, err := h.State.Position(uint32(shard))
	if err != nil {
		return nil, err
	}
	fence, err := decodeFence(header)
	if err != nil {
		return nil, err
	}
	fsm := newShardFSM(shard, h.State, position, fence, raftlog.SnapshotMeta{}, h.Faults)
	fsm.callbacks = fsmCallbacks{
		applied: func(entry, applyResult) {}, logged: func(int, int) {}, configured: func(raft.Configuration, uint64) {},
		install: func(io.Reader) error { return errNoContent }, stopped: func(uint64, error) {}, covered: func(placement.Coverage) {},
	}
	if err := (&snapshotStore{shard: shard, log: log, spool: h.Spool, fsm: fsm}).recoverInstall(); err != nil {
		return nil, err
	}
	snap, err := log.Snapshot()
	if err != nil {
		return nil, err
	}
	first, last := log.Bounds()
	if position = fsm.position.Load(); position < snap.Index || position+1 < first {
		return nil, fmt.Errorf("%w: the state ends at entry %d, and the log does not continue it", codec.ErrDataLoss, position)
	}
	for index := position + 1; index <= last && fsm.broken == nil; index++ {
		entry := &raft.Log{}
		if err := log.GetLog(index, entry); err != nil {
			return nil, err
		}
		fsm.Apply(entry)
	}
	return fsm, fsm.broken
}
