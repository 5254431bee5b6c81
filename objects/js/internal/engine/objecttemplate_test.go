package engine

import (
	"errors"
	"fmt"
	"testing"
)

// newEvaluator returns a VM and a function that evaluates a script and drains its microtasks.
func newEvaluator(t *testing.T) (*VM, func(source string) Value) {
	t.Helper()
	vm, err := New(Config{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(vm.Close)
	return vm, func(source string) Value {
		t.Helper()
		v, err := vm.Eval("test.js", source)
		if err = errors.Join(err, vm.Drain()); err != nil {
			t.Fatal(err)
		}
		return v
	}
}

func TestObjectTemplate(t *testing.T) {
	vm, eval := newEvaluator(t)
	m, err := vm.NewObjectTemplate(eval(`class Pair { #a; #b = "b"; toString() { return this.#a + " " + this.#b } }; new Pair()`), "#b", "#a")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"x", "y"} {
		made, err := m.New(vm.String(name))
		if err != nil {
			t.Fatal(err)
		}
		vm.Global().Set(name, made)
	}
	m.SetField(eval("y"), 1, Number(1))
	if got := eval(`x.more = 1; Object.freeze(x); [x, y, "more" in y, y instanceof Pair].join()`).Text(); got != "undefined x,1 y,false,true" {
		t.Errorf("instances are %q", got)
	}
	for source, want := range map[string]bool{
		"x": true, "new (class extends Pair { c })": true, "new (class { #a; #b })": false, "new Proxy(x, {})": false, "Object.create(x)": false, "1": false,
	} {
		if got := m.Matches(eval(source)); got != want {
			t.Errorf("Matches(%s) = %v, want %v", source, got, want)
		}
	}
}

func TestWatch(t *testing.T) {
	vm, eval := newEvaluator(t)
	vm.Global().Set("seven", vm.Resolved(Number(7)))
	for end, want := range map[string]string{"p.resolve(seven)": "[2 7]", "p.reject(1)": "[3 1]", "p = 0": "[1 undefined]"} {
		var got []any
		promise := eval("var p = Promise.withResolvers(); p.promise")
		if err := promise.Watch(func(state PromiseState, v Value) { got = append(got, state, v.Text()) }); err != nil {
			t.Fatal(err)
		}
		promise.Free()
		eval(end + "; p = 0")
		if got := fmt.Sprint(got); got != want {
			t.Errorf("after %s: notified with %s, want %s", end, got, want)
		}
	}
}
