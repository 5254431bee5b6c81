package record

import (
	"encoding/hex"
	"math"
	"testing"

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

// Existing Raft logs contain this encoding, so it must never change.
func TestIdempotencyFormatNeverChanges(t *testing.T) {
	mark := "01" + "000000000000000000000000000000000000000000000000000000000000" + "02"
	want := "0140" + "01" + "00000000000000000000000000000000000000000000000000000000000000" + "00" + "00" + "00" + "00" + "00" +
		"03" + "01" + "0161" + "02" + mark + "02" + "0162" + "feffffffffffffffff01" + mark + "03796573" + "03" + "0163" + "01"
	if got := hex.EncodeToString(idempotencyBatch().AppendAs(nil, BatchVersion1)); got != want {
		t.Errorf("Append = %s\nwant     %s", got, want)
	}
}
