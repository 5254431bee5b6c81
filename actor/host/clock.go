package host

import "time"

// Clock says how far the node's wall clock can be believed. Its methods are fast and safe for concurrent use.
type Clock interface {
	// Trusted reports whether the host may delete or expire anything by the wall clock.
	Trusted() bool
	// AheadSince returns the time at which the clock was found to be possibly ahead, or the zero time.
	// Alarms that were due by then wait, because they may be due only by this clock.
	AheadSince() time.Time
	// Earliest returns the earliest time that it can be. That is the wall clock if it is trusted.
	Earliest() time.Time
}

// correctClock is the Clock of a host that has nothing to compare with.
type correctClock struct{}

func (correctClock) Trusted() bool         { return true }
func (correctClock) AheadSince() time.Time { return time.Time{} }
func (correctClock) Earliest() time.Time   { return time.Now().Round(0) }

// ClockChanged makes the host look for due work in all of its shards. Call it when the wall clock was
// set or the results of Config.Clock have changed. It does not block.
func (h *Host) ClockChanged() {
	h.alarms.retry()
	h.calls.ClockChanged()
	for _, shard := range h.alarms.timer.Owned() {
		h.alarms.timer.ScheduleNow(shard)
		h.keys.timer.ScheduleNow(shard)
	}
	h.keys.timer.Wake() // its shards may have been due already
}
