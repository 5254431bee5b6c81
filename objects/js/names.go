package js

import (
	"context"
	"net/http"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// Objects is how a Worker reaches objects.
type Objects interface {
	// Object returns the object of a class that has a name, or else an ID (64 hexadecimal
	// digits), or else one that never was. class is the class's name at the node. The
	// error is actor.ErrUnknownClass, ErrBadName or ErrBadID.
	Object(class, name, id string) (Object, error)
}

// Object is an object as a Worker reaches it.
type Object interface {
	known

	// Start starts a call and does not wait for it. Unless it fails, done is called once, on another goroutine. The object gets the
	// calls of one Object in the order in which they were started.
	Start(ctx context.Context, r *http.Request, done func(*http.Response, error)) error
}

// known is an object that a party can call.
type known interface{ ID() actor.ID }

// resolve implements party.
func (o *object) resolve(class, name, id string) (known, error) {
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

// reach returns the object that a call of stubs.js means: it gives the number of a class, and a name, or else an ID, or neither.
func (v *vm) reach(args arguments) (known, error) {
	if v.turn == nil || v.turn.party == nil {
		return nil, &engine.Error{Name: "Error", Message: global}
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
	return v.turn.party.resolve(v.script.targets[args.at(0).Int()].name, name, id)
}

// idOf returns the digits of that object's ID.
func (v *vm) idOf(args arguments) (engine.Value, error) {
	object, err := v.reach(args)
	if err != nil {
		return engine.Undefined(), err
	}
	return v.js.String(object.ID().String()), nil
}
