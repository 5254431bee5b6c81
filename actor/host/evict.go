package host

import (
	"time"
)

// evictionResult is the result of activation.evict. It is zero if the activation was busy.
type evictionResult struct {
	done    bool // the activation has ended
	sockets bool // the object hibernates with open sockets
	settled bool // no final batch is in flight
}

// sweep evicts idle objects until closing is closed. It uses one timer for all of them.
func (a *activationTable) sweep(closing <-chan struct{}) {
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
		case <-a.probe:
		case <-timer.C:
		}
	}
}

// evictIdle evicts activations whose idle timeout has passed, and returns the delay until the next
// one.
func (a *activationTable) evictIdle(now time.Time) (wait time.Duration, ok bool) {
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

func (a *activationTable) evictIdleLocked(class *registeredClass, now time.Time) (wait time.Duration, ok bool) {
	for !class.lru.empty() {
		oldest := class.lru.next
		if wait := class.IdleTimeout - now.Sub(oldest.since()); wait > 0 {
			return wait, true
		}
		if !a.evictLocked(oldest.act, now) {
			oldest.checked = now
			class.lru.pushBack(oldest)
		}
	}
	return 0, false
}

// makeRoomLocked evicts idle activations until one more of the class fits. An empty table always
// has room.
func (a *activationTable) makeRoomLocked(class *registeredClass) bool {
	for a.usedBytes > 0 && a.usedBytes+class.MemoryBytes > a.maxBytes {
		if !a.evictOldestLocked() {
			return false
		}
	}
	return true
}

// evictOldestLocked evicts the least recently used idle activation of any class.
func (a *activationTable) evictOldestLocked() bool {
	now := time.Now()
	next := make(map[*registeredClass]*lruEntry, len(a.classes))
	for class := range a.classes {
		next[class] = class.lru.next
	}
	for {
		var oldest *registeredClass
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
func (a *activationTable) evictLocked(act *activation, now time.Time) bool {
	evicted := a.evict(act, now)
	if !evicted.done {
		return false
	}
	a.unlistLocked(act)
	if evicted.sockets {
		a.hibernated.add(a.shardOf(act.target.ID), act.target.ID)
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
	return act.lifecycle.ended, act.gate.stuck != nil
}

// evict ends the activation if it is idle. A final batch deletes acknowledged frames, or the record
// of an empty object. The caller holds activationTable.mu.
func (act *activation) evict(now time.Time) evictionResult {
	act.mu.Lock()
	defer act.mu.Unlock()
	h, hasSockets := act.host, act.sockets.len() > 0
	switch {
	case act.lifecycle.ended || act.lifecycle.holds > 0 || act.object == nil || !act.gate.idle() || !act.outputs.idle(),
		len(act.sockets.dialled) > 0 && now.Sub(act.lru.used) < taskTimeout,
		act.class.KeepInMemory && hasSockets, act.sockets.anyTransient(), act.sockets.draining():
		return evictionResult{}
	}
	if _, dialled := act.closeLocked(); len(dialled) > 0 {
		h.work.spawn(func() {
			for _, client := range dialled {
				client.lost()
			}
		})
	}
	act.scheduleDeactivateLocked(nil)
	h.events.Evicted(act.class.name, hasSockets)
	last := act.writes.FinalBatch(hasSockets, h.committer.hasGatewayAcks())
	if last == nil {
		return evictionResult{done: true, sockets: hasSockets, settled: act.lifecycle.settle(true) && act.lifecycle.remove()}
	}
	act.lifecycle.hold()
	h.work.spawn(func() {
		if last.DeleteIfEmpty {
			if empty, err := h.store.Empty(act.target.ID); err != nil || !empty {
				act.releaseHold()
				return
			}
		}
		act.commitUnbuffered(last, func(error) {})
	})
	return evictionResult{done: true, sockets: hasSockets}
}
