package web

import (
	"context"

	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// settler settles a promise once, in a turn, and frees what belongs to it.
type settler struct{ resolve, reject engine.Value }

func (a *API) promise() (engine.Value, settler) {
	promise, resolve, reject := a.vm.Promise()
	return promise, settler{resolve, reject}
}

// fulfil settles the promise with value, which it takes over.
func (s settler) fulfil(value engine.Value) { s.settle(s.resolve, value) }

// fail rejects the promise with the error.
func (s settler) fail(vm *engine.VM, err error) { s.settle(s.reject, vm.ErrorOf(err)) }

func (s settler) settle(function, value engine.Value) {
	// Without a promise's own then nothing of a program runs here, and an error can only be the end of the VM: nobody waits then.
	result, _ := function.Call(engine.Undefined(), value)
	free(result, value)
	s.drop()
}

// unless fulfils the promise, or only frees it if the object's activation has ended. It takes value over.
func (s settler) unless(ended error, value engine.Value) {
	if ended != nil {
		value.Free()
		s.drop()
		return
	}
	s.fulfil(value)
}

func (s settler) drop() { free(s.resolve, s.reject) }

// job is work outside of the VM. Its result runs in a turn.
type job func(ctx context.Context) (result func() (engine.Value, error), err error)

// outside has work done by a goroutine of its own, and returns a promise for what its result returns in the object's turn afterwards.
func (a *API) outside(what string, work job) (engine.Value, error) {
	pending, err := a.host.Begin(what)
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

func (a *API) settle(settle settler, result func() (engine.Value, error), err error) {
	value := engine.Undefined()
	if err == nil {
		value, err = result()
	}
	if err != nil {
		settle.fail(a.vm, err)
		return
	}
	settle.fulfil(value)
}

// thrown returns what a promise was rejected with as an error.
func (a *API) thrown(reason engine.Value) error {
	text, err := a.call("inspect", reason.Dup())
	defer text.Free()
	if err != nil || text.Type() != engine.TypeString {
		return engine.TypeError("%s", reason.Text())
	}
	return &engine.Error{Name: "Error", Message: text.Text()}
}
