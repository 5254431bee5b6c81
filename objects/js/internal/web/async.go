package web

import (
	"context"

	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// promiseResolver settles a promise once, within a turn, and then frees its functions.
type promiseResolver struct{ resolve, reject engine.Value }

func (a *API) promise() (engine.Value, promiseResolver) {
	promise, resolve, reject := a.vm.Promise()
	return promise, promiseResolver{resolve, reject}
}

// fulfill resolves the promise and takes ownership of value.
func (s promiseResolver) fulfill(value engine.Value) { s.settle(s.resolve, value) }

func (s promiseResolver) fail(vm *engine.VM, err error) { s.settle(s.reject, vm.ErrorOf(err)) }

func (s promiseResolver) settle(function, value engine.Value) {
	// The call fails only if the VM is being terminated, and then nothing waits for the promise.
	result, _ := function.Call(engine.Undefined(), value)
	free(result, value)
	s.drop()
}

// fulfillUnless resolves the promise if ended is nil. Otherwise it just frees the values.
func (s promiseResolver) fulfillUnless(ended error, value engine.Value) {
	if ended != nil {
		value.Free()
		s.drop()
		return
	}
	s.fulfill(value)
}

func (s promiseResolver) drop() { free(s.resolve, s.reject) }

// asyncFunc does work outside the VM. It returns a callback that later runs inside the VM and
// converts the result to a JavaScript value.
type asyncFunc func(ctx context.Context) (result func() (engine.Value, error), err error)

// runAsync runs work on a new goroutine and returns a promise for its result.
func (a *API) runAsync(work asyncFunc) (engine.Value, error) {
	pending, err := a.host.Begin()
	if err != nil {
		return engine.Undefined(), err
	}
	promise, settle := a.promise()
	a.background.Go(func() {
		result, err := work(pending.Context())
		pending.Resume(func(ended error) {
			if ended != nil {
				settle.drop()
				return
			}
			a.settle(settle, result, err)
		})
	})
	return promise, nil
}

func (a *API) settle(settle promiseResolver, result func() (engine.Value, error), err error) {
	value := engine.Undefined()
	if err == nil {
		value, err = result()
	}
	if err != nil {
		settle.fail(a.vm, err)
		return
	}
	settle.fulfill(value)
}

// rejectionError converts the reason of a rejected promise to an error.
func (a *API) rejectionError(reason engine.Value) error {
	text, err := a.call("inspect", reason.Dup())
	defer text.Free()
	if err != nil || text.Type() != engine.TypeString {
		return engine.TypeError("%s", reason.Text())
	}
	return &engine.Error{Name: "Error", Message: text.Text()}
}

// provideAsyncContext defines the module on which node:async_hooks is built. Stored bundles import
// it, so its name and exports must not change.
func provideAsyncContext(vm *engine.VM) error {
	return vm.Provide("holdfast:async-context", map[string]engine.Value{
		"currentFrame": vm.Function("currentFrame", 0, func(engine.Value, []engine.Value) (engine.Value, error) {
			return vm.Frame(), nil
		}),
		"swapFrame": vm.Function("swapFrame", 1, func(_ engine.Value, args []engine.Value) (engine.Value, error) {
			return vm.SwapFrame(arg(args, 0).Dup()), nil
		}),
	})
}
