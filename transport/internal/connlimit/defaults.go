package connlimit

import (
	"cmp"
	"fmt"
	"time"

	"github.com/holdfast-dev/holdfast/actor/membudget"
)

// Default sets *v to def if *v is zero. It returns an error if *v is negative.
func Default[T int | int64 | time.Duration](v *T, def T, name string) error {
	*v = cmp.Or(*v, def)
	if *v < 0 {
		return fmt.Errorf("transport: %s %v: want a positive value", name, *v)
	}
	return nil
}

// DefaultBudget creates a memory budget if *l is nil.
func DefaultBudget(l **membudget.Budget) {
	if *l == nil {
		*l = membudget.New(membudget.DefaultLimit)
	}
}
