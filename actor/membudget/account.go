package membudget

import (
	"context"
	"net/netip"
	"sync"
	"time"
)

const (
	// smallBytes is the usage up to which an account is exempt from backpressure and eviction. It
	// is comparable to the fixed cost of a connection.
	smallBytes = 16 << 10
	// maxWait limits one Wait, so that sustained memory pressure slows a node but does not stall
	// it.
	patience = time.Second
)

// Account tracks the memory of one evictable consumer, such as a socket or a request. It is safe
// for concurrent use, except that Close must be the last call.
type Account struct {
	// Immutable.
	ledger *Budget
	kind   Kind
	from   netip.Addr
	end    func()

	mu     sync.Mutex // guards the following fields
	weight int64      // total bytes attributed to the account
	shared int64      // part of weight added by Share; eviction does not free it
	booked int64      // part of weight added by Add
	listed bool       // in Budget.candidates
	over   bool
	wake   chan struct{} // closed on eviction to interrupt Wait; may be nil
}

// usageDelta is a change to an account's counters.
type part struct{ weight, shared, booked int64 }

// Open returns an empty account for the client at from. All accounts with the zero address count as
// one client. If the account is evicted, onEvict is called once, on a new goroutine. It must not
// block, and must cause the memory to be released soon.
func (l *Budget) Open(k Kind, from netip.Addr, end func()) *Account {
	return &Account{ledger: l, kind: k, from: from, end: end}
}

// Add charges n bytes to the account. A negative n releases memory.
func (a *Account) Add(n int64) {
	// Decrease Budget.total before Budget.evicting. In the opposite order, an evicted account's
	// memory would briefly count as live and could evict another account.
	if n < 0 {
		a.ledger.Add(a.kind, n)
	}
	a.weigh(part{weight: n, booked: n})
	if n > 0 {
		a.ledger.Add(a.kind, n)
	}
}

// AddOther is like Add for a different kind. The caller must release these bytes; Close does not.
func (a *Account) AddOther(k Kind, n int64) {
	if n < 0 {
		a.ledger.Add(k, n)
	}
	a.weigh(part{weight: n})
	if n > 0 {
		a.ledger.Add(k, n)
	}
}

// Share attributes n bytes of shared memory to the account when choosing what to evict. The memory
// itself must be charged once with [Budget.Add].
func (a *Account) Share(n int64) { a.weigh(part{weight: n, shared: n}) }

func (a *Account) weigh(p part) {
	a.mu.Lock()
	a.weight += p.weight
	a.shared += p.shared
	a.booked += p.booked
	if a.over {
		a.ledger.dying.Add(p.weight - p.shared)
	}
	relist := a.wantsListLocked() != a.listed
	a.mu.Unlock()
	if relist {
		a.relist()
	}
}

// evictableLocked reports whether the account should be an eviction candidate. A candidate remains
// one until it is empty, which avoids updating the set for every message.
func (a *Account) wantsListLocked() bool {
	return !a.over && (a.weight > smallBytes || a.listed && a.weight > 0)
}

// updateCandidates rechecks under both locks, because the account may have changed meanwhile.
func (a *Account) relist() {
	a.ledger.mu.Lock()
	defer a.ledger.mu.Unlock()
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.listed = a.wantsListLocked(); a.listed {
		a.ledger.listed[a] = struct{}{}
	} else {
		delete(a.ledger.listed, a)
	}
}

// Held returns the bytes attributed to the account.
func (a *Account) Held() int64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.weight
}

// Wait applies backpressure; call it before reading more data. It blocks only if the account is
// large and the budget is under pressure. It then returns when the pressure ends, the account is
// evicted, ctx is done, or one second has passed. Only one goroutine may wait on an account at a
// time.
func (a *Account) Wait(ctx context.Context) {
	l := a.ledger
	if !l.tight(l.total.Load()) || a.Held() <= smallBytes {
		return
	}
	l.waiting.Add(1)
	defer l.waiting.Add(-1)
	eased, over := l.whenEased(), a.whenOver()
	if !l.tight(l.total.Load()) {
		return // the pressure ended before this waiter was registered
	}
	timer := time.NewTimer(patience)
	defer timer.Stop()
	select {
	case <-eased:
	case <-over:
	case <-timer.C:
	case <-ctx.Done():
	}
}

// whenEvicted returns a channel that is closed when the account is evicted.
func (a *Account) whenOver() <-chan struct{} {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.wake = make(chan struct{})
	if a.over {
		close(a.wake)
	}
	return a.wake
}

func (a *Account) endLocked() {
	a.listed, a.over = false, true
	a.ledger.dying.Add(a.weight - a.shared)
	if a.wake != nil {
		close(a.wake)
	}
}

// Close releases the bytes charged with Add and empties the account.
func (a *Account) Close() {
	a.mu.Lock()
	rest := part{-a.weight, -a.shared, -a.booked}
	a.mu.Unlock()
	a.ledger.Add(a.kind, rest.booked) // first, as in Add
	a.weigh(rest)
}
