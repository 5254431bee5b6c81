package host

import (
	"context"

	"github.com/holdfast-dev/holdfast/actor/record"
)

// ClearRequestKeys forgets what an object of this node keeps for calls with an
// Idempotency-Key, and returns when that is durable. A retry of such a call runs again.
// Calls that are under way keep their keys. The error is ErrNotOwner if another node
// owns the object.
func (h *Host) ClearRequestKeys(ctx context.Context, target record.Target) error {
	return h.keys.clear(ctx, target.ID, func(keys []record.IdempotencyChange) []record.IdempotencyChange {
		act := h.activations.get(target.ID)
		if act == nil {
			return keys
		}
		// Without their records calls that are under way would run again if they break off. The
		// record of one that ends meanwhile has another expiry, so it stays, too.
		act.mu.Lock()
		defer act.mu.Unlock()
		return act.writes.Requests.Without(keys)
	})
}
