package host

import (
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/fault"
)

// InjectBug makes a broken variant of a host that is idle.
func (h *Host) InjectBug(f fault.Fault) {
	h.fault = fault.Of(f)
	h.shards.fault = h.fault
	h.alarms.fault = h.fault
}

// WrapCommitter puts something between a host that is idle and its committer.
func (h *Host) WrapCommitter(wrap func(Committer) Committer) {
	h.committer.Committer = wrap(h.committer.Committer)
}

// State returns the state of an object that is in memory, for goroutines that have no event of it.
func (h *Host) State(object actor.ID) *State { return &h.activations.get(object).state }

// Shard returns the shard of an object.
func (h *Host) Shard(object actor.ID) uint32 { return h.shards.shardOf(object) }

// Disown has the host lose one object, as SetOwnership does for those of a shard.
func (h *Host) Disown(object actor.ID) {
	h.activations.get(object).fence(actor.ErrNotOwner, 0)
}

// DeferClose is what becomes of a close that could not be told.
func (h *Host) DeferClose(object actor.ID, socket actor.SocketID, info actor.CloseInfo) {
	h.sockets.deferClose(object, socket, info)
}

// UndeliveredCloses counts the closes that the host has still to tell.
func (h *Host) UndeliveredCloses() int { return h.sockets.undelivered.count() }

// BudgetUsed returns the bytes that the host's ledger counts.
func (h *Host) BudgetUsed() int64 { return h.budget.Total() }

// LimitIdempotencyKeys sets the bounds of an idle host's objects.
func (h *Host) LimitIdempotencyKeys(keys, bytes int) {
	h.keys.limits.Keys, h.keys.limits.Bytes = keys, bytes
}
