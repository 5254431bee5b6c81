package actor

import "time"

// Timer is a timer or ticker of one activation. See [State.AfterFunc] and [State.Every].
type Timer interface {
	// Stop cancels all runs that have not started. Any goroutine may call it, and so may the timer's
	// own function. Calls after the first are ignored.
	Stop()
}

// Tick describes one run of a ticker.
type Tick struct {
	// Time is when the tick was due: the start of the ticker plus a multiple of its interval.
	Time time.Time
	// Skipped is the number of ticks that were dropped since the previous run, because the object
	// was busy. A simulation with a fixed time step catches up by advancing 1 + Skipped steps.
	Skipped int
}
