package host

import "time"

// watchdog times the holder of the input gate. One timer serves the crash mark, the stack report
// and the timeout. Times are readings of runnerPool.now. It is guarded by activation.mu.
type watch struct {
	look  func()        // timer callback; called without the lock
	timer *time.Timer   // nil before the first handler
	on    bool          // false while paused
	since time.Duration // when the handler last acquired the gate
	until time.Duration // the handler's deadline
}

func (w *watch) start(now, limit time.Duration) {
	w.since, w.until = now, now+limit
	w.next(now)
}

// restart resets the running time but keeps the deadline.
func (w *watch) restart(now time.Duration) {
	w.since = now
	w.next(now)
}

// next sets the timer for the mark, report or deadline, whichever comes next.
func (w *watch) next(now time.Duration) {
	w.on = true
	next := w.until
	for _, after := range [...]time.Duration{markAfter, reportAfter} {
		if at := w.since + after; at > now {
			next = min(next, at)
		}
	}
	if w.timer == nil {
		w.timer = time.AfterFunc(next-now, w.look)
		return
	}
	w.timer.Reset(next - now)
}

// pause stops the timer and makes a concurrent callback do nothing.
func (w *watch) pause() {
	w.on = false
	w.stop()
}

// stop stops the timer. A callback may already be running.
func (w *watch) stop() {
	if w.timer != nil {
		w.timer.Stop()
	}
}
