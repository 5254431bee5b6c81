package web

import (
	"context"

	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// resolveUnless resolves a promise if ended is nil. Otherwise it just frees the values.
func resolveUnless(ended error, resolver engine.Resolver, value engine.Value) {
	if ended != nil {
		value.Free()
		resolver.Free()
		return
	}
	resolver.Resolve(value)
}

// asyncFunc does work outside the VM. It returns a callback that later runs inside the VM and
// converts the result to a JavaScript value.
type asyncFunc func(ctx context.Context) (result func() (engine.Value, error), err error)

// runAsync runs work on a new goroutine and returns a promise for its result.
func (a *API) runAsync(work asyncFunc) (engine.Value, error) {
	pending, err := a.host.Begin()
	if err != nil {
		return engine.Undefined(), err
	}
	promise, resolver := a.vm.Promise()
	a.background.Go(func() {
		result, err := work(pending.Context())
		pending.Resume(func(ended error) {
			if ended != nil {
				resolver.Free()
				return
			}
			a.settle(resolver, result, err)
		})
	})
	return promise, nil
}

func (a *API) settle(resolver engine.Resolver, result func() (engine.Value, error), err error) {
	value := engine.Undefined()
	if err == nil {
		value, err = result()
	}
	if err != nil {
		resolver.Reject(a.vm.ErrorOf(err))
		return
	}
	resolver.Resolve(value)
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
