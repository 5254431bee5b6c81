package host

import (
	"context"
	"encoding/binary"
	"fmt"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/internal/registry"
	"github.com/holdfast-dev/holdfast/actor/internal/topk"
)

var errTableFull = fmt.Errorf("%w: all objects in the node's memory are busy; retry or raise --max-objects", actor.ErrOverloaded)

// activationTable holds the objects that are in memory, and evicts idle ones in LRU order. An
// object has at most one activation that has not ended.
type activationTable struct {
	// Immutable.
	shardOf func(actor.ID) uint32
	// evict ends an activation if it is idle. It is called with mu held.
	evict    func(act *activation, now time.Time) evictionResult
	maxBytes int64         // limit on usedBytes
	wake     chan struct{} // capacity 1; wakes the sweeper
	probe    chan struct{} // liveness probe, received by the sweeper

	mu         sync.Mutex // guards the following fields, and each lruEntry; taken before activation.mu
	byID       map[actor.ID]*activation
	classes    map[*registry.Class]*lruEntry // the sentinel of the LRU list of each class that may have activations
	locks      map[actor.ID]chan struct{}    // see WriteLock; closed on release
	hibernated hibernatedSet
	hot        topk.Counter // here because each event takes mu anyway
	load       loadMeter    // likewise
	usedBytes  int64        // sum of Class.MemoryBytes
	closed     bool         // new activations are rejected
}

func newActivationTable(shardOf func(actor.ID) uint32, limit int64) *activationTable {
	return &activationTable{
		shardOf: shardOf, evict: (*activation).evict, maxBytes: limit, wake: make(chan struct{}, 1), probe: make(chan struct{}),
		byID: make(map[actor.ID]*activation), classes: make(map[*registry.Class]*lruEntry), locks: make(map[actor.ID]chan struct{}),
	}
}

// get returns the object's activation, which may have ended, or nil.
func (a *activationTable) get(object actor.ID) *activation {
	a.mu.Lock()
	defer a.mu.Unlock()
	act := a.byID[object]
	return act
}

// getOrStart returns the object's live activation, whatever its ownership epoch. If there is none,
// it calls begin to create one. The previous activation, prev, is nil or has ended, but its batches
// may still be committing. The error is ErrStuck, ErrClosing or ErrOverloaded.
func (a *activationTable) getOrStart(
	object actor.ID, class *registry.Class, begin func(prev *activation) *activation,
) (act *activation, began bool, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	prev := a.byID[object]
	if prev != nil {
		switch ended, stuck := prev.hasEnded(); {
		case !ended:
			return prev, false, nil
		case stuck:
			return nil, false, actor.ErrStuck
		}
	}
	if a.closed {
		return nil, false, actor.ErrClosing
	}
	if prev == nil && !a.makeRoomLocked(class) { // a successor reuses the capacity of prev
		return nil, false, errTableFull
	}
	act = begin(prev)
	if prev != nil {
		a.unlistLocked(prev)
	}
	a.byID[object] = act
	a.hibernated.remove(a.shardOf(object), object)
	list := a.classes[class]
	if list == nil {
		list = newLRUList()
		a.classes[class] = list
	}
	if list.empty() {
		select {
		case a.wake <- struct{}{}:
		default:
		}
	}
	act.lru.used, act.lru.list = time.Now(), list
	list.pushBack(&act.lru)
	a.usedBytes += class.MemoryBytes
	return act, true, nil
}

// lock makes new activations of the object wait until unlock. It returns the current activation, or nil.
func (a *activationTable) lock(ctx context.Context, object actor.ID) (*activation, error) {
	for {
		a.mu.Lock()
		released, act := a.locks[object], a.byID[object]
		if released == nil {
			a.locks[object] = make(chan struct{})
			a.mu.Unlock()
			return act, nil
		}
		a.mu.Unlock()
		select {
		case <-released:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

func (a *activationTable) unlock(object actor.ID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	close(a.locks[object])
	delete(a.locks, object)
}

// unlistLocked removes an activation from the LRU list and the memory total. It is idempotent.
func (a *activationTable) unlistLocked(act *activation) {
	if act.lru.unlink() {
		a.usedBytes -= act.class.MemoryBytes
	}
}

// touch records that an event has ended, and how much work it was.
func (a *activationTable) touch(act *activation, work time.Duration, now time.Time) {
	shard := a.shardOf(act.target.ID)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.hot.Add(&act.target, 1, now)
	a.load.add(shard, &act.target, work, now)
	if act.lru.prev != nil {
		act.lru.used, act.lru.busyFor = now, 0
		act.lru.list.pushBack(&act.lru)
	}
}

// remove deletes a settled activation, leaving any successor in place.
func (a *activationTable) remove(act *activation) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.unlistLocked(act)
	a.removeLocked(act)
}

func (a *activationTable) removeLocked(act *activation) {
	if a.byID[act.target.ID] == act {
		delete(a.byID, act.target.ID)
	}
}

func (a *activationTable) all() []*activation { return a.filter(func(actor.ID) bool { return true }) }

func (a *activationTable) ofShard(shard uint32) []*activation {
	return a.filter(func(object actor.ID) bool { return a.shardOf(object) == shard })
}

func (a *activationTable) filter(of func(actor.ID) bool) (matches []*activation) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for object, act := range a.byID {
		if of(object) {
			matches = append(matches, act)
		}
	}
	return matches
}

func (a *activationTable) forgetHibernated(shard uint32) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.hibernated.forget(shard)
}

func (a *activationTable) count() (active, hibernated int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.byID), a.hibernated.count()
}

// close rejects new activations and returns the existing ones.
func (a *activationTable) close() []*activation {
	a.mu.Lock()
	a.closed = true
	a.mu.Unlock()
	return a.all()
}

// evictionResult is the result of activation.evict. It is zero if the activation was busy.
type evictionResult struct {
	done    bool // the activation has ended, or will once its BeforeDeactivate has run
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

// evictIdle evicts activations whose idle timeout has passed. It returns the time until the next
// idle timeout expires.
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

func (a *activationTable) evictIdleLocked(class *registry.Class, now time.Time) (wait time.Duration, ok bool) {
	for list := a.classes[class]; !list.empty(); {
		oldest := list.next
		if wait := class.IdleTimeout - now.Sub(oldest.since()); wait > 0 {
			return wait, true
		}
		if !a.evictLocked(oldest.act, now) {
			oldest.busyFor = max(0, now.Sub(oldest.used))
			list.pushBack(oldest)
		}
	}
	return 0, false
}

// makeRoomLocked evicts idle activations until there is room for another object of the class. An
// empty table always has room.
func (a *activationTable) makeRoomLocked(class *registry.Class) bool {
	for a.usedBytes > 0 && a.usedBytes+class.MemoryBytes > a.maxBytes {
		if !a.evictOldestLocked() {
			return false
		}
	}
	return true
}

func (a *activationTable) evictOldestLocked() bool {
	now := time.Now()
	next := make(map[*registry.Class]*lruEntry, len(a.classes))
	for class, list := range a.classes {
		next[class] = list.next
	}
	for {
		var oldest *registry.Class
		for class, e := range next {
			if e != a.classes[class] && (oldest == nil || e.since().Before(next[oldest].since())) {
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

// evictLocked evicts an activation if it is idle. If the activation still has a final batch to
// commit, it stays in the table until that commit ends.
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

// hasEnded reports whether the activation has ended, and whether a timed-out handler is still running.
func (act *activation) hasEnded() (ended, stuck bool) {
	act.mu.Lock()
	defer act.mu.Unlock()
	return act.lifecycle.ended(), act.gate.stuck != nil
}

// evict ends the activation if it is idle. It is a drain that waits for nothing. If the object has
// BeforeDeactivate, the activation ends once that has run, and stays in the table until then. The caller holds activationTable.mu.
func (act *activation) evict(now time.Time) evictionResult {
	act.mu.Lock()
	defer act.mu.Unlock()
	h, hasSockets := act.host, act.sockets.len() > 0
	switch {
	case act.lifecycle.state != activationRunning || act.lifecycle.holds > 0 || act.finalLocked() != nil,
		!act.gate.idle(act.host.runners.now()) || !act.outputs.idle(),
		len(act.sockets.dialled) > 0 && now.Sub(act.lru.used) < taskTimeout,
		act.class.KeepInMemory && hasSockets, act.sockets.anyTransient(), act.sockets.draining():
		return evictionResult{}
	}
	if act.hasBeforeDeactivateLocked() {
		final, _ := act.claimFinalLocked(actor.ReasonIdle)
		h.work.spawn(func() {
			act.runFinal(context.Background(), final)
			act.end(errEvicted, nil)
		})
		return evictionResult{done: true, sockets: act.sockets.visible() > 0}
	}
	if _, dialled := act.closeLocked(); len(dialled) > 0 {
		h.work.spawn(func() {
			for _, client := range dialled {
				client.lost()
			}
		})
	}
	act.finishEvictionLocked()
	return evictionResult{done: true, sockets: act.sockets.visible() > 0, settled: act.lifecycle.settle(true) && act.lifecycle.remove()}
}

// finishEvictionLocked follows closeLocked when an idle activation ends. It may commit a final
// batch, which deletes acknowledged frames or the record of an empty object.
func (act *activation) finishEvictionLocked() {
	h, hasSockets := act.host, act.sockets.len() > 0
	act.scheduleDeactivateLocked(act.object, nil)
	h.events.Evicted(act.class.Name, act.sockets.visible() > 0)
	if act.finalLocked() != nil && (act.lifecycle.holds > 0 || act.writes.Unsealed()) {
		return // BeforeDeactivate has timed out, so the store may not match the write buffer
	}
	last := act.writes.FinalBatch(hasSockets)
	if last == nil {
		return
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
}

// lruEntry is a node of a circular LRU list. The least recently used entry follows the sentinel.
type lruEntry struct {
	act        *activation
	list       *lruEntry // the sentinel
	prev, next *lruEntry
	used       time.Time     // end of its last event
	busyFor    time.Duration // how long after used the sweeper last found it busy
}

func (e *lruEntry) since() time.Time { return e.used.Add(e.busyFor) }

func newLRUList() *lruEntry {
	e := new(lruEntry)
	e.prev, e.next = e, e
	return e
}

func (e *lruEntry) empty() bool { return e.next == e }

// unlink removes e from its list. It returns false if e was not in a list.
func (e *lruEntry) unlink() bool {
	if e.prev == nil {
		return false
	}
	e.prev.next, e.next.prev = e.next, e.prev
	e.prev, e.next = nil, nil
	return true
}

// pushBack makes the given entry the most recently used. The receiver must be the list's sentinel.
func (e *lruEntry) pushBack(used *lruEntry) {
	used.unlink()
	used.prev, used.next = e.prev, e
	used.prev.next, e.prev = used, used
}

// hibernatedSet counts, for metrics, the objects that were evicted with open sockets during the
// current ownership epoch. It keys them by eight bytes of their ID to save memory. The zero value
// is empty. It is guarded by activationTable.mu.
type hibernatedSet struct {
	shards map[uint32]map[uint64]struct{}
}

func (s *hibernatedSet) add(shard uint32, object actor.ID) {
	if s.shards == nil {
		s.shards = make(map[uint32]map[uint64]struct{})
	}
	if s.shards[shard] == nil {
		s.shards[shard] = make(map[uint64]struct{})
	}
	s.shards[shard][hibernatedKey(object)] = struct{}{}
}

func (s *hibernatedSet) remove(shard uint32, object actor.ID) {
	delete(s.shards[shard], hibernatedKey(object))
}

func (s *hibernatedSet) forget(shard uint32) { delete(s.shards, shard) }

func (s *hibernatedSet) count() (n int) {
	for _, objects := range s.shards {
		n += len(objects)
	}
	return n
}

func hibernatedKey(object actor.ID) uint64 { return binary.BigEndian.Uint64(object[8:]) }
