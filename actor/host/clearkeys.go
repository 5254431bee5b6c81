package host

import (
	"context"

	"github.com/holdfast-dev/holdfast/actor/record"
)

// ClearIdempotencyKeys durably deletes an object's idempotency records, except those of running
// requests. A retry with a deleted key runs again. It returns ErrNotOwner if another node owns the
// object.
func (h *Host) ClearIdempotencyKeys(ctx context.Context, target record.Target) error {
	return h.keys.clear(ctx, target.ID, func(keys []record.IdempotencyChange) []record.IdempotencyChange {
		act := h.activations.get(target.ID)
		if act == nil {
			return keys
		}
		// A running request needs its record in case it is interrupted. If it finishes meanwhile,
		// the record gets a new expiry, which the conditional delete does not match.
		act.mu.Lock()
		defer act.mu.Unlock()
		return act.writes.Requests.Without(keys)
	})
}
