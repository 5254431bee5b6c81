package engine

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestSchedulerLimitsConcurrency(t *testing.T) {
	const slots, vms, turns = 2, 6, 20
	shared := NewScheduler(slots)
	var executing, most atomic.Int32
	var over sync.WaitGroup
	for range vms {
		vm := newVM(t, Config{Scheduler: shared})
		vm.Global().Set("within", vm.Function("within", 0, func(Value, []Value) (Value, error) {
			n := executing.Add(1)
			for old := most.Load(); n > old && !most.CompareAndSwap(old, n); old = most.Load() {
			}
			executing.Add(-1)
			return Value{}, nil
		}))
		over.Go(func() {
			for range turns {
				if _, err := vm.Eval("turn.js", "for (let i = 0; i < 100; i++) within()"); err != nil {
					t.Error(err)
				}
			}
		})
	}
	over.Wait()
	if most.Load() > slots || shared.free != slots {
		t.Errorf("%d VMs executed at once with %d slots, of which %d are free afterwards", most.Load(), slots, shared.free)
	}
}

// New turns have priority but do not starve preempted VMs.
func TestSchedulerOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slots := NewScheduler(1)
		slots.acquire(true)
		var got []bool
		for _, starting := range slices.Concat(slices.Repeat([]bool{false}, 2), slices.Repeat([]bool{true}, maxStartingStreak+2)) {
			go func() {
				slots.acquire(starting)
				got = append(got, starting) // no race, because this goroutine holds the only slot
				slots.release(0)
			}()
			synctest.Wait()
		}
		slots.release(0)
		synctest.Wait()
		want := slices.Concat(slices.Repeat([]bool{true}, maxStartingStreak), []bool{false, true, true, false})
		if !slices.Equal(got, want) {
			t.Errorf("order of acquisition = %v, want %v", got, want)
		}
	})
}

// During a stall the scheduler adds a limited number of slots, and it removes them afterwards.
func TestSchedulerLendsSlotsDuringStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slots, taken := NewScheduler(1), make(chan int, 10)
		for range cap(taken) {
			go func() { taken <- slots.acquire(true) }()
		}
		if time.Sleep(stallTimeout / 2); len(taken) != 1 {
			t.Errorf("%d VMs execute before the stall timeout, want 1", len(taken))
		}
		if time.Sleep(time.Minute); len(taken) != 1+sparesPerSlot {
			t.Errorf("%d VMs execute while all are stalled, want %d", len(taken), 1+sparesPerSlot)
		}
		for range cap(taken) {
			slots.release(<-taken)
		}
		if slots.free != 1 {
			t.Errorf("%d slots are free at the end, want 1", slots.free)
		}
	})
}

// While the regular slot is busy, one new turn at a time starts in the slot for short turns. A long
// turn closes that slot for a while, and preempted VMs never get it.
func TestSlotForShortTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slots, taken := NewScheduler(1), make(chan int, 10)
		slots.short.free = true
		regular, waiting := slots.acquire(true), 0
		starts := func(starting bool) bool {
			go func() { taken <- slots.acquire(starting) }()
			if synctest.Wait(); len(taken) == 0 {
				waiting++
				return false
			}
			return <-taken == shortEpoch
		}
		if starts(false) || !starts(true) || starts(true) {
			t.Fatal("the slot must go to exactly one new turn")
		}
		if slots.release(shortEpoch); !starts(true) {
			t.Fatal("the slot is closed after a short turn")
		}
		time.Sleep(2 * shortTurn)
		slots.release(shortEpoch)
		if time.Sleep(overrunPause*2*shortTurn - 1); starts(true) {
			t.Error("the slot is open soon after a long turn")
		}
		if time.Sleep(time.Nanosecond); !starts(true) {
			t.Error("the slot stays closed after a long turn")
		}
		slots.release(regular)
		for range waiting {
			slots.release(<-taken)
		}
		if slots.free != 1 {
			t.Errorf("%d regular slots are free at the end, want 1", slots.free)
		}
	})
}

func TestLongTurnLeavesSlotForShortTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slots := NewScheduler(1)
		slots.short.free = true
		regular := slots.acquire(true)
		vm := newVM(t, Config{Scheduler: slots})
		defer vm.Close()
		var ended atomic.Bool
		go vm.Turn(func() {
			time.Sleep(shortTurn)
			ended.Store(vm.Yield() == nil)
		})
		if time.Sleep(timeSlice); ended.Load() {
			t.Error("a long turn continued without a regular slot")
		}
		slots.release(regular)
		if synctest.Wait(); !ended.Load() {
			t.Error("the turn did not continue in the regular slot")
		}
	})
}

// A VM in an endless loop shares the only slot with another VM.
func TestBusyVMIsPreempted(t *testing.T) {
	slots := NewScheduler(1)
	var over atomic.Bool
	started := make(chan struct{})
	var once sync.Once
	hog := newVM(t, Config{Scheduler: slots, Interrupt: func() bool { once.Do(func() { close(started) }); return over.Load() }})
	ended := make(chan error)
	go func() {
		_, err := hog.Eval("hog.js", "for (;;) ;")
		ended <- err
	}()
	<-started
	vm := newVM(t, Config{Scheduler: slots})
	for range 3 {
		if v := eval(t, vm, "1+1"); v.Int() != 2 {
			t.Error(v.Text())
		}
	}
	over.Store(true)
	if err := <-ended; !errors.Is(err, ErrInterrupted) {
		t.Error(err)
	}
	if hog.CPU() <= 0 {
		t.Error("the busy VM reports no CPU time")
	}
}

// In virtual time, an hour passes while the process uses almost no CPU, as if it were starved.
func TestCPUExcludesStarvation(t *testing.T) {
	if _, ok := processCPU(); !ok {
		t.Skip("the platform has no CPU clock")
	}
	synctest.Test(t, func(t *testing.T) {
		vm := newVM(t, Config{})
		before, _ := processCPU()
		vm.Turn(func() {
			time.Sleep(time.Hour)
			if after, _ := processCPU(); vm.CPU() < before || vm.CPU() > after+time.Minute {
				t.Errorf("CPU() = %v during the turn, want about %v", vm.CPU(), after)
			}
		})
		if after, _ := processCPU(); vm.CPU() < before || vm.CPU() > after {
			t.Errorf("CPU() = %v after the turn, want %v to %v", vm.CPU(), before, after)
		}
	})
}
