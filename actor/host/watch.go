package host

import "time"

// watch is the clock of the handler that holds an activation's gate. It has one timer for
// all that may have to be done about the handler: to mark it, to report it, to end it. So a
// handler that is quick pays for nothing but that. Times are ages of the host. It is guarded
// by activation.mu.
type watch struct {
	look  func()        // looks at the handler; called without the lock
	timer *time.Timer   // nil before the first handler
	on    bool          // the timer means something
	since time.Duration // when the handler got the gate, or came back to it
	until time.Duration // when its time is up
}

// start starts the clock of a handler that now holds the gate.
func (w *watch) start(now, limit time.Duration) {
	w.since, w.until = now, now+limit
	w.next(now)
}

// restart forgets how long the handler has run, but not when its time is up.
func (w *watch) restart(now time.Duration) {
	w.since = now
	w.next(now)
}

// next sets the timer for the next of: mark, report, limit.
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

// pause stops the clock: what takes time is not the object's fault.
func (w *watch) pause() {
	w.on = false
	w.stop()
}

// stop ends the timer; a look may still be on its way.
func (w *watch) stop() {
	if w.timer != nil {
		w.timer.Stop()
	}
}
