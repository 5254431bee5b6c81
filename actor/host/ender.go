package host

import (
	"fmt"
	"runtime/debug"

	"github.com/holdfast-dev/holdfast/actor"
)

// scheduleDeactivateLocked arranges for a Deactivator to be called after the last open event.
func (act *activation) scheduleDeactivateLocked(cause error) {
	if deactivator, ok := unwrapObject(act.object).(actor.Deactivator); ok {
		act.lifecycle.deactivate = func() {
			defer func() {
				if p := recover(); p != nil {
					_ = act.fault("panic in Deactivate", fmt.Sprint(p), string(debug.Stack()))
				}
			}()
			deactivator.Deactivate(cause)
		}
	}
	act.maybeDeactivateLocked()
}

// maybeDeactivateLocked starts the scheduled Deactivate if no event is open. Host.Close must still
// be waiting, either for the calling goroutine or for the activation to settle.
func (act *activation) maybeDeactivateLocked() {
	if last := act.lifecycle.deactivate; last != nil && act.lifecycle.ended && act.gate.open.empty() {
		act.lifecycle.deactivate = nil
		act.host.work.spawn(last)
	}
}
