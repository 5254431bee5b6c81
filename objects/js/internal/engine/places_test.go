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

// However many VMs compute, no more than there are places do so at once, and each gets on.
func TestPlacesBound(t *testing.T) {
	const places, vms, turns = 2, 6, 20
	shared := NewPlaces(places)
	var executing, most atomic.Int32
	var over sync.WaitGroup
	for range vms {
		vm := newVM(t, Config{Places: shared})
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
	if most.Load() > places || shared.free != places {
		t.Errorf("%d VMs executed at once in %d places, of which %d are free afterwards", most.Load(), places, shared.free)
	}
}

// Turns that begin go first, but do not keep the others out.
func TestPlacesOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		places := NewPlaces(1)
		places.take(true)
		var got []bool
		for _, fresh := range slices.Concat(slices.Repeat([]bool{false}, 2), slices.Repeat([]bool{true}, freshInRow+2)) {
			go func() {
				places.take(fresh)
				got = append(got, fresh) // whoever has the place
				places.give(0)
			}()
			synctest.Wait()
		}
		places.give(0)
		synctest.Wait()
		want := slices.Concat(slices.Repeat([]bool{true}, freshInRow), []bool{false, true, true, false})
		if !slices.Equal(got, want) {
			t.Errorf("places went to %v, want %v", got, want)
		}
	})
}

// VMs in built-ins that never poll do not stop the others, up to a bound, and afterwards there are as many places as before.
func TestPlacesAreLentForThoseThatAreOverdue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		places, taken := NewPlaces(1), make(chan int, 10)
		for range cap(taken) {
			go func() { taken <- places.take(true) }()
		}
		if time.Sleep(overdue / 2); len(taken) != 1 {
			t.Errorf("%d VMs execute before one is overdue, want 1", len(taken))
		}
		if time.Sleep(time.Minute); len(taken) != 1+sparesPerPlace {
			t.Errorf("%d VMs execute while none gives its place back, want %d", len(taken), 1+sparesPerPlace)
		}
		for range cap(taken) {
			places.give(<-taken)
		}
		if places.free != 1 {
			t.Errorf("%d places are free in the end, want 1", places.free)
		}
	})
}

// A VM in an endless loop hands its place on: with one place the other VM could not run else.
func TestHogHandsOn(t *testing.T) {
	places := NewPlaces(1)
	var over atomic.Bool
	started := make(chan struct{})
	var once sync.Once
	hog := newVM(t, Config{Places: places, Interrupt: func() bool { once.Do(func() { close(started) }); return over.Load() }})
	ended := make(chan error)
	go func() {
		_, err := hog.Eval("hog.js", "for (;;) ;")
		ended <- err
	}()
	<-started
	vm := newVM(t, Config{Places: places})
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
		t.Error("the hog used no time")
	}
}

func TestStacks(t *testing.T) {
	vm := newVM(t, Config{})
	for source, want := range map[string]string{
		"function f() { return new TypeError('t') }; f().stack":                                              "TypeError: t\n    at f (test.js:1:37)\n    at <eval> (test.js:1:47)",
		"try { null.x } catch (e) { e.stack.split('\\n')[0] }":                                               "TypeError: cannot read property 'x' of null",
		"const o = {name: 'N', message: 'm'}; Error.captureStackTrace(o); o.stack.slice(0, 9)":               "N: m\n    ",
		"function g(o) { Error.captureStackTrace(o, g); return o.stack }; (function h() { return g({}) })()": "Error\n    at h (test.js:1:83)\n    at <eval> (test.js:1:98)",
		"const e = new Error; e.stack = 'mine'; e.stack + Object.getOwnPropertyNames(e)":                     "minestack",
		"Object.getOwnPropertyNames(new Error('x')) + JSON.stringify(new Error('x'))":                        "message{}",
	} {
		if got := eval(t, vm, "{"+source+"}").Text(); got != want {
			t.Errorf("%s:\n got %q\nwant %q", source, got, want)
		}
	}
}
