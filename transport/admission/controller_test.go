package admission

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

const (
	capacity = 1000                   // requests per second
	cost     = time.Second / capacity // processor time of a request
	passes   = 2                      // how often a request waits for the processor
)

// simulatedNode is a node with one processor that serves its run queue in order.
type simulatedNode struct {
	*Controller

	cost      time.Duration // of a request
	processor chan struct{}
	work      atomic.Int64 // processor time used
	requests  sync.WaitGroup

	mu        sync.Mutex // guards the following fields
	latencies map[netip.Addr][]time.Duration
	shed      map[netip.Addr]int
	shedLate  int // requests that were rejected after waiting
}

func newSimulatedNode(t *testing.T) *simulatedNode {
	t.Helper()
	n := &simulatedNode{cost: cost, processor: make(chan struct{}, 1)}
	n.reset()
	n.Controller = New(Config{
		MinLimit:        8,
		SchedulingDelay: func() time.Duration { return n.compute(0) },
		ProcessorTime:   func() time.Duration { return time.Duration(n.work.Load()) },
	})
	t.Cleanup(func() {
		n.requests.Wait()
		n.Close()
	})
	return n
}

// compute uses the processor for d, and returns how long it had to wait for the processor.
func (n *simulatedNode) compute(d time.Duration) time.Duration {
	began := time.Now()
	n.processor <- struct{}{}
	defer func() { <-n.processor }()
	waited := time.Since(began)
	time.Sleep(d)
	n.work.Add(int64(d))
	return waited
}

// request runs a request that first waits for idle without using the processor.
func (n *simulatedNode) request(from netip.Addr, idle time.Duration) {
	began := time.Now()
	slot, err := n.Clients.Acquire(context.Background(), from)
	if err == nil {
		time.Sleep(idle)
		for range passes {
			n.compute(n.cost / passes)
		}
		slot.Release()
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if err == nil {
		n.latencies[from] = append(n.latencies[from], time.Since(began)-idle)
		return
	}
	n.shed[from]++
	if time.Since(began) > 0 {
		n.shedLate++
	}
}

// offer starts requests at a fixed rate, regardless of responses.
func (n *simulatedNode) offer(from netip.Addr, rate int, duration, idle time.Duration) {
	for end := time.Now().Add(duration); time.Now().Before(end); time.Sleep(time.Second / time.Duration(rate)) {
		n.requests.Go(func() { n.request(from, idle) })
	}
}

func (n *simulatedNode) reset() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.latencies, n.shed, n.shedLate = make(map[netip.Addr][]time.Duration), make(map[netip.Addr]int), 0
}

// result returns the numbers of served and shed requests of a client, and its highest latency.
func (n *simulatedNode) result(from netip.Addr) (served, shed int, slowest time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(n.latencies[from]), n.shed[from], slices.Max(append(n.latencies[from], 0))
}

var (
	heavy = netip.MustParseAddr("192.0.2.1")
	light = netip.MustParseAddr("192.0.2.2")
)

func TestOverloadIsShed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.offer(heavy, 3*capacity, 2*time.Second, 0)
		if _, _, slowest := n.result(heavy); slowest > time.Second {
			t.Errorf("at the onset of overload a request took %v, want at most 1 s", slowest)
		}
		n.reset()
		var heartbeat time.Duration
		const seconds = 4
		for range seconds * 10 {
			n.requests.Go(func() {
				waited := n.compute(0)
				n.mu.Lock()
				defer n.mu.Unlock()
				heartbeat = max(heartbeat, waited)
			})
			n.offer(heavy, 3*capacity, time.Second/10, 0)
		}
		served, shed, slowest := n.result(heavy)
		if served < seconds*capacity*95/100 || slowest > overloadedMaxDelay {
			t.Errorf("served %d requests in %d s, the slowest in %v; want the capacity, within %v", served, seconds, slowest, overloadedMaxDelay)
		}
		n.mu.Lock()
		if n.shedLate > shed/100 || heartbeat > 3*targetSchedulingDelay {
			t.Errorf("%d of %d rejections came late, and other work waited %v; want 1%% and %v at most",
				n.shedLate, shed, heartbeat, 3*targetSchedulingDelay)
		}
		n.mu.Unlock()

		n.offer(heavy, capacity/2, 2*time.Second, 0)
		n.reset()
		n.offer(heavy, capacity/2, time.Second, 0)
		if _, shed, slowest := n.result(heavy); shed > 0 || slowest > 2*cost {
			t.Errorf("2 s after the overload, %d requests were shed and one took %v", shed, slowest)
		}
	})
}

// With the lowest limit for cheap requests, costly ones would delay heartbeats by a whole timeout.
func TestCostlyRequestsLowerTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.cost, n.cfg.MinLimit = 20*time.Millisecond, slotsPerProcessor
		rate := int(time.Second / n.cost)
		n.offer(heavy, 3*rate, 4*time.Second, 0)
		n.reset()
		const seconds = 4
		n.offer(heavy, 3*rate, seconds*time.Second, 0)
		if heartbeat := n.compute(0); heartbeat > 250*time.Millisecond {
			t.Errorf("other work waited %v, want at most 250 ms", heartbeat)
		}
		if served, _, slowest := n.result(heavy); served < seconds*rate*95/100 || slowest > time.Second {
			t.Errorf("served %d requests in %d s, the slowest in %v; want the capacity, within 1 s", served, seconds, slowest)
		}
	})
}

func TestMildOverloadIsShed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.offer(heavy, capacity*5/4, 10*time.Second, 0)
		if _, _, slowest := n.result(heavy); slowest > MaxDelay+TargetDelay/4 {
			t.Errorf("a request took %v, want about %v at most", slowest, MaxDelay)
		}
		n.reset()
		n.offer(heavy, capacity*5/4, 2*time.Second, 0)
		if served, _, slowest := n.result(heavy); served < 2*capacity*95/100 || slowest > overloadedMaxDelay {
			t.Errorf("served %d requests in 2 s, the slowest in %v; want the capacity, within %v", served, slowest, overloadedMaxDelay)
		}
	})
}

func TestOverloadSparesLightClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.requests.Go(func() { n.offer(heavy, 3*capacity, 3*time.Second, 0) })
		n.offer(light, capacity/10, 3*time.Second, 0)
		if _, shed, slowest := n.result(light); shed > 0 || slowest > serviceTime {
			t.Errorf("the light client had %d requests shed, and one took %v", shed, slowest)
		}
	})
}

func TestRejectionsArePaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.requests.Go(func() { n.offer(heavy, 2*capacity, 10*time.Second, 0) })
		time.Sleep(3 * time.Second)
		const allowed = int64(time.Second / workPerRejection) // per second, on one busy processor
		for range allowed * 9 / 10 {
			began := time.Now()
			if n.Clients.PaceRejection(t.Context()); time.Since(began) > 0 {
				t.Fatal("a short burst of rejections is delayed")
			}
		}
		// These clients send again as soon as they are rejected.
		const seconds = 5
		ctx, cancel := context.WithTimeout(t.Context(), seconds*time.Second)
		defer cancel()
		var rejections atomic.Int64
		var wg sync.WaitGroup
		for range 100 {
			wg.Go(func() {
				for n.Clients.PaceRejection(ctx); ctx.Err() == nil && rejections.Add(1) < 100*capacity; {
					n.Clients.PaceRejection(ctx)
				}
			})
		}
		wg.Wait()
		if rate := rejections.Load() / seconds; rate < allowed*9/10 || rate > allowed*11/10 {
			t.Errorf("%d rejections per second, want about %d", rate, allowed)
		}

		began := time.Now()
		for range 10 * capacity {
			wg.Go(func() { n.Clients.PaceRejection(t.Context()) })
		}
		if wg.Wait(); time.Since(began) != MaxRejectionDelay {
			t.Errorf("the last of many rejections waited %v, want %v", time.Since(began), MaxRejectionDelay)
		}
	})
}

// Clients that wait for each response cannot overload a node, as long as the wait is tolerable.
func TestManyConnectionsAreNotShed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		for range int(time.Second / cost) {
			n.requests.Go(func() {
				for range 10 {
					n.request(heavy, 0)
				}
			})
		}
		n.requests.Wait()
		if _, shed, _ := n.result(heavy); shed > 0 {
			t.Errorf("%d requests were shed", shed)
		}
	})
}

// A burst that takes seconds to drain is shed, unless its requests are patient.
func TestPatientBurstIsAbsorbed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		burst := func(size int, acquire func(context.Context, netip.Addr) (Slot, error)) int64 {
			var shed atomic.Int64
			for range size {
				n.requests.Go(func() {
					slot, err := acquire(t.Context(), heavy)
					if err != nil {
						shed.Add(1)
						return
					}
					n.compute(cost)
					slot.Release()
				})
			}
			n.requests.Wait()
			return shed.Load()
		}
		if shed := burst(2*capacity, n.Clients.AcquirePatiently); shed > 0 {
			t.Errorf("%d patient requests were shed", shed)
		}
		if burst(2*capacity, n.Clients.Acquire) == 0 {
			t.Error("no other request was shed")
		}
		began := time.Now()
		if shed := burst(10*capacity, n.Clients.AcquirePatiently); shed == 0 || time.Since(began) > MaxRejectionDelay+MaxDelay {
			t.Errorf("%d requests of a huge burst were shed within %v", shed, time.Since(began))
		}
	})
}

func TestLongPollsAreNotShed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.offer(heavy, capacity/2, 5*time.Second, 3*time.Second)
		n.requests.Wait()
		if _, shed, slowest := n.result(heavy); shed > 0 || slowest > 5*sampleInterval {
			t.Errorf("%d requests were shed, and one was delayed by %v", shed, slowest)
		}
	})
}

// On a busy node, one client's slow requests do not take the slots that another client needs.
func TestSlowRequestsSpareOtherClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.cfg.SchedulingDelay = func() time.Duration { return 2 * targetSchedulingDelay }
		n.requests.Go(func() { n.offer(heavy, 50, 6*time.Second, 3*time.Second) })
		time.Sleep(time.Second)
		for range 20 {
			n.offer(light, capacity/4, time.Second/10, 0)
			for range 10 { // more than its share
				n.requests.Go(func() { n.request(light, 0) })
			}
			time.Sleep(time.Second / 10)
		}
		if _, shed, slowest := n.result(light); shed > 0 || slowest > 40*cost {
			t.Errorf("the light client had %d requests shed, and one took %v", shed, slowest)
		}
	})
}

// The shares of many addresses do not add up to more than the limit.
func TestSharesAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, slots := congested(t)
		var wg sync.WaitGroup
		defer wg.Wait()
		var admitted atomic.Int64
		for i := range byte(100) {
			wg.Go(func() {
				if _, err := c.Clients.Acquire(t.Context(), netip.AddrFrom4([4]byte{10, 0, 0, i})); err == nil {
					admitted.Add(1)
				}
			})
		}
		synctest.Wait()
		if got, want := admitted.Load(), int64(len(slots)-1); got != want {
			t.Errorf("%d new addresses got a slot beyond the limit of %d, want %d", got, len(slots), want)
		}
	})
}

// congested returns a controller whose processors are always busy, with all client slots in use.
func congested(t *testing.T) (*Controller, []Slot) {
	t.Helper()
	c := New(Config{MinLimit: 1, SchedulingDelay: func() time.Duration { return time.Second }})
	t.Cleanup(c.Close)
	slots := make([]Slot, initialLimitFactor)
	for i := range slots {
		slots[i], _ = c.Clients.Acquire(t.Context(), heavy)
	}
	return c, slots
}

func TestSlotsExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, slots := congested(t)
		began := time.Now()
		var waiters sync.WaitGroup
		for range len(slots) + 1 { // more than the expiry of all slots could admit
			waiters.Go(func() {
				if _, err := c.Clients.Acquire(t.Context(), heavy); !errors.Is(err, actor.ErrOverloaded) || time.Since(began) != overloadedMaxDelay {
					t.Errorf("Acquire = %v after %v, want ErrOverloaded after %v", err, time.Since(began), overloadedMaxDelay)
				}
			})
		}
		waiters.Wait()
		if _, err := c.Forwarded.Acquire(t.Context(), light); err != nil {
			t.Errorf("Acquire on the other queue = %v", err)
		}
		time.Sleep(2 * generationTime)
		if _, err := c.Clients.Acquire(t.Context(), light); err != nil {
			t.Errorf("Acquire beside requests that never end = %v", err)
		}
		for _, slot := range slots {
			slot.Release()
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		if used := c.Clients.usedLocked(); used != 1 {
			t.Errorf("%d slots are in use after expired ones were released, want 1", used)
		}
	})
}

func TestCanceledWaitersHoldNoSlots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, slots := congested(t)
		ctx, cancel := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		var left atomic.Int64
		for range 100 {
			wg.Go(func() {
				if slot, err := c.Clients.Acquire(ctx, heavy); err == nil {
					slot.Release()
				} else if errors.Is(err, actor.ErrCallerLeft) {
					left.Add(1)
				}
			})
		}
		synctest.Wait()
		cancel()
		for _, slot := range slots { // races with the waiters' departure
			slot.Release()
		}
		wg.Wait()
		c.mu.Lock()
		defer c.mu.Unlock()
		if q := c.Clients; left.Load() == 0 || q.usedLocked() != 0 || len(q.holders) != 0 || q.waiting != 0 || len(q.clients) != 0 {
			t.Errorf("%d callers left, and %d slots, %d waiters and %d clients remain", left.Load(), q.usedLocked(), q.waiting, len(q.clients))
		}
	})
}

// A burst of slow requests takes every slot while other work keeps the processor busy, so the limit
// cannot rise. A few further requests from the same address must wait for the slots to expire.
func TestSlowBurstDoesNotShedShortQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := New(Config{MinLimit: 8, SchedulingDelay: func() time.Duration { return 2 * targetSchedulingDelay }})
		defer c.Close()
		for range 16 {
			if _, err := c.Clients.Acquire(t.Context(), heavy); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(200 * time.Millisecond)
		if _, err := c.Clients.Acquire(t.Context(), heavy); err != nil {
			t.Errorf("the only waiting request got %v", err)
		}
	})
}
