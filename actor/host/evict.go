package host

import (
	"time"
)

// evictionResult is the result of activation.evict. It is zero if the activation was busy.
type eviction struct {
	done    bool // the activation has ended
	sockets bool // the object hibernates with open sockets
	settled bool // no final batch is in flight
}

// sweep evicts idle objects until closing is closed. It uses one timer for all of them.
func (a *activations) sweep(closing <-chan struct{}) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		wait, ok := a.evictIdle(time.Now())
		if ok {
			timer.Reset(wait)
		} else {
			timer.Stop()
		}
		select {
		case <-closing:
			return
		case <-a.wake:
		case <-a.pulse:
		case <-timer.C:
		}
	}
}

// evictIdle evicts activations whose idle timeout has passed, and returns the delay until the next
// one.
func (a *activations) evictIdle(now time.Time) (wait time.Duration, ok bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for class := range a.classes {
		next, more := a.evictIdleLocked(class, now)
		if !more {
			delete(a.classes, class)
		} else if !ok || next < wait {
			wait, ok = next, true
		}
	}
	return wait, ok
}

func (a *activations) evictIdleLocked(class *hostClass, now time.Time) (wait time.Duration, ok bool) {
	for !class.lru.empty() {
		oldest := class.lru.next
		if wait := class.IdleTimeout - now.Sub(oldest.since()); wait > 0 {
			return wait, true
		}
		if !a.evictLocked(oldest.act, now) {
			oldest.looked = now
			class.lru.pushBack(oldest)
		}
	}
	return 0, false
}

// makeRoomLocked evicts idle activations until one more of the class fits. An empty table always
// has room.
func (a *activations) makeRoomLocked(class *hostClass) bool {
	for a.taken > 0 && a.taken+class.MemoryBytes > a.most {
		if !a.evictOldestLocked() {
			return false
		}
	}
	return true
}

// evictOldestLocked evicts the least recently used idle activation of any class.
func (a *activations) evictOldestLocked() bool {
	now := time.Now()
	next := make(map[*hostClass]*lruEntry, len(a.classes))
	for class := range a.classes {
		next[class] = class.lru.next
	}
	for {
		var oldest *hostClass
		for class, e := range next {
			if e != &class.lru && (oldest == nil || e.since().Before(next[oldest].since())) {
				oldest = class
			}
		}
		if oldest == nil {
			return false
		}
		e := next[oldest]
		next[oldest] = e.next
		if a.evictLocked(e.act, now) {
			return true
		}
	}
}

// evictLocked evicts an activation if it is idle. One that has a last batch to commit stays
// in the table until it is settled.
func (a *activations) evictLocked(act *activation, now time.Time) bool {
	evicted := a.evict(act, now)
	if !evicted.done {
		return false
	}
	a.unlistLocked(act)
	if evicted.sockets {
		a.asleep.add(a.shardOf(act.target.ID), act.target.ID)
	}
	if evicted.settled {
		a.removeLocked(act)
	}
	return true
}

// hasEnded reports whether the activation has ended, and whether a handler of it still runs.
func (act *activation) hasEnded() (ended, stuck bool) {
	act.mu.Lock()
	defer act.mu.Unlock()
	return act.life.ended, act.gate.stuck != nil
}

// evict ends the activation if it is idle. A final batch deletes acknowledged frames, or the record
// of an empty object. The caller holds activationTable.mu.
func (act *activation) evict(now time.Time) eviction {
	act.mu.Lock()
	defer act.mu.Unlock()
	h, hasSockets := act.host, act.sockets.len() > 0
	switch {
	case act.life.ended || act.life.pending > 0 || act.object == nil || !act.gate.idle() || !act.outputs.idle(),
		len(act.sockets.dialled) > 0 && now.Sub(act.lru.used) < taskTimeout,
		act.class.KeepInMemory && hasSockets, act.sockets.anyBound(), act.sockets.draining():
		return eviction{}
	}
	if _, dialled := act.closeLocked(); len(dialled) > 0 {
		h.work.run(func() {
			for _, client := range dialled {
				client.lost()
			}
		})
	}
	act.sayEndLocked(nil)
	h.events.Evicted(act.class.name, hasSockets)
	last := act.writes.FinalBatch(hasSockets, h.committer.marksGateways())
	if last == nil {
		return eviction{done: true, sockets: hasSockets, settled: act.life.settle(true) && act.life.remove()}
	}
	act.life.hold()
	h.work.run(func() {
		if last.DeleteIfEmpty {
			if empty, err := h.store.Empty(act.target.ID); err != nil || !empty {
				act.letGo()
				return
			}
		}
		act.commitBeside(last, func(error) {})
	})
	return eviction{done: true, sockets: hasSockets}
}
