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
	// Sockets are numerous enough to fill the budget with smallBytes each. Once their buffers take
	// 1/socketShare of it, only those up to tinyBytes stay exempt from eviction.
	tinyBytes   = 2 << 10
	socketShare = 8
	// maxWait limits one Wait, so that sustained memory pressure slows a node but does not stall
	// it.
	maxWait = time.Second
)

// Account tracks the memory of one evictable consumer, such as a socket or a request. It is safe
// for concurrent use, except that Close must be the last call.
type Account struct {
	// Immutable.
	budget  *Budget
	kind    Kind
	from    netip.Addr
	onEvict func()

	mu        sync.Mutex // guards the following fields
	weight    int64      // total bytes attributed to the account
	shared    int64      // part of weight added by Share; eviction does not free it
	charged   int64      // part of weight added by Add
	candidate bool       // in Budget.candidates
	evicted   bool
	wake      chan struct{} // closed on eviction to interrupt Wait; may be nil
}

type usageDelta struct{ weight, shared, charged int64 }

// Open returns an empty account for the client with the given address. All accounts with the zero
// address count as one client. If the account is evicted, onEvict is called once, on a new
// goroutine. onEvict must not block, and must cause the memory to be released soon.
func (b *Budget) Open(k Kind, from netip.Addr, onEvict func()) *Account {
	return &Account{budget: b, kind: k, from: from, onEvict: onEvict}
}

// Add charges n bytes to the account. A negative n releases memory.
func (a *Account) Add(n int64) {
	// Decrease Budget.total before Budget.evicting. In the opposite order, an evicted account's
	// memory would briefly count as live and could evict another account.
	if n < 0 {
		a.budget.Add(a.kind, n)
	}
	a.adjust(usageDelta{weight: n, charged: n})
	if n > 0 {
		a.budget.Add(a.kind, n)
	}
}

// AddOther is like Add but charges the bytes to kind k. The caller must release them; Close does not.
func (a *Account) AddOther(k Kind, n int64) {
	if n < 0 {
		a.budget.Add(k, n)
	}
	a.adjust(usageDelta{weight: n})
	if n > 0 {
		a.budget.Add(k, n)
	}
}

// Share attributes n bytes of shared memory to the account. This affects the choice of accounts to
// evict, but not the budget's total. The memory itself must be charged once with [Budget.Add].
func (a *Account) Share(n int64) { a.adjust(usageDelta{weight: n, shared: n}) }

func (a *Account) adjust(p usageDelta) {
	a.mu.Lock()
	a.weight += p.weight
	a.shared += p.shared
	a.charged += p.charged
	if a.evicted {
		a.budget.addEvicting(a.kind, p.weight-p.shared)
	}
	relist := a.evictableLocked() != a.candidate
	a.mu.Unlock()
	if relist {
		a.updateCandidates()
	}
}

// evictableLocked reports whether the account should be an eviction candidate. An account remains a
// candidate until it is empty, which avoids updating the set for every message. An account
// of Headers is never exempt, because ordinary headers are not charged in the first place.
func (a *Account) evictableLocked() bool {
	switch b := a.budget; {
	case a.evicted:
		return false
	case a.candidate || a.kind == Headers:
		return a.weight > 0
	case a.kind == Messages && a.weight > tinyBytes && b.Held(Messages)+b.Held(Frames) > b.limit/socketShare:
		return true
	}
	return a.weight > smallBytes
}

// updateCandidates adds the account to the eviction candidates or removes it. It decides while
// holding both locks, because the account may have changed since the caller checked.
func (a *Account) updateCandidates() {
	a.budget.mu.Lock()
	defer a.budget.mu.Unlock()
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.candidate = a.evictableLocked(); a.candidate {
		a.budget.candidates[a] = struct{}{}
	} else {
		delete(a.budget.candidates, a)
	}
}

// Evicted reports whether the account has been evicted.
func (a *Account) Evicted() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.evicted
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
	b := a.budget
	if !b.underPressure(b.total.Load()) || a.Held() <= smallBytes {
		return
	}
	b.waiting.Add(1)
	defer b.waiting.Add(-1)
	relieved, evicted := b.whenRelieved(), a.whenEvicted()
	if !b.underPressure(b.total.Load()) {
		return // the pressure ended before this waiter was registered
	}
	timer := time.NewTimer(maxWait)
	defer timer.Stop()
	select {
	case <-relieved:
	case <-evicted:
	case <-timer.C:
	case <-ctx.Done():
	}
}

func (a *Account) whenEvicted() <-chan struct{} {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.wake = make(chan struct{})
	if a.evicted {
		close(a.wake)
	}
	return a.wake
}

func (a *Account) markEvictedLocked() {
	a.candidate, a.evicted = false, true
	a.budget.addEvicting(a.kind, a.weight-a.shared)
	if a.wake != nil {
		close(a.wake)
	}
}

// Close releases the bytes charged with Add and empties the account.
func (a *Account) Close() {
	a.mu.Lock()
	rest := usageDelta{-a.weight, -a.shared, -a.charged}
	a.mu.Unlock()
	a.budget.Add(a.kind, rest.charged) // must precede adjust; see Add
	a.adjust(rest)
}
