package host

import (
	"cmp"
	"encoding/binary"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

const (
	// hotPeriod is the length of a counting period. Rates cover the current one and the previous one.
	hotPeriod = 10 * time.Second
	// A period has hotSets × hotWays counters.
	hotSets = 256
	hotWays = 4
)

// hotObjects finds the objects with the most events, in constant memory and constant time per event.
// An object's ID selects a set of hotWays counters, and each set runs the Space-Saving algorithm: an
// object without a counter takes over the lowest one. An object therefore keeps its counter if it
// has more than 1/hotWays of its set's events, which is about 0.1% of all events. Clients cannot aim at
// a set, because they cannot choose IDs.
//
// The zero value is empty. It is guarded by activationTable.mu, which each event takes anyway.
type hotObjects struct {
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

func (h *hotObjects) count(target *record.Target, now time.Time) {
	if h.advance(now); h.current == nil {
		h.current = new(hotCounters)
	}
	tag := binary.BigEndian.Uint64(target.ID[8:]) // the first eight bytes determine the shard
	set, lowest := &h.current.sets[tag%hotSets], 0
	for way := range hotWays {
		if set.tags[way] == tag && set.counts[way] > 0 {
			set.counts[way]++
			return
		}
		if set.counts[way] < set.counts[lowest] {
			lowest = way
		}
	}
	set.tags[lowest], set.inherited[lowest] = tag, set.counts[lowest]
	set.counts[lowest]++
	h.current.targets[tag%hotSets][lowest] = *target
}

// advance starts a new period if the current one has ended.
func (h *hotObjects) advance(now time.Time) {
	switch age := now.Sub(h.began); {
	case age < hotPeriod:
	case age < 2*hotPeriod:
		*h = hotObjects{previous: h.current, began: h.began.Add(hotPeriod)}
	default:
		*h = hotObjects{began: now}
	}
}

// hotCount is a lower bound on an object's events in one period.
type hotCount struct {
	target record.Target
	events uint32
}

// counts returns the counts of both periods, and the time that they cover.
func (h *hotObjects) counts(now time.Time) (all []hotCount, covered time.Duration) {
	h.advance(now)
	if covered = now.Sub(h.began); h.previous != nil {
		covered += hotPeriod
	}
	for _, period := range []*hotCounters{h.previous, h.current} {
		for i := 0; period != nil && i < hotSets; i++ {
			for way, n := range period.sets[i].counts {
				if n > 0 {
					all = append(all, hotCount{period.targets[i][way], n - period.sets[i].inherited[way]})
				}
			}
		}
	}
	return all, max(covered, time.Second)
}

// HotObject is an object with its recent load.
type HotObject struct {
	Class  string // the current name of the class
	Name   string // empty if the object is unnamed or its name is unknown
	ID     actor.ID
	Rate   float64 // events per second; never an overestimate
	Queued int     // events in the mailbox now
}

// HotObjects returns at most limit objects of the owned shards that have handled the most events in
// the last 10 to 20 s, busiest first. Events include requests, messages, alarms, timers and starts.
func (h *Host) HotObjects(limit int) []HotObject {
	h.activations.mu.Lock()
	counts, covered := h.activations.hot.counts(time.Now())
	h.activations.mu.Unlock()
	var all []HotObject
	indexes := make(map[actor.ID]int)
	for _, c := range counts {
		if _, err := h.committer.Ownership(c.target.ID); err != nil {
			continue
		}
		i, seen := indexes[c.target.ID]
		if !seen {
			i, indexes[c.target.ID] = len(all), len(all)
			all = append(all, HotObject{Class: h.classes.nameOf(c.target.Class), ID: c.target.ID})
		}
		all[i].Name = cmp.Or(all[i].Name, c.target.Name)
		all[i].Rate += float64(c.events) / covered.Seconds()
	}
	slices.SortStableFunc(all, func(a, b HotObject) int { return cmp.Compare(b.Rate, a.Rate) })
	all = all[:min(limit, len(all))]
	for i := range all {
		if act := h.activations.get(all[i].ID); act != nil {
			act.mu.Lock()
			if all[i].Name = cmp.Or(all[i].Name, act.name()); !act.lifecycle.ended() {
				all[i].Queued = act.gate.mailbox.len()
			}
			act.mu.Unlock()
		}
	}
	return all
}
