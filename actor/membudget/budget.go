package membudget

import (
	"cmp"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
)

// pressurePercent is the usage above which backpressure applies.
const pressurePercent = 80

// DefaultLimit is the limit, in bytes, for components that are not given a Budget.
const DefaultLimit = 1 << 30

// Kind is a category of memory use.
type Kind uint8

// Categories of memory use.
const (
	Headers   Kind = iota // connections and request headers, until the response is complete
	Bodies                // request bodies, until the event ends
	Messages              // incoming socket messages, until acknowledged
	Frames                // frames queued for clients; a shared frame counts once
	Responses             // responses queued for clients
	Links                 // data queued to or from peers
	Objects               // objects' calls, batches and frames, until sent or committed
	Databases             // SQL connections and their page caches
	Heaps                 // interpreter heaps, which are outside the Go heap
	numKinds
)

// String returns the metric label value.
func (k Kind) String() string {
	return [numKinds]string{"headers", "bodies", "messages", "frames", "responses", "links", "objects", "databases", "heaps"}[k]
}

// Kinds returns all kinds.
func Kinds() []Kind {
	all := make([]Kind, numKinds)
	for i := range all {
		all[i] = Kind(i)
	}
	return all
}

// Budget tracks the memory use of one node. It is safe for concurrent use.
type Budget struct {
	limit int64

	held      [numKinds]atomic.Int64
	total     atomic.Int64 // sum of held
	evictions atomic.Int64
	evicting  atomic.Int64 // bytes that evicted accounts have yet to release
	// evictingHeaders is the part of evicting that accounts of kind Headers hold.
	evictingHeaders atomic.Int64

	waiting atomic.Int32 // callers of Wait

	running sync.WaitGroup // eviction callbacks

	mu         sync.Mutex            // guards the following fields; taken before Account.mu
	candidates map[*Account]struct{} // accounts that can be evicted
	relieved   chan struct{}         // closed when the pressure ends; nil without waiters
}

// New returns an empty budget of limit bytes. limit must be positive.
func New(limit int64) *Budget {
	return &Budget{limit: limit, candidates: make(map[*Account]struct{})}
}

// Close waits for eviction callbacks to return. No memory may be charged afterwards.
func (b *Budget) Close() { b.running.Wait() }

// Limit returns the size of the budget in bytes.
func (b *Budget) Limit() int64 { return b.limit }

// Total returns the bytes in use. It may briefly exceed the limit.
func (b *Budget) Total() int64 { return b.total.Load() }

// Unevictable returns the bytes held by objects and by accounts that are already evicted. It omits
// evicted headers: they are charged before they are allocated, and most never are.
func (b *Budget) Unevictable() int64 {
	return b.held[Objects].Load() + b.evicting.Load() - b.evictingHeaders.Load()
}

// addEvicting adds n bytes of an account of kind k. The order of the two updates keeps Unevictable
// from briefly counting headers.
func (b *Budget) addEvicting(k Kind, n int64) {
	if k == Headers && n > 0 {
		b.evictingHeaders.Add(n)
	}
	b.evicting.Add(n)
	if k == Headers && n < 0 {
		b.evictingHeaders.Add(n)
	}
}

// objectQuarters is how many quarters of the limit objects may use.
const objectQuarters = 3

// ObjectsFull reports whether unevictable memory has reached three quarters of the limit. Client
// memory does not count, because eviction can reclaim it.
func (b *Budget) ObjectsFull() bool { return b.Unevictable() >= b.limit/4*objectQuarters }

// The next three methods return the limits for frames on their way from an object to clients. The
// limits scale with the budget, and each is at least twice the previous one. As a result, a slow client
// is disconnected before it can fill the outbox, and a whole outbox fits into a link's queue.

// UnconfirmedLimit returns how many bytes of an object's retained frames may await confirmation
// from the client of a resumable socket.
func (b *Budget) UnconfirmedLimit() int { return max(2<<20, int(b.limit/32)) }

// OutboxLimit returns how many bytes of frames one object may retain. The limit drops to 8 MiB
// while objects hold more than half of the budget.
func (b *Budget) OutboxLimit() int {
	const minimum = 8 << 20
	if b.held[Objects].Load() > b.limit/2 {
		return minimum
	}
	return max(minimum, int(b.limit/16))
}

// LinkQueueLimit returns the bytes of frames that may be queued for one peer.
func (b *Budget) LinkQueueLimit() int { return max(16<<20, int(b.limit/8)) }

// Held returns the bytes in use for kind k.
func (b *Budget) Held(k Kind) int64 { return b.held[k].Load() }

// Evictions returns the number of accounts evicted so far.
func (b *Budget) Evictions() int64 { return b.evictions.Load() }

// Add charges n bytes that belong to no [Account] and so cannot be evicted. n may be negative.
func (b *Budget) Add(k Kind, n int64) {
	if n == 0 {
		return
	}
	b.held[k].Add(n)
	total := b.total.Add(n)
	switch {
	case n < 0:
		b.wakeWaiters(total)
	case total-b.evicting.Load() > b.limit:
		b.evict()
	}
}

func (b *Budget) underPressure(total int64) bool { return total > b.limit*pressurePercent/100 }

func (b *Budget) whenRelieved() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.relieved == nil {
		b.relieved = make(chan struct{})
	}
	return b.relieved
}

func (b *Budget) wakeWaiters(total int64) {
	if b.waiting.Load() == 0 || b.underPressure(total) {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.relieved != nil {
		close(b.relieved)
		b.relieved = nil
	}
}

// evictionTargetPercent is below 100 so that the next allocation does not trigger another eviction.
const evictionTargetPercent = 90

// evict evicts accounts until usage reaches the target. Memory of accounts that are already evicted
// counts as free.
func (b *Budget) evict() {
	b.mu.Lock()
	defer b.mu.Unlock()
	remaining := b.total.Load() - b.evicting.Load()
	if remaining <= b.limit {
		return // another goroutine has made room
	}
	for _, a := range b.selectVictimsLocked(remaining - b.limit*evictionTargetPercent/100) {
		delete(b.candidates, a)
		a.mu.Lock()
		a.markEvictedLocked()
		a.mu.Unlock()
		b.evictions.Add(1)
		b.running.Go(a.onEvict)
	}
}

type accountUsage struct {
	account *Account
	weight  int64
}

type clientUsage struct {
	weight   int64
	accounts []accountUsage // sorted by increasing weight
}

// selectVictimsLocked picks accounts until they add up to excess bytes or none is left. Each step
// takes the largest account of the currently largest client, so heavy clients shrink evenly.
func (b *Budget) selectVictimsLocked(excess int64) (victims []*Account) {
	clients := make(map[netip.Addr]*clientUsage)
	for a := range b.candidates {
		c := clients[a.from]
		if c == nil {
			c = &clientUsage{}
			clients[a.from] = c
		}
		h := accountUsage{a, a.Held()}
		c.weight += h.weight
		c.accounts = append(c.accounts, h)
	}
	for _, c := range clients {
		slices.SortFunc(c.accounts, func(a, b accountUsage) int { return cmp.Compare(a.weight, b.weight) })
	}
	for excess > 0 && len(clients) > 0 {
		from := largestClient(clients)
		c := clients[from]
		last := c.accounts[len(c.accounts)-1]
		if c.accounts = c.accounts[:len(c.accounts)-1]; len(c.accounts) == 0 {
			delete(clients, from)
		}
		c.weight -= last.weight
		excess -= last.weight
		victims = append(victims, last.account)
	}
	return victims
}

func largestClient(clients map[netip.Addr]*clientUsage) (from netip.Addr) {
	most := int64(-1)
	for addr, c := range clients {
		if c.weight > most {
			from, most = addr, c.weight
		}
	}
	return from
}
