package connlimit

import (
	"fmt"
	"time"

	"github.com/holdfast-dev/holdfast/actor/membudget"
)

// Default fills in a bound of a configuration that is not set, and refuses one that
// makes no sense.
func Default[T int | int64 | time.Duration](v *T, def T, name string) error {
	if *v == 0 {
		*v = def
	}
	if *v < 0 {
		return fmt.Errorf("transport: %s %v: want a positive value", name, *v)
	}
	return nil
}

// OwnLedger makes a ledger where a configuration has none.
func OwnLedger(l **membudget.Ledger) {
	if *l == nil {
		*l = membudget.New(membudget.DefaultLimit)
	}
}
