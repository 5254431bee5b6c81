package host

import (
	"context"
	"fmt"
)

// Pulse returns when the lock of the host could be had and its loops have turned.
// It takes a lock, so only its wait for the loops ends with ctx.
func (h *Host) Pulse(ctx context.Context) error {
	h.activations.count()
	for name, pulse := range map[string]chan<- struct{}{"alarm clock": h.alarms.times.pulse, "sweeper": h.activations.pulse} {
		select {
		case pulse <- struct{}{}:
		case <-h.work.closing:
		case <-ctx.Done():
			return fmt.Errorf("actor: the %s does not turn: %w", name, context.Cause(ctx))
		}
	}
	return nil
}
