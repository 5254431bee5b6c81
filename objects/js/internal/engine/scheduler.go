package engine

import (
	"runtime"
	"slices"
	"sync"
	"time"
)

const (
	// timeSlice is how long a VM executes before it gives up its slot.
	timeSlice = 5 * time.Millisecond
	// maxStartingStreak is how many new turns may go ahead of a preempted VM.
	maxStartingStreak = 8
	// starvationThreshold is how long a new turn can wait before a slot is handed directly to it.
	starvationThreshold = time.Millisecond
	// stallTimeout detects stalls. If no slot is released for this long, the running VMs are
	// assumed to be stuck in built-in functions that cannot be interrupted.
	stallTimeout = 250 * time.Millisecond
	// sparesPerSlot is how many temporary slots may be added per regular slot during a stall. The
	// limit leaves CPU time for the node's own work.
	sparesPerSlot = 2
	// shortTurn is how long a turn may use the slot for short turns.
	shortTurn = time.Millisecond
	// After a longer turn, that slot is closed for overrunPause times the turn's duration. Turns that
	// cannot be preempted therefore get at most a fifth of its processor.
	overrunPause = 4
	// shortEpoch takes the place of the epoch while a VM holds the slot for short turns.
	shortEpoch = -1
)

// Scheduler limits how many VMs execute at once, so that busy scripts cannot delay heartbeats and
// other work of the node. A VM must hold a slot to execute.
//
// As with sync.Mutex, any running goroutine may take a released slot. The first waiter is woken,
// but must compete for the slot. Reserving slots for waiters would leave them idle about a quarter
// of the time under load. If every VM with a slot is stalled, the scheduler adds temporary slots so
// that one script cannot block the others.
//
// A short turn delays the node no more than a Go handler does. If no slot is free, one new turn at
// a time may therefore start on the processor that is otherwise left to the node.
type Scheduler struct {
	mu        sync.Mutex
	free      int
	starting  []*schedulerWaiter // VMs waiting to start a new turn
	preempted []*schedulerWaiter // VMs that used up their time slice
	streak    int                // new turns served since a preempted VM last got a slot
	short     shortSlot

	spares     int  // temporary slots that can still be added
	lent       int  // temporary slots in use; one is removed each time a stalled VM releases its slot
	epoch      int  // incremented when a temporary slot is added; a VM with a slot from an earlier epoch had stalled
	watched    bool // the stall timer is running
	progressed bool // a slot was released since the timer started
}

// shortSlot is the slot for short turns. Nobody waits for it.
type shortSlot struct {
	free  bool
	since time.Time // when it was last acquired
	opens time.Time // see overrunPause
}

func (s *shortSlot) tryAcquire() bool {
	if !s.free {
		return false
	}
	s.since = time.Now()
	s.free = s.since.Before(s.opens)
	return !s.free
}

func (s *shortSlot) release() {
	s.free = true
	if held := time.Since(s.since); held >= shortTurn {
		s.opens = time.Now().Add(overrunPause * held)
	}
}

type schedulerWaiter struct {
	since time.Time
	epoch int       // set when woken
	woken chan bool // true if handed a slot, false if it must compete for one
}

// NewScheduler returns a scheduler with n slots. Zero means one for each processor, of which the last
// is for short turns unless it is the only one.
func NewScheduler(n int) *Scheduler {
	short := false
	if n <= 0 {
		processors := runtime.GOMAXPROCS(0)
		n, short = max(1, processors-1), processors > 1
	}
	return &Scheduler{free: n, spares: sparesPerSlot * n, short: shortSlot{free: short}}
}

// acquire waits for a slot and returns the epoch to pass to release.
func (s *Scheduler) acquire(starting bool) (epoch int) {
	queue := &s.preempted
	if starting {
		queue = &s.starting
	}
	var w *schedulerWaiter
	for {
		s.mu.Lock()
		if s.free > 0 && (starting || len(s.starting) == 0) {
			s.free--
			epoch = s.epoch
			s.mu.Unlock()
			return epoch
		}
		if starting && s.short.tryAcquire() {
			s.mu.Unlock()
			return shortEpoch
		}
		if w == nil {
			w = &schedulerWaiter{since: time.Now(), woken: make(chan bool, 1)}
			*queue = append(*queue, w)
		} else { // another goroutine took the slot, so w returns to the front of the queue
			*queue = slices.Insert(*queue, 0, w)
		}
		s.watchLocked()
		s.mu.Unlock()
		if <-w.woken {
			return w.epoch
		}
	}
}

// watchLocked starts the timer that detects a stall.
func (s *Scheduler) watchLocked() {
	if s.watched {
		return
	}
	s.watched, s.progressed = true, false
	time.AfterFunc(stallTimeout, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.watched = false; len(s.starting)+len(s.preempted) == 0 {
			return
		}
		if !s.progressed && s.free == 0 && s.spares > 0 {
			s.spares--
			s.lent++
			s.epoch++
			s.wakeNextLocked()
		}
		s.watchLocked()
	})
}

// release returns a slot that was acquired in the given epoch.
func (s *Scheduler) release(epoch int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if epoch == shortEpoch { // this is no progress for the VMs that wait
		s.short.release()
		return
	}
	s.progressed = true
	if s.lent > 0 && epoch < s.epoch {
		s.lent--
		s.spares++
		return
	}
	s.wakeNextLocked()
}

// wakeNextLocked makes a slot available to the next waiter.
func (s *Scheduler) wakeNextLocked() {
	queue := &s.starting
	switch {
	case len(s.starting) == 0 && len(s.preempted) == 0:
		s.free++
		return
	case len(s.starting) == 0 || len(s.preempted) > 0 && s.streak >= maxStartingStreak:
		queue = &s.preempted
		s.streak = 0
	default:
		s.streak++
	}
	next := (*queue)[0]
	*queue = slices.Delete(*queue, 0, 1)
	handOff := queue == &s.preempted || time.Since(next.since) > starvationThreshold
	if !handOff {
		s.free++
	}
	next.epoch = s.epoch
	next.woken <- handOff
}

// acquireSlot waits for a slot and starts measuring execution time.
func (vm *VM) acquireSlot(starting bool) {
	if vm.config.Scheduler != nil {
		vm.turn.epoch = vm.config.Scheduler.acquire(starting)
	}
	vm.turn.sliceStart = time.Now()
}

func (vm *VM) releaseSlot() {
	used, accounted := vm.turn.measureSlice()
	vm.turn.spent, vm.turn.accounted = vm.turn.spent+used, accounted
	if vm.config.Scheduler != nil {
		vm.config.Scheduler.release(vm.turn.epoch)
	}
}

// preempt lets other VMs run if this one has used up its time slice. A turn that outlasts the slot
// for short turns has not had a full slice, so it still counts as new.
func (vm *VM) preempt() {
	short, ran := vm.turn.epoch == shortEpoch, time.Since(vm.turn.sliceStart)
	if ran < shortTurn || !short && ran < timeSlice {
		return
	}
	vm.releaseSlot()
	runtime.Gosched()
	vm.acquireSlot(short)
}
