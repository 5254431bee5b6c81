package host

import (
	"fmt"
	"runtime/debug"

	"github.com/holdfast-dev/holdfast/actor"
)

// sayEndLocked tells an Deactivator that the activation has ended, when no event runs any more.
func (act *activation) sayEndLocked(cause error) {
	if ender, ok := made(act.object).(actor.Deactivator); ok {
		act.life.last = func() {
			defer func() {
				if p := recover(); p != nil {
					_ = act.fault("panic in End", fmt.Sprint(p), string(debug.Stack()))
				}
			}()
			ender.Deactivate(cause)
		}
	}
	act.lastLocked()
}

// lastLocked is called at the end of each event, and of the activation. The goroutine that calls
// it is one for which the host waits, or the activation is not settled yet.
func (act *activation) lastLocked() {
	if last := act.life.last; last != nil && act.life.ended && act.gate.open.empty() {
		act.life.last = nil
		act.host.work.run(last)
	}
}
