package record

import (
	"math"

	"github.com/holdfast-dev/holdfast/actor"
)

// idempotencyBatch uses every IdempotencyOp.
func idempotencyBatch() *Batch {
	mark := Fingerprint{0: 1, 31: 2}
	return &Batch{Object: actor.ID{1}, Idempotency: []IdempotencyChange{
		{Op: IdempotencyStarted, Key: "a", Expires: 1, Fingerprint: mark},
		{Op: IdempotencyCompleted, Key: "b", Expires: math.MaxInt64, Fingerprint: mark, Response: []byte("yes")},
		{Op: IdempotencyExpired, Key: "c", Expires: -1},
	}}
}
