package admission

import (
	"container/list"
	"context"
	"fmt"
	"math"
	"net/netip"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

const (
	// TargetDelay is the wait that an overloaded queue settles at. It is long enough for a queue to
	// absorb a leader election or a burst from thousands of connections.
	TargetDelay = 500 * time.Millisecond
	// MaxDelay is the wait after which a request is rejected. It leaves a quarter of a second for an
	// admitted request to finish within one second.
	MaxDelay = 750 * time.Millisecond
	// generationTime is the length of a generation. Slots expire at the end of the next generation.
	generationTime = time.Second
)

// ErrShed is the error of a rejected request. It wraps actor.ErrOverloaded.
var ErrShed = fmt.Errorf("%w: admission queue is full", actor.ErrOverloaded)

// Queue holds the requests that wait for a slot. It is safe for concurrent use.
type Queue struct {
	c *Controller

	// Guarded by Controller.mu.
	generation uint64
	age        time.Duration // of the generation
	used       [2]int        // slots in use, indexed by the parity of their generation
	clients    map[netip.Addr]*clientQueue
	turns      list.List // of *clientQueue, in the order in which they are served
	waiting    int
	drained    float64       // admissions, decaying exponentially with the time constant TargetDelay
	overloaded time.Duration // for how much longer the queue is overloaded
}

// clientQueue holds the waiting requests of one address. It is removed when it becomes empty.
type clientQueue struct {
	from    netip.Addr
	turn    *list.Element
	waiters list.List // of *waiter, oldest first
}

type waiter struct {
	since  time.Time
	client *clientQueue
	place  *list.Element // nil once the waiter has left the queue
	done   chan struct{}
	slot   Slot // valid after done is closed; zero if the request is rejected
}

// Slot is the permission to run a request.
type Slot struct {
	q          *Queue
	generation uint64
}

func newQueue(c *Controller) *Queue { return &Queue{c: c, clients: make(map[netip.Addr]*clientQueue)} }

// Acquire waits for a slot for a request of the client with the given address. It returns ErrShed if
// the node is overloaded, and actor.ErrCallerLeft if ctx is done. On success, the caller must release
// the slot once.
func (q *Queue) Acquire(ctx context.Context, from netip.Addr) (Slot, error) {
	slot, w := q.enqueue(from)
	if w != nil {
		select {
		case <-w.done:
		case <-ctx.Done():
			q.abandon(w)
			return Slot{}, actor.ErrCallerLeft
		}
		q.c.cfg.Events.Waited(time.Since(w.since))
		slot = w.slot
	}
	if slot.q == nil {
		q.c.cfg.Events.Shed()
		return Slot{}, ErrShed
	}
	return slot, nil
}

// enqueue returns a slot, a waiter, or neither if the request is rejected.
func (q *Queue) enqueue(from netip.Addr) (Slot, *waiter) {
	q.c.mu.Lock()
	defer q.c.mu.Unlock()
	if q.waiting == 0 && q.hasRoomLocked() {
		return q.takeLocked(), nil
	}
	if q.fullLocked(from) {
		q.overloaded = TargetDelay
		return Slot{}, nil
	}
	client := q.clients[from]
	if client == nil {
		client = &clientQueue{from: from}
		client.turn = q.turns.PushBack(client)
		q.clients[from] = client
	}
	w := &waiter{since: time.Now(), client: client, done: make(chan struct{})}
	w.place = client.waiters.PushBack(w)
	q.waiting++
	q.c.startSamplingLocked()
	return Slot{}, w
}

// fullLocked reports whether a new request from the address must be rejected at once.
func (q *Queue) fullLocked(from netip.Addr) bool {
	if q.overloaded <= 0 || q.waiting == 0 || float64(q.waiting) < q.drained {
		return false
	}
	own := 1
	if client := q.clients[from]; client != nil {
		own += client.waiters.Len()
	}
	return own >= q.waiting/len(q.clients)
}

func (q *Queue) abandon(w *waiter) {
	q.c.mu.Lock()
	defer q.c.mu.Unlock()
	if w.place != nil {
		q.removeLocked(w)
	} else if w.slot.q != nil {
		q.releaseLocked(w.slot)
	}
}

// Release frees the slot, unless it has expired.
func (s Slot) Release() {
	s.q.c.mu.Lock()
	defer s.q.c.mu.Unlock()
	s.q.releaseLocked(s)
}

func (q *Queue) releaseLocked(s Slot) {
	if q.generation-s.generation < uint64(len(q.used)) {
		q.used[s.generation%2]--
		q.admitLocked()
	}
}

func (q *Queue) usedLocked() int { return q.used[0] + q.used[1] }

func (q *Queue) hasRoomLocked() bool { return q.usedLocked() < q.c.limit || q.c.closed }

func (q *Queue) takeLocked() Slot {
	q.used[q.generation%2]++
	if q.usedLocked() >= q.c.cfg.MinLimit {
		q.c.startSamplingLocked()
	}
	return Slot{q: q, generation: q.generation}
}

// admitLocked gives the free slots to waiting requests.
func (q *Queue) admitLocked() {
	for q.waiting > 0 && q.hasRoomLocked() {
		client := q.turns.Front().Value.(*clientQueue) //nolint:errcheck // the list holds only this type
		q.turns.MoveToBack(client.turn)
		w := client.oldest()
		w.slot = q.takeLocked()
		q.drained++
		q.removeLocked(w)
	}
}

// removeLocked takes a waiter out of the queue and wakes it.
func (q *Queue) removeLocked(w *waiter) {
	client := w.client
	client.waiters.Remove(w.place)
	if client.waiters.Len() == 0 {
		q.turns.Remove(client.turn)
		delete(q.clients, client.from)
	}
	w.place = nil
	q.waiting--
	close(w.done)
}

// oldest returns nil if the queue is empty.
func (c *clientQueue) oldest() *waiter {
	if c.waiters.Len() == 0 {
		return nil
	}
	return c.waiters.Front().Value.(*waiter) //nolint:errcheck // the list holds only this type
}

// updateLocked advances the queue's time by elapsed. It expires slots and waiting requests, and
// decides whether the queue is overloaded.
func (q *Queue) updateLocked(now time.Time, elapsed time.Duration) {
	if q.age += elapsed; q.age >= generationTime {
		q.age = 0
		q.generation++
		q.used[q.generation%2] = 0
	}
	q.drained *= math.Exp(-float64(elapsed) / float64(TargetDelay))
	q.admitLocked()
	// The state lasts while requests are rejected, even if the wait has become short. Otherwise the
	// queue would alternate between accepting too much and letting requests expire.
	q.overloaded = max(0, q.overloaded-elapsed)
	for _, client := range q.clients {
		if now.Sub(client.oldest().since) >= TargetDelay {
			q.overloaded = TargetDelay
		}
		for w := client.oldest(); w != nil && now.Sub(w.since) >= MaxDelay; w = client.oldest() {
			q.removeLocked(w)
		}
	}
}
