package host

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/internal/errorlog"
)

// ReadCommitted calls read, which may read the state store for the shards of the given objects. If
// it returns nil, this node has owned those shards throughout, so read has seen every write that
// was acknowledged before the call. It neither activates nor blocks an object.
func (h *Host) ReadCommitted(ctx context.Context, objects []actor.ID, read func() error) (err error) {
	ownerships := make([]uint64, len(objects))
	for i, object := range objects {
		if ownerships[i], err = h.committer.Ownership(object); err != nil {
			return err
		}
	}
	if err := read(); err != nil {
		return err
	}
	proofs := make(chan error, len(objects))
	for i, object := range objects {
		h.committer.Prove(object, ownerships[i], func(err error) { proofs <- err })
	}
	for range objects {
		select {
		case err := <-proofs:
			if err != nil {
				return err
			}
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// Activity is the state of an object in memory.
type Activity struct {
	Active bool // it is in memory
	Stuck  bool // its activation has ended, but a handler is still running
	// TransientSockets counts the open sockets that cannot hibernate, and are therefore not stored.
	TransientSockets int
}

// Activity returns the object's state in memory.
func (h *Host) Activity(object actor.ID) (a Activity) {
	act := h.activations.get(object)
	if act == nil {
		return a
	}
	_, a.Stuck = act.hasEnded()
	act.mu.Lock()
	defer act.mu.Unlock()
	a.Active = !act.lifecycle.ended()
	for _, socket := range act.sockets.list {
		if socket.transient && a.Active {
			a.TransientSockets++
		}
	}
	return a
}

// Presence returns the presence of a channel of an object that this node owns.
func (h *Host) Presence(object actor.ID, channel string) actor.Presence {
	return h.presence.Get(object, channel, nil)
}

// ActiveObjects returns the objects of a class that have an activation.
func (h *Host) ActiveObjects(idName string) (active []actor.ID) {
	for _, act := range h.activations.all() {
		if act.target.Class == idName {
			active = append(active, act.target.ID)
		}
	}
	return active
}

// RecentErrors returns the last errors of an object on this node, newest first.
func (h *Host) RecentErrors(object actor.ID) []errorlog.Entry { return h.recentErrors.Of(object) }

// RecordError adds to the object's recent errors. It is for errors that are not written to [State.Log].
func (s *State) RecordError(event, text string) {
	s.act.host.recentErrors.Add(s.act.target.ID, event, text)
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
	counts, covered := h.activations.hot.Counts(time.Now())
	h.activations.mu.Unlock()
	var all []HotObject
	indexes := make(map[actor.ID]int)
	for _, c := range counts {
		if _, err := h.committer.Ownership(c.Target.ID); err != nil {
			continue
		}
		i, seen := indexes[c.Target.ID]
		if !seen {
			i, indexes[c.Target.ID] = len(all), len(all)
			all = append(all, HotObject{Class: h.classes.NameOf(c.Target.Class), ID: c.Target.ID})
		}
		all[i].Name = cmp.Or(all[i].Name, c.Target.Name)
		all[i].Rate += float64(c.Weight) / covered.Seconds()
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
