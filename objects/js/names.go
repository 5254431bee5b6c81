package js

import (
	"context"
	"net/http"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// Objects resolves the objects that a Worker calls.
type Objects interface {
	// Object returns the object with the given name, or else with the given ID (64 hexadecimal
	// digits), or else a new unique object. class is the node's name for the class. It fails for an
	// unknown class and for an invalid name or ID.
	Object(class, name, id string) (Object, error)
}

// Object is a Worker's handle to an object.
type Object interface {
	callee

	// Start starts a call without waiting for it. Unless Start fails, done is called once, on
	// another goroutine. Calls through one Object arrive in the order in which they were started.
	Start(ctx context.Context, r *http.Request, done func(*http.Response, error)) error
}

// callee is an object that a tenant can call.
type callee interface{ ID() actor.ID }

// resolve implements tenant.
func (o *object) resolve(class, name, id string) (callee, error) {
	namespace, err := o.state.Namespace(class)
	if err != nil {
		return nil, err
	}
	switch {
	case name != "":
		return namespace.Named(name)
	case id != "":
		return namespace.ByID(id)
	}
	return namespace.Unique(), nil
}

// resolve returns the object that stubs.js names by a class number and a name, an ID or neither.
func (v *vm) resolve(args arguments) (callee, error) {
	if v.turn == nil || v.turn.tenant == nil {
		return nil, &engine.Error{Name: "Error", Message: globalScopeMessage}
	}
	var name, id string
	switch {
	case !args.at(1).IsUndefined():
		if name = args.at(1).Text(); name == "" {
			return nil, actor.ErrBadName
		}
	case !args.at(2).IsUndefined():
		if id = args.at(2).Text(); id == "" {
			return nil, actor.ErrBadID
		}
	}
	return v.turn.tenant.resolve(v.script.targets[args.at(0).Int()].name, name, id)
}

// idOf takes the arguments of resolve and returns the object's ID in hexadecimal.
func (v *vm) idOf(args arguments) (engine.Value, error) {
	object, err := v.resolve(args)
	if err != nil {
		return engine.Undefined(), err
	}
	return v.js.String(object.ID().String()), nil
}
