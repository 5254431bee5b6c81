package engine

import (
	"fmt"
	"slices"
	"testing"
)

func TestContinuationsKeepTheirContext(t *testing.T) {
	for _, source := range []string{
		`(async () => { await shared; check(id) })()`,
		`(async () => { await 0; await shared; await 0; check(id) })()`,
		`(async () => { try { await failing } catch { check(id) } })()`,
		`(async () => { await { then(resolve) { check(id); resolve() } } })()`,
		`(async () => { await shared; return { then() { check(id) } } })()`,
		`(async function* () { await shared; check(id) })().next()`,
		`(async () => { for await (const _ of [shared]) check(id) })()`,
		`shared.then().then(() => check(id))`,
		`failing.finally(() => check(id))`,
		`Promise.all([shared]).then(() => check(id))`,
		`(class extends Promise {}).resolve(shared).then(() => check(id))`,
	} {
		var postponed []PromiseJob
		postpone := true
		vm := newVM(t, Config{Schedule: func(owner any, job PromiseJob) (any, bool) {
			if owner == int64(2) && postpone {
				postponed = append(postponed, job)
				return nil, false
			}
			return owner, true
		}})
		var ran []int64
		vm.Global().Set("check", vm.Function("check", 1, func(_ Value, args []Value) (Value, error) {
			id := args[0].Int()
			if owner := vm.contexts.current.owner; owner != id || vm.Frame().Int() != id {
				t.Errorf("%s: continuation of %d runs with owner %v and frame %s", source, id, owner, vm.Frame().Text())
			}
			ran = append(ran, id)
			return Value{}, nil
		}))
		eval(t, vm, `var wake, shared = new Promise((resolve) => { wake = resolve }), failing = shared.then(() => { throw 1 })`)
		for id := int64(1); id <= 3; id++ {
			vm.SetOwner(id)
			vm.SwapFrame(Number(float64(id)))
			eval(t, vm, fmt.Sprintf("{ const id = %d; %s }", id, source)).Free()
			vm.CollectGarbage() // reorders the object list
		}
		vm.SetOwner(nil)
		eval(t, vm, "wake()")
		if err := vm.Drain(); err != nil {
			t.Fatal(err)
		}
		postpone = false
		for _, job := range postponed {
			job.Requeue()
		}
		if err := vm.Drain(); err != nil || !slices.Equal(ran, []int64{1, 3, 2}) {
			t.Errorf("%s: continuations ran in order %v, %v, want [1 3 2]", source, ran, err)
		}
	}
}
