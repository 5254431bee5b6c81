package js

import (
	"context"
	"net/http"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// grace is how much longer than its JavaScript may execute a handler may hold the gate.
const grace = 5 * time.Second

// objectBytes is about what an object takes in its VM and beside it, besides what its class keeps.
const objectBytes = 8 << 10

// class is a class that the script exports.
type class struct {
	script *Script
	name   string
	number int  // among the script's targets
	alone  bool // each object has a VM of its own

	privateTables []string
}

func (c *class) actorClass(idName string) actor.Class {
	return actor.Class{
		IDName: idName, HandlerTimeout: c.script.cpu() + grace, MemoryBytes: objectBytes, PrivateTables: c.privateTables,
		New: func(ctx context.Context, state *actor.State) (http.Handler, error) { return c.start(ctx, state) },
	}
}

// start runs the constructor. What it has begun with blockConcurrencyWhile is over when the
// object gets its first event.
func (c *class) start(ctx context.Context, state *actor.State) (*object, error) {
	o := &object{class: c, state: state, works: newWorks()}
	if heaps := &c.script.runtime.heaps; heaps.full() {
		if err := state.Suspend(ctx, func() { heaps.awaitRoom(ctx) }); err != nil {
			return nil, err
		}
	}
	if err := c.script.house(o, state.ID()); err != nil {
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
		o.account = account{number: o.vm.nextNumber(), event: event}
		o.this, err = o.construct()
		return err
	})
	if err != nil {
		state.Break(o.class.script.reset(o.origin(), event, err)) // callers would learn nothing of an error that is returned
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
		engine.Undefined(), constructor, engine.Number(float64(o.account.number)), id, name, engine.Number(float64(o.class.number)), v.env,
	)
}
