package host

import (
	"context"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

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
	classes    map[*registeredClass]struct{} // classes that may have activations
	locks      map[actor.ID]chan struct{}    // see objectLock; closed on release
	hibernated hibernatedSet
	usedBytes  int64 // sum of Class.MemoryBytes
	closed     bool  // new activations are rejected
}

func newActivationTable(shardOf func(actor.ID) uint32, limit int64) *activationTable {
	return &activationTable{
		shardOf: shardOf, evict: (*activation).evict, maxBytes: limit, wake: make(chan struct{}, 1), probe: make(chan struct{}),
		byID: make(map[actor.ID]*activation), classes: make(map[*registeredClass]struct{}), locks: make(map[actor.ID]chan struct{}),
	}
}

// get returns the object's activation, which may have ended, or nil.
func (a *activationTable) get(object actor.ID) *activation {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.byID[object]
}

// getOrStart returns the object's live activation, of any ownership epoch, or registers the one
// that begin creates. prev is nil or has ended, but may not have settled. The error is ErrStuck,
// ErrClosing or ErrOverloaded.
func (a *activationTable) getOrStart(
	object actor.ID, class *registeredClass, begin func(prev *activation) *activation,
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
		return nil, false, actor.ErrOverloaded
	}
	act = begin(prev)
	if prev != nil {
		a.unlistLocked(prev)
	}
	a.byID[object] = act
	a.hibernated.remove(a.shardOf(object), object)
	if class.lru.empty() {
		a.classes[class] = struct{}{}
		select {
		case a.wake <- struct{}{}:
		default:
		}
	}
	act.lru.used = time.Now()
	class.lru.pushBack(&act.lru)
	a.usedBytes += class.MemoryBytes
	return act, true, nil
}

// lock keeps later activations of the object from reading state, and returns the current one, if any.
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

// touch makes act the most recently used activation.
func (a *activationTable) touch(act *activation, now time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if act.lru.prev != nil {
		act.lru.used = now
		act.class.lru.pushBack(&act.lru)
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

// ofShard returns the activations of a shard's objects.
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

// forgetHibernated stops counting the hibernated objects of a shard.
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
