package membudget

import (
	"sync"
	"sync/atomic"
)

// pressurePercent is the usage above which backpressure applies.
const tightPercent = 80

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
	kinds
)

// String returns the metric label value.
func (k Kind) String() string {
	return [kinds]string{"heads", "bodies", "messages", "frames", "answers", "links", "objects", "databases", "heaps"}[k]
}

// Kinds returns all kinds.
func Kinds() []Kind {
	all := make([]Kind, kinds)
	for i := range all {
		all[i] = Kind(i)
	}
	return all
}

// Budget tracks the memory use of one node. It is safe for concurrent use.
type Budget struct {
	limit int64

	held  [kinds]atomic.Int64
	total atomic.Int64 // sum of held
	ended atomic.Int64
	dying atomic.Int64 // bytes that evicted accounts have yet to release

	waiting atomic.Int32 // callers of Wait

	running sync.WaitGroup // eviction callbacks

	mu     sync.Mutex            // guards the following fields; taken before Account.mu
	listed map[*Account]struct{} // accounts that can be evicted
	eased  chan struct{}         // closed when the pressure ends; nil without waiters
}

// New returns an empty budget of limit bytes. limit must be positive.
func New(limit int64) *Budget {
	return &Budget{limit: limit, listed: make(map[*Account]struct{})}
}

// Close waits for eviction callbacks to return. No memory may be charged afterwards.
func (l *Budget) Close() { l.running.Wait() }

// Limit returns the size of the budget in bytes.
func (l *Budget) Limit() int64 { return l.limit }

// Total returns the bytes in use. It may briefly exceed the limit.
func (l *Budget) Total() int64 { return l.total.Load() }

// Unevictable returns the bytes held by objects and by accounts that are already evicted.
func (l *Budget) Unevictable() int64 { return l.held[Objects].Load() + l.dying.Load() }

// objectQuarters is the share of the limit that objects may use.
const objectsPart = 3

// ObjectsFull reports whether unevictable memory has reached three quarters of the limit. Client
// memory does not count, because eviction can reclaim it.
func (l *Budget) ObjectsFull() bool { return l.Unevictable() >= l.limit/4*objectsPart }

// Limits for frames on their way from an object to clients. They scale with the budget, so a burst
// is limited by memory and not by a frame count. Each is at least twice the one before it: a slow
// client is closed before its gateway falls behind, and a whole outbox fits into a link's queue.

// UnconfirmedLimit returns the bytes of one object's retained frames that a client with a session
// may leave unconfirmed.
func (l *Budget) UnconfirmedLimit() int { return max(2<<20, int(l.limit/32)) }

// OutboxLimit returns the bytes of frames that one object may retain. It drops to its minimum while
// objects hold more than half of the budget.
func (l *Budget) OutboxLimit() int {
	const minimum = 8 << 20
	if l.held[Objects].Load() > l.limit/2 {
		return minimum
	}
	return max(minimum, int(l.limit/16))
}

// LinkQueueLimit returns the bytes of frames that may be queued for one peer.
func (l *Budget) LinkQueueLimit() int { return max(16<<20, int(l.limit/8)) }

// Held returns the bytes in use for kind k.
func (l *Budget) Held(k Kind) int64 { return l.held[k].Load() }

// Evictions returns the number of accounts evicted so far.
func (l *Budget) Evictions() int64 { return l.ended.Load() }

// Add charges n bytes that belong to no [Account] and so cannot be evicted. n may be negative.
func (l *Budget) Add(k Kind, n int64) {
	if n == 0 {
		return
	}
	l.held[k].Add(n)
	total := l.total.Add(n)
	switch {
	case n < 0:
		l.ease(total)
	case total-l.dying.Load() > l.limit:
		l.relieve()
	}
}

func (l *Budget) tight(total int64) bool { return total > l.limit*tightPercent/100 }

// whenRelieved returns a channel that is closed when the pressure ends.
func (l *Budget) whenEased() <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.eased == nil {
		l.eased = make(chan struct{})
	}
	return l.eased
}

// wakeWaiters unblocks Account.Wait if the pressure has ended.
func (l *Budget) ease(total int64) {
	if l.waiting.Load() == 0 || l.tight(total) {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.eased != nil {
		close(l.eased)
		l.eased = nil
	}
}
