package engine

import (
	"fmt"
	"testing"
)

func TestResolver(t *testing.T) {
	vm := newVM(t, Config{})
	for name, tc := range map[string]struct {
		settle func(Resolver)
		want   string
	}{
		"value":     {func(r Resolver) { r.Resolve(vm.String("a")) }, "[2 a]"},
		"thenable":  {func(r Resolver) { r.Resolve(eval(t, vm, "({ then(resolve) { resolve('b') } })")) }, "[2 b]"},
		"getter":    {func(r Resolver) { r.Resolve(eval(t, vm, "({ get then() { throw 'c' } })")) }, "[3 c]"},
		"rejection": {func(r Resolver) { r.Reject(vm.String("d")) }, "[3 d]"},
		"abandoned": {Resolver.Free, "[1 undefined]"},
	} {
		settle := func() {
			var got []any
			promise, resolver := vm.Promise()
			if err := promise.Watch(func(state PromiseState, v Value) { got = append(got, state, v.Text()) }); err != nil {
				t.Fatal(err)
			}
			promise.Free()
			tc.settle(resolver)
			if err := vm.Drain(); err != nil || fmt.Sprint(got) != tc.want {
				t.Fatalf("%s: notified with %v, error %v, want %s", name, got, err, tc.want)
			}
		}
		settle()
		const rounds, slack = 2000, 8 << 10 // the slack is less than a leak of 8 bytes per round
		before := vm.Memory()
		for range rounds {
			settle()
		}
		if vm.CollectGarbage(); vm.Memory()-before > slack {
			t.Errorf("%s: the heap grew by %d bytes", name, vm.Memory()-before)
		}
	}
}

// A watcher runs in the async context in which it was added, whoever settles the promise.
func TestWatcherKeepsItsContext(t *testing.T) {
	for _, frame := range []Value{Undefined(), Number(7)} {
		var scheduled []any
		vm := newVM(t, Config{
			Unhandled: func(Value) { t.Error("a watched rejection was reported as unhandled") },
			Schedule:  func(owner any, _ PromiseJob) (any, bool) { scheduled = append(scheduled, owner); return owner, true },
		})
		promise, resolver := vm.Promise()
		vm.SetOwner("watcher")
		vm.SwapFrame(frame)
		seen := Null()
		if err := promise.Watch(func(PromiseState, Value) { seen = vm.Frame() }); err != nil {
			t.Fatal(err)
		}
		vm.SetOwner("other")
		vm.SwapFrame(Number(8))
		resolver.Reject(Null())
		if err := vm.Drain(); err != nil || fmt.Sprint(scheduled) != "[watcher]" || !seen.Is(frame) {
			t.Errorf("scheduled for %v with frame %s, error %v, want [watcher] with frame %s", scheduled, seen.Text(), err, frame.Text())
		}
	}
}

// Every request makes several of these calls.
func TestCallsDoNotAllocate(t *testing.T) {
	vm := newVM(t, Config{})
	object := eval(t, vm, "({ add: (a, b) => a + b })")
	if allocations := testing.AllocsPerRun(100, func() {
		add, _ := object.Get("add")
		defer add.Free()
		sum, _ := add.Call(object, Number(1), Number(2))
		promise, resolver := vm.Promise()
		defer promise.Free()
		if resolver.Resolve(sum); sum.Int() != 3 {
			t.Errorf("add(1, 2) = %s", sum.Text())
		}
	}); allocations != 0 {
		t.Errorf("%v allocations, want 0", allocations)
	}
}
