package host

import (
	"time"

	"github.com/holdfast-dev/holdfast/actor/events"
)

// Stats returns the host's current gauges.
func (h *Host) Stats() events.Stats {
	s := events.Stats{
		Running:     h.work.running.Load(),
		Stuck:       h.runners.stuck.Load(),
		Quarantined: h.quarantines.Count(time.Now()),
		Damaged:     h.store.DamagedCount(),
	}
	s.Waiting = max(0, h.work.pending.Load()-s.Running)
	s.AlarmRuns, s.AlarmsDeferred = h.alarms.count()
	s.Activations, s.Hibernated = h.activations.count()
	return s
}
