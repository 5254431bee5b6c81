package js

import (
	"context"
	"net/http"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// handlerGrace is added to the CPU limit to get the handler timeout.
const handlerGrace = 5 * time.Second

// objectBytes estimates the memory of an instance, without the fields that its class adds.
const objectBytes = 8 << 10

// class is a class that the script exports.
type class struct {
	script *Script
	name   string
	number int  // index into Script.targets
	ownVM  bool // each object has a VM of its own

	privateTables []string
}

func (c *class) actorClass(idName string) actor.Class {
	return actor.Class{
		IDName: idName, HandlerTimeout: c.script.cpu() + handlerGrace, MemoryBytes: objectBytes, PrivateTables: c.privateTables,
		New: func(ctx context.Context, state *actor.State) (http.Handler, error) { return c.start(ctx, state) },
	}
}

// start runs the constructor. Critical sections that the constructor opens finish before the first
// event.
func (c *class) start(ctx context.Context, state *actor.State) (*object, error) {
	o := &object{class: c, state: state, operations: newOperationSet()}
	if heaps := &c.script.runtime.heaps; heaps.full() {
		if err := state.Suspend(ctx, func() { heaps.awaitRoom(ctx) }); err != nil {
			return nil, err
		}
	}
	if err := c.script.assignVM(o, state.ID()); err != nil {
		return nil, err
	}
	started := false
	defer func() {
		if !started { // also after abort(), which does not return
			o.End(nil)
		}
	}()
	const event = "constructor"
	err := o.run(ctx, func() (err error) {
		o.usage = usage{tenantID: o.vm.nextTenantID(), event: event}
		o.this, err = o.construct()
		return err
	})
	if err != nil {
		state.Break(o.class.script.reset(o.origin(), event, err)) // unlike a returned error, this tells callers the message
		return nil, errEnded
	}
	started = true
	return o, nil
}

func (o *object) construct() (engine.Value, error) {
	v := o.vm
	constructor, err := v.exports.Get(o.class.name)
	if err != nil {
		return engine.Undefined(), err
	}
	defer constructor.Free()
	name := engine.Undefined()
	if text := o.state.Name(); text != "" {
		name = v.js.String(text)
		defer name.Free()
	}
	id := v.js.String(o.state.ID().String())
	defer id.Free()
	return v.classes.construct.Call(
		engine.Undefined(), constructor, engine.Number(float64(o.usage.tenantID)), id, name, engine.Number(float64(o.class.number)), v.env,
	)
}
