package js

import (
	"context"
	"fmt"

	"github.com/holdfast-dev/holdfast/objects/js/builtin"
	"github.com/holdfast-dev/holdfast/objects/js/bundle"
	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// storeHandles holds the handles through which one turn owner calls KV namespaces and D1
// databases, by index in bundle.Bundle.Stores. Reusing a handle keeps the calls in order.
type storeHandles map[int]callee

// stores implements turnOwner.
func (o *object) stores() *storeHandles { return &o.storeHandles }

// stores implements turnOwner.
func (c *workerRequest) stores() *storeHandles { return &c.storeHandles }

// bindStores adds the KV namespaces and D1 databases to env.
func (v *vm) bindStores() error {
	for i, store := range v.script.bundle.Stores {
		call := v.js.Function(store.Binding, 0, func(_ engine.Value, args []engine.Value) (engine.Value, error) {
			promise, err := v.callStore(i, args)
			return promise, hostError(err)
		})
		kind := v.js.String(string(store.Kind))
		binding, err := v.classes.store.Call(engine.Undefined(), kind, call)
		free([]engine.Value{kind, call})
		if err != nil {
			return fmt.Errorf("js: the binding %s: %w", store.Binding, err)
		}
		v.env.Set(store.Binding, binding)
	}
	return nil
}

// callStore calls the object of a store, and returns a promise of the response's JSON and data. The
// arguments are the operation and the request's JSON and data. JavaScript
// never names the class or the object, so a script reaches only the stores that it binds.
func (v *vm) callStore(index int, args arguments) (engine.Value, error) {
	if v.turn == nil || v.turn.turnOwner == nil {
		return engine.Undefined(), &engine.Error{Name: "Error", Message: globalScopeMessage}
	}
	owner, operation := v.turn.turnOwner, args.at(0).Text()
	target, err := owner.stores().get(owner, index, &v.script.bundle.Stores[index])
	if err != nil {
		return engine.Undefined(), err
	}
	data, _ := args.at(2).Data()
	r, err := builtin.NewRequest(context.Background(), methodHost, operation, builtin.Message{JSON: []byte(args.at(1).Text()), Data: data})
	if err != nil {
		return engine.Undefined(), engine.RangeError("Cannot call %s: %v.", v.script.bundle.Stores[index].Binding, err)
	}
	s := &stub{vm: v, owner: owner, target: target} // a new stub, because a failed call must not break the binding
	return s.start(r, func(a callResult) (engine.Value, error) {
		m := builtin.ParseMessage(a.body.Bytes)
		result, err := v.parseJSON(string(m.JSON))
		if err != nil {
			return engine.Undefined(), err
		}
		return v.js.Array(result, v.js.Bytes(m.Data)), nil
	})
}

func (h *storeHandles) get(owner turnOwner, index int, store *bundle.Store) (callee, error) {
	if target := (*h)[index]; target != nil {
		return target, nil
	}
	class := builtin.KVClassName
	if store.Kind == bundle.StoreD1 {
		class = builtin.D1ClassName
	}
	target, err := owner.resolve(class, store.ID, "")
	if err != nil {
		return nil, err
	}
	if *h == nil {
		*h = make(storeHandles)
	}
	(*h)[index] = target
	return target, nil
}
