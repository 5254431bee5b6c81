package host

import (
	"cmp"
	"maps"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/internal/topk"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// eventOverhead is the work that an event causes outside its handler, in receiving it, committing its
// writes and sending its outputs. It is half of what a write costs three saturated nodes together; see
// docs/reference/benchmarks.md.
const eventOverhead = 50 * time.Microsecond

// Load is the work that a host has done. The work of an event is the time for which its code ran, which
// excludes yield points, plus a fixed overhead. It counts when the event ends.
type Load struct {
	// Shards is the total work since the host started, by shard.
	Shards map[uint32]time.Duration
	// Object names the object with the most work in the last 10 to 20 s, as class/name or class/ID. It is
	// empty if there was no work. ObjectLoad is that work, in seconds per second.
	Object     string
	ObjectLoad float64
}

// Total returns the work of all shards.
func (l Load) Total() (sum time.Duration) {
	for _, work := range l.Shards {
		sum += work
	}
	return sum
}

// loadMeter sums up work by shard and by object. The zero value is ready to use.
type loadMeter struct {
	shards  map[uint32]time.Duration
	objects topk.Counter // in microseconds
}

func (m *loadMeter) add(shard uint32, target *record.Target, work time.Duration, now time.Time) {
	if m.shards == nil {
		m.shards = make(map[uint32]time.Duration)
	}
	m.shards[shard] += work
	m.objects.Add(target, uint32(min(work, topk.Period).Microseconds()), now)
}

// Load returns the work that the host has done.
func (h *Host) Load() Load {
	a := h.activations
	a.mu.Lock()
	load := Load{Shards: maps.Clone(a.load.shards)}
	counts, covered := a.load.objects.Counts(time.Now())
	a.mu.Unlock()
	var busiest record.Target
	loads := make(map[actor.ID]float64)
	for _, c := range counts {
		loads[c.Target.ID] += (time.Duration(c.Weight) * time.Microsecond).Seconds() / covered.Seconds()
		if sum := loads[c.Target.ID]; sum > load.ObjectLoad {
			busiest, load.ObjectLoad = c.Target, sum
		}
	}
	if load.ObjectLoad == 0 {
		return load
	}
	if act := a.get(busiest.ID); act != nil {
		busiest.Name = cmp.Or(busiest.Name, act.name())
	}
	load.Object = h.classes.NameOf(busiest.Class) + "/" + cmp.Or(busiest.Name, busiest.ID.String())
	return load
}
