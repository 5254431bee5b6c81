package host

import (
	"context"
	"fmt"
)

// CheckLiveness returns once the activation table's lock and the background loops have responded.
// ctx does not interrupt the wait for the lock.
func (h *Host) CheckLiveness(ctx context.Context) error {
	h.activations.count()
	for name, pulse := range map[string]chan<- struct{}{"alarm scheduler": h.alarms.timer.Probe(), "sweeper": h.activations.probe} {
		select {
		case pulse <- struct{}{}:
		case <-h.work.closing:
		case <-ctx.Done():
			return fmt.Errorf("actor: the %s is not responding: %w", name, context.Cause(ctx))
		}
	}
	return nil
}
