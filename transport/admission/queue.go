package admission

import (
	"container/list"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/internal/retry"
)

const (
	// MaxDelay is the longest wait. A queue that can drain within this time is not overloaded. It is
	// long enough to absorb a leader election, or a burst from thousands of connections.
	MaxDelay = 1500 * time.Millisecond
	// TargetDelay is the wait that an overloaded queue settles at.
	TargetDelay = 250 * time.Millisecond
	// overloadedMaxDelay replaces MaxDelay in an overloaded queue. It leaves over twice serviceTime
	// for an admitted request to finish within one second.
	overloadedMaxDelay = 450 * time.Millisecond
	// historyTime is the time constant of the drain rate. The rate of a younger queue says little.
	historyTime = 400 * time.Millisecond
	// generationTime is the length of a generation. Slots expire at the end of the next generation.
	generationTime = 500 * time.Millisecond
)

// Receiving and rejecting a request costs 50 to 100 µs, about half as much as running the cheapest one.
// These constants limit rejections to about a tenth of the processor time.
const (
	// workPerRejection is how much processor time the process must use for each prompt rejection.
	workPerRejection = time.Millisecond
	// rejectionsPerSlot is the additional rate of prompt rejections, per second and slot of
	// Config.MinLimit. It applies even if no request is admitted.
	rejectionsPerSlot = 2
	// rejectionBurst is how long unused allowance is kept.
	rejectionBurst = time.Second
	// MaxRejectionDelay limits the wait in PaceRejection.
	MaxRejectionDelay = 5 * time.Second
)

// ErrShed is the error of a rejected request. It wraps actor.ErrOverloaded.
var ErrShed = fmt.Errorf("%w: admission queue is full", actor.ErrOverloaded)

// Queue holds the requests that wait for a slot. It is safe for concurrent use.
type Queue struct {
	c *Controller

	// Guarded by Controller.mu.
	generation uint64
	age        time.Duration // of the generation
	used       slotCount
	holders    map[netip.Addr]slotCount // has no zero entries
	clients    map[netip.Addr]*clientQueue
	turns      list.List // of *clientQueue, in the order in which they are served
	waiting    int
	load       queueLoad
}

// slotCount counts slots in use, indexed by the parity of their generation.
type slotCount [2]int

func (n slotCount) total() int { return n[0] + n[1] }

// queueLoad is the recent history of a queue. It is forgotten when the node's load is low.
type queueLoad struct {
	// The drain rate is the quotient of these sums, which decay with the time constant historyTime.
	drained    float64 // admissions while requests were waiting
	backlogged float64 // seconds in which requests were waiting

	lastOverload  time.Time // when the queue was last too long or rejected a request
	nextRejection time.Time // see PaceRejection
}

// overloaded reports whether the queue sheds load. The state outlasts its cause, and the delayed
// rejections, whose clients will be back. Otherwise the queue would alternate between accepting too
// much and letting requests expire.
func (l *queueLoad) overloaded(now time.Time) bool {
	return now.Sub(l.lastOverload) < MaxDelay || now.Before(l.nextRejection)
}

// drains returns how many waiting requests the queue admits within d, at its recent rate.
func (l *queueLoad) drains(d time.Duration) float64 {
	return d.Seconds() * l.drained / max(l.backlogged, sampleInterval.Seconds())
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
	from       netip.Addr
	generation uint64
}

func newQueue(c *Controller) *Queue {
	return &Queue{c: c, holders: make(map[netip.Addr]slotCount), clients: make(map[netip.Addr]*clientQueue)}
}

// Acquire waits for a slot for a request of the client with the given address. It returns ErrShed if
// the node is overloaded, and actor.ErrCallerLeft if ctx is done. On success, the caller must release
// the slot once.
func (q *Queue) Acquire(ctx context.Context, from netip.Addr) (Slot, error) {
	slot, err := q.acquire(ctx, from)
	return slot, q.count(err)
}

// AcquirePatiently is like Acquire, but keeps trying for up to MaxRejectionDelay. It is for WebSocket
// handshakes. They come in bursts that end, and a rejected client needs a new connection and backs off
// for longer than the burst lasts.
func (q *Queue) AcquirePatiently(ctx context.Context, from netip.Addr) (Slot, error) {
	for deadline := time.Now().Add(MaxRejectionDelay); ; {
		slot, err := q.acquire(ctx, from)
		pause := TargetDelay + rand.N(2*TargetDelay)
		if !errors.Is(err, ErrShed) || time.Until(deadline) < pause {
			return slot, q.count(err)
		}
		if !retry.Sleep(ctx, pause) {
			return Slot{}, actor.ErrCallerLeft
		}
	}
}

// count reports a rejection to the metrics, and returns err.
func (q *Queue) count(err error) error {
	if errors.Is(err, ErrShed) {
		q.c.cfg.Events.Shed()
	}
	return err
}

func (q *Queue) acquire(ctx context.Context, from netip.Addr) (Slot, error) {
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
		return Slot{}, ErrShed
	}
	return slot, nil
}

// enqueue returns a slot, a waiter, or neither if the request is rejected.
func (q *Queue) enqueue(from netip.Addr) (Slot, *waiter) {
	q.c.mu.Lock()
	defer q.c.mu.Unlock()
	if q.waiting == 0 && q.hasRoomLocked() {
		return q.takeLocked(from), nil
	}
	if q.clients[from] == nil && q.belowShareLocked(from) {
		if q.waiting > 0 {
			q.load.drained++
		}
		return q.takeLocked(from), nil
	}
	now := time.Now()
	if q.load.overloaded(now) && q.fullLocked(from) {
		q.load.lastOverload = now
		return Slot{}, nil
	}
	client := q.clients[from]
	if client == nil {
		client = &clientQueue{from: from}
		client.turn = q.turns.PushBack(client)
		q.clients[from] = client
	}
	w := &waiter{since: now, client: client, done: make(chan struct{})}
	w.place = client.waiters.PushBack(w)
	q.waiting++
	q.c.startSamplingLocked()
	return Slot{}, w
}

// fullLocked reports whether an overloaded queue has no room for a request from the address.
func (q *Queue) fullLocked(from netip.Addr) bool {
	// A queue that has just formed has no drain rate yet, but one set of slots can empty it.
	if q.waiting < q.c.limit || float64(q.waiting) < q.load.drains(TargetDelay) {
		return false
	}
	own := 1
	if client := q.clients[from]; client != nil {
		own += client.waiters.Len()
	}
	return own >= q.waiting/len(q.clients)
}

// PaceRejection returns when a shed request may be answered, or when ctx is done. It returns at once
// unless rejections would take a significant share of the processors. A client's connection carries
// no further request meanwhile, so the wait is backpressure on clients that ignore Retry-After.
func (q *Queue) PaceRejection(ctx context.Context) {
	if wait := q.reserveRejection(); wait > 0 {
		retry.Sleep(ctx, wait)
	}
}

func (q *Queue) reserveRejection() (wait time.Duration) {
	q.c.mu.Lock()
	defer q.c.mu.Unlock()
	now := time.Now()
	if wait = q.load.nextRejection.Sub(now); wait >= MaxRejectionDelay {
		return MaxRejectionDelay
	}
	wait = max(wait, -rejectionBurst)
	perSecond := q.c.processors/workPerRejection.Seconds() + float64(rejectionsPerSlot*q.c.cfg.MinLimit)
	q.load.nextRejection = now.Add(wait + time.Duration(float64(time.Second)/perSecond))
	return wait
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
	s.q.c.finished++
	s.q.releaseLocked(s)
}

func (q *Queue) releaseLocked(s Slot) {
	if q.generation-s.generation < uint64(len(q.used)) {
		q.countLocked(s.from, s.generation, -1)
		q.admitShareLocked(s.from)
		q.admitLocked()
	}
}

// countLocked changes the number of slots that an address holds in a generation.
func (q *Queue) countLocked(from netip.Addr, generation uint64, change int) {
	q.used[generation%2] += change
	held := q.holders[from]
	if held[generation%2] += change; held.total() == 0 {
		delete(q.holders, from)
	} else {
		q.holders[from] = held
	}
}

func (q *Queue) usedLocked() int { return q.used.total() }

func (q *Queue) hasRoomLocked() bool { return q.usedLocked() < q.c.limit || q.c.closed }

// belowShareLocked reports whether the address holds less than an equal share of the limit. It may
// then take a slot even if others hold all of them.
func (q *Queue) belowShareLocked(from netip.Addr) bool {
	held, addresses := q.holders[from].total(), len(q.holders)
	if held == 0 {
		addresses++
	}
	return held < q.c.limit/addresses
}

func (q *Queue) takeLocked(from netip.Addr) Slot {
	q.countLocked(from, q.generation, 1)
	if q.usedLocked() >= q.c.leastLimit() {
		q.c.startSamplingLocked()
	}
	return Slot{q: q, from: from, generation: q.generation}
}

// admitLocked gives the free slots to waiting requests.
func (q *Queue) admitLocked() {
	for q.waiting > 0 && q.hasRoomLocked() {
		client := q.turns.Front().Value.(*clientQueue) //nolint:errcheck // the list holds only this type
		q.admitOldestLocked(client)
	}
}

// admitShareLocked admits waiting requests of the address until it holds its share of the slots.
func (q *Queue) admitShareLocked(from netip.Addr) {
	for q.clients[from] != nil && q.belowShareLocked(from) {
		q.admitOldestLocked(q.clients[from])
	}
}

func (q *Queue) admitOldestLocked(client *clientQueue) {
	q.turns.MoveToBack(client.turn)
	w := client.oldest()
	w.slot = q.takeLocked(client.from)
	q.load.drained++
	q.removeLocked(w)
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
		for from, held := range q.holders {
			q.countLocked(from, q.generation, -held[q.generation%2])
		}
	}
	if q.waiting > 0 {
		q.load.backlogged += elapsed.Seconds()
	}
	q.load.drained *= decay(elapsed, historyTime)
	q.load.backlogged *= decay(elapsed, historyTime)
	q.admitLocked()
	for from := range q.clients {
		q.admitShareLocked(from)
	}
	// Slow requests can hold every slot, so that nothing drains. Their slots expire within MaxDelay.
	tooLong := q.waiting > q.c.limit && float64(q.waiting) >= q.load.drains(MaxDelay)
	for _, client := range q.clients {
		if tooLong && now.Sub(client.oldest().since) >= historyTime {
			q.load.lastOverload = now
		}
		limit := MaxDelay
		if q.load.overloaded(now) {
			limit = overloadedMaxDelay
		}
		for w := client.oldest(); w != nil && now.Sub(w.since) >= limit; w = client.oldest() {
			q.load.lastOverload = now
			q.removeLocked(w)
		}
	}
}
