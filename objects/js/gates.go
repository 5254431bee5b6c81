package js

import (
	"errors"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

func gateFunctions() map[string]objectFunction {
	return map[string]objectFunction{"abort": abort, "sync": synchronize}
}

// abort ends the activation. It does not return: the engine ends the JavaScript of the turn,
// which cannot catch it, before the event's goroutine ends.
func abort(o *object, args arguments) (engine.Value, error) {
	reason := "Application called abort() to reset Durable Object."
	if !args.at(0).IsUndefined() {
		reason = args.at(0).Text()
	}
	o.state.Abort(o.vm.turn.ctx, actor.AbortOptions{Reason: errors.New(reason), DropAlarm: !args.at(1).Truth()})
	return engine.Undefined(), nil
}

// hold keeps an activation in memory, or a call of the Worker alive, until a promise is settled. It takes the number of the party,
// or undefined for whoever runs, and the promise.
func (v *vm) hold(args arguments) (engine.Value, error) {
	if v.turn == nil || v.turn.party == nil {
		return engine.Undefined(), &engine.Error{Name: "Error", Message: global}
	}
	p := v.turn.party
	if !args.at(0).IsUndefined() && args.at(0).Int() != p.books().number {
		return engine.Undefined(), &engine.Error{Name: "Error", Message: foreign}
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

// synchronize returns a promise that is settled when all writes before it are durable.
func synchronize(o *object, _ arguments) (engine.Value, error) {
	work, err := o.begin(o.vm.turn.ctx, "sync()")
	if err != nil {
		return engine.Undefined(), err
	}
	promise, resolve, reject := o.vm.js.Promise()
	reject.Free()
	err = o.state.Storage().OnSync(o.vm.turn.ctx, func(error) { // a loss ends the activation, and nobody waits any more
		work.Resume(func(ended error) {
			if ended == nil {
				done, _ := resolve.Call(engine.Undefined()) // it throws nothing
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

// emit hands what the turn has written to streams to the output gate.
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
