package js

import (
	"errors"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

func gateFunctions() map[string]objectFunction {
	return map[string]objectFunction{"abort": abort, "sync": synchronize}
}

// abort ends the activation and does not return. The engine unwinds the turn, uncatchably, before
// the event's goroutine exits.
func abort(o *object, args arguments) (engine.Value, error) {
	reason := "Application called abort() to reset Durable Object."
	if !args.at(0).IsUndefined() {
		reason = args.at(0).Text()
	}
	o.state.Abort(o.vm.turn.ctx, actor.AbortOptions{Reason: errors.New(reason), DropAlarm: !args.at(1).Truth()})
	return engine.Undefined(), nil
}

// waitUntil keeps a tenant alive until a promise is settled. It takes the tenant's ID, or undefined
// for the current tenant, and the promise.
func (v *vm) waitUntil(args arguments) (engine.Value, error) {
	if v.turn == nil || v.turn.tenant == nil {
		return engine.Undefined(), &engine.Error{Name: "Error", Message: globalScopeMessage}
	}
	p := v.turn.tenant
	if !args.at(0).IsUndefined() && args.at(0).Int() != p.currentUsage().tenantID {
		return engine.Undefined(), &engine.Error{Name: "Error", Message: foreignIOMessage}
	}
	release, err := p.hold(v.turn.ctx)
	if err != nil {
		return engine.Undefined(), err
	}
	return engine.Undefined(), args.at(1).Watch(func(state engine.PromiseState, reason engine.Value) {
		if state == engine.Rejected && v.turn.mayLog() {
			v.script.report(p.origin(), "waitUntil", thrown(reason))
		}
		release()
	})
}

// synchronize returns a promise that is fulfilled when all earlier writes have committed.
func synchronize(o *object, _ arguments) (engine.Value, error) {
	work, err := o.begin(o.vm.turn.ctx, "sync()")
	if err != nil {
		return engine.Undefined(), err
	}
	promise, resolve, reject := o.vm.js.Promise()
	reject.Free()
	err = o.state.Storage().OnSync(o.vm.turn.ctx, func(error) { // an error ends the activation
		work.Resume(func(ended error) {
			if ended == nil {
				done, _ := resolve.Call(engine.Undefined()) // cannot throw
				done.Free()
			}
			resolve.Free()
		})
	})
	if err != nil {
		work.Drop()
		free([]engine.Value{promise, resolve})
	}
	return promise, err
}

// emit passes the turn's stream chunks to the output gate.
func (o *object) emit() {
	t := o.vm.turn
	if len(t.emitted) == 0 {
		return
	}
	all := t.emitted
	release := func(err error) {
		for _, f := range all {
			f(err)
		}
	}
	if err := o.state.Storage().Emit(t.ctx, release); err != nil {
		release(err)
	}
}
