package membudget

import (
	"sync"
	"sync/atomic"
)

// tightPercent is the part of the limit from which on large holders wait.
const (
	tightPercent = 80
	percent      = 100
)

// DefaultLimit is the limit of a ledger that a part makes for itself if it gets none,
// because it was given none.
const DefaultLimit = 1 << 30

// Kind is what a part of the memory is held for.
type Kind uint8

// The kinds. Each names what is counted, and until when.
const (
	Headers   Kind = iota // connections, and the heads of their requests until the answer is complete
	Bodies                // bodies of requests, from their arrival to the end of the event
	Messages              // messages of sockets, from their first byte until they are acknowledged
	Frames                // frames that wait for their clients; one that many wait for counts once
	Responses             // answers that wait for their clients
	Links                 // what waits for other nodes, or came from them and waits for an object
	Objects               // calls, batches and frames of objects, until they have left or are committed
	Databases             // connections to the SQL databases of objects, with their page caches
	Heaps                 // of interpreters, which are outside of Go's
	kinds
)

// String returns the kind's name in metrics.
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

// Budget is the memory account of one node. Its methods may be called at any
// time and by any goroutine.
type Budget struct {
	// Fixed after New.
	limit int64

	held  [kinds]atomic.Int64
	total atomic.Int64 // of held
	ended atomic.Int64 // holders that had to give way
	dying atomic.Int64 // bytes of those, as long as they have not given them back

	waiting atomic.Int32 // callers of Wait

	running sync.WaitGroup // calls of Account.end

	mu     sync.Mutex            // guards the following fields; taken before Account.mu
	listed map[*Account]struct{} // those that may have to give way
	eased  chan struct{}         // closed when the ledger is not tight any more; nil: nobody waits
}

// New returns an empty ledger. limit is in bytes and positive.
func New(limit int64) *Budget {
	return &Budget{limit: limit, listed: make(map[*Account]struct{})}
}

// Close waits until all who had to give way have been told. No bytes are added after it.
func (l *Budget) Close() { l.running.Wait() }

// Limit returns the bytes that may be held.
func (l *Budget) Limit() int64 { return l.limit }

// Total returns the bytes that are held. It may be over the limit for a moment.
func (l *Budget) Total() int64 { return l.total.Load() }

// Unevictable returns the bytes that no holder's end would free: those of objects, and
// those of holders that had to give way and have not given back yet.
func (l *Budget) Unevictable() int64 { return l.held[Objects].Load() + l.dying.Load() }

// objectsPart is the part of the limit, in quarters, that objects may hold.
const objectsPart = 3

// ObjectsFull reports whether objects themselves hold so much that no client's end would
// make room. What clients hold refuses nobody: the ledger ends those who hold most.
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

// Held returns the bytes that are held for one purpose.
func (l *Budget) Held(k Kind) int64 { return l.held[k].Load() }

// Evictions returns how many holders have had to give way since the start.
func (l *Budget) Evictions() int64 { return l.ended.Load() }

// Add counts n bytes more, or fewer, that belong to no [Account]. Nobody can be
// ended for them.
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

// tight reports whether large holders should wait.
func (l *Budget) tight(total int64) bool { return total > l.limit*tightPercent/percent }

// whenEased returns a channel that is closed once the ledger is not tight any more.
func (l *Budget) whenEased() <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.eased == nil {
		l.eased = make(chan struct{})
	}
	return l.eased
}

// ease wakes those who wait, if there is room again.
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
