package idempotency

import (
	"testing"

	"github.com/holdfast-dev/holdfast/actor/record"
)

func TestClientQuota(t *testing.T) {
	limits := Limits{Keys: 100 * requestShares, Bytes: 1 << 20}
	keys := func(n int) record.IdempotencyTotals { return record.IdempotencyTotals{Keys: uint64(n)} }
	for _, test := range []struct {
		what     string
		all, own record.IdempotencyTotals
		want     int
	}{
		{"the first key", keys(0), keys(0), 0},
		{"a client alone, below half", keys(50*requestShares - 1), keys(50*requestShares - 1), 0},
		{"a client alone, at half", keys(50 * requestShares), keys(50 * requestShares), 1},
		{"excess above maxEvictions", keys(90 * requestShares), keys(90 * requestShares), maxEvictions},
		{"another one, when little is free", keys(99 * requestShares), keys(99), 0},
		{"any client, when nothing is free", keys(100 * requestShares), keys(0), 1},
		{"any client, when no byte is free", record.IdempotencyTotals{Bytes: 1 << 20}, keys(0), maxEvictions},
	} {
		if got := limits.Excess(test.all, test.own); got != test.want {
			t.Errorf("%s: Excess = %d, want %d", test.what, got, test.want)
		}
	}
}
