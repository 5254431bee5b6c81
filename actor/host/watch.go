package host

import "time"

// watchdog times the holder of the input gate. One timer serves the crash mark, the stack report
// and the timeout. Times are readings of runnerPool.now. It is guarded by activation.mu.
type watchdog struct {
	fire     func()        // timer callback; called without the lock
	timer    *time.Timer   // nil before the first handler
	on       bool          // false while paused
	since    time.Duration // when the handler last acquired the gate
	deadline time.Duration // the handler's deadline
}

func (w *watchdog) start(now, limit time.Duration) {
	w.since, w.deadline = now, now+limit
	w.next(now)
}

// restart resets the running time but keeps the deadline.
func (w *watchdog) restart(now time.Duration) {
	w.since = now
	w.next(now)
}

// next sets the timer for the mark, report or deadline, whichever comes next.
func (w *watchdog) next(now time.Duration) {
	w.on = true
	next := w.deadline
	for _, after := range [...]time.Duration{markAfter, reportAfter} {
		if at := w.since + after; at > now {
			next = min(next, at)
		}
	}
	if w.timer == nil {
		w.timer = time.AfterFunc(next-now, w.fire)
		return
	}
	w.timer.Reset(next - now)
}

// pause stops the timer and makes a concurrent callback do nothing.
func (w *watchdog) pause() {
	w.on = false
	w.stop()
}

// stop stops the timer. A callback may already be running.
func (w *watchdog) stop() {
	if w.timer != nil {
		w.timer.Stop()
	}
}
