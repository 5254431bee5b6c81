package engine

import (
	"runtime"
	"slices"
	"sync"
	"time"
)

const (
	// slice is how long a VM executes before another gets its place.
	slice = 5 * time.Millisecond
	// freshInRow is how many turns that begin go before one VM that has used up a slice.
	freshInRow = 8
	// overtaken is how long a turn that begins may find its place taken by others that came later.
	overtaken = time.Millisecond
	// overdue is after how long a VM that keeps its place is taken to be in a built-in that cannot be interrupted.
	overdue = 250 * time.Millisecond
	// sparesPerPlace bounds the places that are lent meanwhile: with many more the node's own work would wait.
	sparesPerPlace = 2
)

// Places bound how many VMs execute at once. To Go's scheduler a VM that computes is a goroutine like any other: sixteen of
// them stand in the way of heartbeats for a third of a second. With places there is always a processor that runs no JavaScript.
//
// As with a sync.Mutex, a place that is given back is free for whoever runs just then, and the first in the queue is only
// woken. Kept for the one who waits, it would be idle until that has a processor: a quarter of the time under load.
//
// While all holders are overdue a spare place is lent, so that one script cannot stop the others.
type Places struct {
	mu    sync.Mutex
	free  int
	fresh []*waiter // turns that begin
	spent []*waiter // VMs that have used up a slice
	row   int       // of fresh ones that went before a spent one

	spares  int  // that may still be lent
	lent    int  // to be paid back by VMs that were overdue
	era     int  // counts the loans: whoever has a place of an earlier one was overdue
	watched bool // the timer of watchLocked runs
	moved   bool // a place was given back since it began
}

type waiter struct {
	since time.Time
	era   int       // in which it was woken
	woken chan bool // true: with a place; false: there was one a moment ago
}

// NewPlaces returns n places for the VMs of a process; 0 is one less than there are processors for Go, and at least one.
func NewPlaces(n int) *Places {
	if n <= 0 {
		n = max(1, runtime.GOMAXPROCS(0)-1)
	}
	return &Places{free: n, spares: sparesPerPlace * n}
}

// take waits for a place, and returns what give needs.
func (p *Places) take(fresh bool) (era int) {
	queue := &p.spent
	if fresh {
		queue = &p.fresh
	}
	var w *waiter
	for {
		p.mu.Lock()
		if p.free > 0 && (fresh || len(p.fresh) == 0) {
			p.free--
			era = p.era
			p.mu.Unlock()
			return era
		}
		if w == nil {
			w = &waiter{since: time.Now(), woken: make(chan bool, 1)}
			*queue = append(*queue, w)
		} else { // it was the first
			*queue = slices.Insert(*queue, 0, w)
		}
		p.watchLocked()
		p.mu.Unlock()
		if <-w.woken {
			return w.era
		}
	}
}

// watchLocked looks after a while whether the queue has moved.
func (p *Places) watchLocked() {
	if p.watched {
		return
	}
	p.watched, p.moved = true, false
	time.AfterFunc(overdue, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.watched = false; len(p.fresh)+len(p.spent) == 0 {
			return
		}
		if !p.moved && p.free == 0 && p.spares > 0 {
			p.spares--
			p.lent++
			p.era++
			p.passLocked()
		}
		p.watchLocked()
	})
}

// give gives back a place that was taken in that era.
func (p *Places) give(era int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.moved = true
	if p.lent > 0 && era < p.era {
		p.lent--
		p.spares++
		return
	}
	p.passLocked()
}

// passLocked has a place go to whoever is next.
func (p *Places) passLocked() {
	queue := &p.fresh
	switch {
	case len(p.fresh) == 0 && len(p.spent) == 0:
		p.free++
		return
	case len(p.fresh) == 0 || len(p.spent) > 0 && p.row >= freshInRow:
		queue = &p.spent
		p.row = 0
	default:
		p.row++
	}
	next := (*queue)[0]
	*queue = slices.Delete(*queue, 0, 1)
	kept := queue == &p.spent || time.Since(next.since) > overtaken
	if !kept {
		p.free++
	}
	next.era = p.era
	next.woken <- kept
}

// begin starts the clock of a turn, when the VM has a place.
func (vm *VM) begin(fresh bool) {
	if vm.config.Places != nil {
		vm.turn.era = vm.config.Places.take(fresh)
	}
	vm.turn.begun = time.Now()
}

func (vm *VM) pause() {
	vm.turn.spent += time.Since(vm.turn.begun)
	if vm.config.Places != nil {
		vm.config.Places.give(vm.turn.era)
	}
}

// share lets others execute if the VM has done so for long.
func (vm *VM) share() {
	if time.Since(vm.turn.begun) < slice {
		return
	}
	vm.pause()
	runtime.Gosched()
	vm.begin(false)
}
