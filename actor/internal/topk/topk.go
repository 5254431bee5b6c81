package topk

import (
	"encoding/binary"
	"time"

	"github.com/holdfast-dev/holdfast/actor/record"
)

const (
	// Period is the length of a counting period. Rates cover the current one and the previous one.
	Period = 10 * time.Second
	// A period has hotSets × hotWays counters.
	hotSets = 256
	hotWays = 4
)

// Counter finds the objects with the most events, in constant memory and constant time per event.
// An object's ID selects a set of hotWays counters, and each set runs the Space-Saving algorithm: an
// object without a counter takes over the lowest one. An object therefore keeps its counter if it
// has more than 1/hotWays of its set's events, which is about 0.1% of all events. Clients cannot aim at
// a set, because they cannot choose IDs.
//
// The zero value is empty. It is not safe for concurrent use.
type Counter struct {
	current, previous *hotCounters // nil if the period had no events
	began             time.Time    // of the current period
}

type hotCounters struct {
	sets    [hotSets]hotSet
	targets [hotSets][hotWays]record.Target
}

// hotSet fills one cache line.
type hotSet struct {
	tags      [hotWays]uint64 // eight bytes of the ID
	counts    [hotWays]uint32
	inherited [hotWays]uint32 // the part of the count that earlier objects contributed
}

// Add counts an event as if it were weight events. weight must be positive.
func (h *Counter) Add(target *record.Target, weight uint32, now time.Time) {
	if h.advance(now); h.current == nil {
		h.current = new(hotCounters)
	}
	tag := binary.BigEndian.Uint64(target.ID[8:]) // the first eight bytes determine the shard
	set, lowest := &h.current.sets[tag%hotSets], 0
	for way := range hotWays {
		if set.tags[way] == tag && set.counts[way] > 0 {
			set.counts[way] += weight
			return
		}
		if set.counts[way] < set.counts[lowest] {
			lowest = way
		}
	}
	set.tags[lowest], set.inherited[lowest] = tag, set.counts[lowest]
	set.counts[lowest] += weight
	h.current.targets[tag%hotSets][lowest] = *target
}

// advance starts a new period if the current one has ended.
func (h *Counter) advance(now time.Time) {
	switch age := now.Sub(h.began); {
	case age < Period:
	case age < 2*Period:
		*h = Counter{previous: h.current, began: h.began.Add(Period)}
	default:
		*h = Counter{began: now}
	}
}

// Count is a lower bound on the weight of an object's events in one period.
type Count struct {
	Target record.Target
	Weight uint32
}

// Counts returns the counts of both periods, and the time that they cover.
func (h *Counter) Counts(now time.Time) (all []Count, covered time.Duration) {
	h.advance(now)
	if covered = now.Sub(h.began); h.previous != nil {
		covered += Period
	}
	for _, period := range []*hotCounters{h.previous, h.current} {
		for i := 0; period != nil && i < hotSets; i++ {
			for way, n := range period.sets[i].counts {
				if n > 0 {
					all = append(all, Count{period.targets[i][way], n - period.sets[i].inherited[way]})
				}
			}
		}
	}
	return all, max(covered, time.Second)
}
