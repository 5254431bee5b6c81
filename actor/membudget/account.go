package membudget

import (
	"context"
	"net/netip"
	"sync"
	"time"
)

const (
	// smallBytes is what a holder may have without ever waiting or giving way. A
	// connection's fixed costs are of that order, so it is no use to take it back.
	smallBytes = 16 << 10
	// patience bounds one wait. A node that stays tight goes on more slowly; it
	// does not stand still until those go who hold most.
	patience = time.Second
)

// Account is what one holder has: a socket, a request. It may have to give way.
// Its methods may be called by several goroutines, Close after all others.
type Account struct {
	// Fixed after Open.
	ledger *Budget
	kind   Kind
	from   netip.Addr
	end    func()

	mu     sync.Mutex    // guards the following fields
	weight int64         // bytes for which the holder answers
	shared int64         // those of them that others have too: its end alone does not free them
	booked int64         // those of them that Add has counted
	listed bool          // in ledger.listed
	over   bool          // has to give way
	wake   chan struct{} // not nil: Wait is under way; closed when the holder has to give way
}

// part is a change of what an account holds.
type part struct{ weight, shared, booked int64 }

// Open returns an empty account. from is the client's address, or the zero value
// if there is none: holders without one count as one. end is called at most once,
// on a goroutine of its own, when the holder has to give way. It must not block,
// and its holder returns the memory soon after.
func (l *Budget) Open(k Kind, from netip.Addr, end func()) *Account {
	return &Account{ledger: l, kind: k, from: from, end: end}
}

// Add counts n bytes more, or fewer, that the holder has.
func (a *Account) Add(n int64) {
	// What an ended holder gives back leaves the total before it leaves dying: the
	// other way round it would count as held for a moment, and end somebody else.
	if n < 0 {
		a.ledger.Add(a.kind, n)
	}
	a.weigh(part{weight: n, booked: n})
	if n > 0 {
		a.ledger.Add(a.kind, n)
	}
}

// AddOther is Add for what is of another kind than the rest. Close does not give it
// back: the holder does.
func (a *Account) AddOther(k Kind, n int64) {
	if n < 0 {
		a.ledger.Add(k, n)
	}
	a.weigh(part{weight: n})
	if n > 0 {
		a.ledger.Add(k, n)
	}
}

// Share weighs n bytes more, or fewer, that the holder has together with others,
// and that somebody counts with [Ledger.Add], once.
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

// wantsListLocked reports whether the ledger should know the account. One that is
// listed stays so until it is empty: messages come and go.
func (a *Account) wantsListLocked() bool {
	return !a.over && (a.weight > smallBytes || a.listed && a.weight > 0)
}

// relist looks again under both locks, since others may have come in between.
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

// Held returns the bytes for which the holder answers.
func (a *Account) Held() int64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.weight
}

// Wait is called before the holder reads on. It returns at once as long as the
// holder has little or the node has room. Otherwise it returns when there is room
// again, after a second, or when ctx ends or the holder has to give way. Only one
// goroutine of a holder waits at a time.
func (a *Account) Wait(ctx context.Context) {
	l := a.ledger
	if !l.tight(l.total.Load()) || a.Held() <= smallBytes {
		return
	}
	l.waiting.Add(1)
	defer l.waiting.Add(-1)
	eased, over := l.whenEased(), a.whenOver()
	if !l.tight(l.total.Load()) {
		return // it was eased before anybody could see the wait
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

// whenOver returns a channel that is closed once the holder has to give way.
func (a *Account) whenOver() <-chan struct{} {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.wake = make(chan struct{})
	if a.over {
		close(a.wake)
	}
	return a.wake
}

// endLocked notes that the holder has to give way.
func (a *Account) endLocked() {
	a.listed, a.over = false, true
	a.ledger.dying.Add(a.weight - a.shared)
	if a.wake != nil {
		close(a.wake)
	}
}

// Close gives back whatever the account still counts.
func (a *Account) Close() {
	a.mu.Lock()
	rest := part{-a.weight, -a.shared, -a.booked}
	a.mu.Unlock()
	a.ledger.Add(a.kind, rest.booked) // first, as in Add
	a.weigh(rest)
}
