package host

import (
	"sync/atomic"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/fault"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
)

// InjectBug enables an injected bug. The host must be idle.
func (h *Host) InjectBug(f fault.Fault) {
	h.fault = fault.Of(f)
	h.shards.fault = h.fault
	h.alarms.fault = h.fault
}

// WrapCommitter wraps the committer. The host must be idle.
func (h *Host) WrapCommitter(wrap func(Committer) Committer) {
	h.committer.Committer = wrap(h.committer.Committer)
}

type countingAlarmIndex struct {
	alarmIndex
	scanned *atomic.Int64
}

func (c countingAlarmIndex) DueAlarms(shard uint32, from, until int64, limit int) ([]store.DueAlarm, int64, error) {
	due, next, err := c.alarmIndex.DueAlarms(shard, from, until, limit)
	c.scanned.Add(int64(len(due)))
	return due, next, err
}

// CountScannedAlarms counts the alarms that the scheduler reads from the index. The host must be idle.
func (h *Host) CountScannedAlarms() *atomic.Int64 {
	scanned := new(atomic.Int64)
	h.alarms.store = countingAlarmIndex{h.alarms.store, scanned}
	return scanned
}

// State returns the state of an active object.
func (h *Host) State(object actor.ID) *State { return &h.activations.get(object).state }

// Shard returns the shard of an object.
func (h *Host) Shard(object actor.ID) uint32 { return h.shards.shardOf(object) }

// Disown fences one object, as SetOwnership does for a shard.
func (h *Host) Disown(object actor.ID) {
	h.activations.get(object).fence(actor.ErrNotOwner, 0)
}

// DeferClose keeps a close event for delivery to the next activation.
func (h *Host) DeferClose(object actor.ID, socket actor.SocketID, info actor.CloseInfo) {
	h.sockets.deferClose(object, socket, info)
}

// UndeliveredCloses returns the number of close events awaiting delivery.
func (h *Host) UndeliveredCloses() int { return h.sockets.undelivered.count() }

// BudgetUsed returns the bytes charged to the memory budget.
func (h *Host) BudgetUsed() int64 { return h.budget.Total() }

// LimitIdempotencyKeys sets the quota per client. The host must be idle.
func (h *Host) LimitIdempotencyKeys(keys, bytes uint64) {
	h.keys.quota.Keys, h.keys.quota.Bytes = keys, bytes
}

// EndWork puts the host into the moment of Close in which it starts no more goroutines, but has not
// yet ended its activations.
func (h *Host) EndWork() { h.work.end() }

// ReportStorageFailure has the effect of a failed read from the state store.
func ReportStorageFailure(s actor.State) { _ = StateOf(s).act.storageFailed(record.ErrCorrupt) }
