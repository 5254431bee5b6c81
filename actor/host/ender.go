package host

import (
	"fmt"
	"runtime/debug"

	"github.com/holdfast-dev/holdfast/actor"
)

// scheduleDeactivateLocked arranges for a Deactivator to be called after the last open event.
func (act *activation) sayEndLocked(cause error) {
	if ender, ok := made(act.object).(actor.Deactivator); ok {
		act.life.last = func() {
			defer func() {
				if p := recover(); p != nil {
					_ = act.fault("panic in Deactivate", fmt.Sprint(p), string(debug.Stack()))
				}
			}()
			ender.Deactivate(cause)
		}
	}
	act.lastLocked()
}

// maybeDeactivateLocked starts the scheduled Deactivate if no event is open. Host.Close must still
// be waiting, either for the calling goroutine or for the activation to settle.
func (act *activation) lastLocked() {
	if last := act.life.last; last != nil && act.life.ended && act.gate.open.empty() {
		act.life.last = nil
		act.host.work.run(last)
	}
}
