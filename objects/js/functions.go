package js

import (
	"errors"
	"fmt"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// foreign is thrown when an object uses what belongs to another one, which it can only have
// by way of a variable of the module.
const foreign = "Cannot perform I/O on behalf of a different Durable Object. I/O objects (such as streams, request/response " +
	"bodies, and others) created in the context of one Durable Object cannot be accessed from a different Durable Object in the " +
	"same isolate. This is a limitation of Cloudflare Workers which allows us to improve overall performance."

// global is thrown when the script wants something from outside while it is loaded.
const global = "Disallowed operation called within global scope. Asynchronous I/O (ex: fetch() or connect()), setting a timeout, " +
	"and generating random values are not allowed within global scope. To fix this error, perform this operation within a handler."

// objectFunction is a Go function behind the classes of prelude.js. args has what follows the number of the object.
type objectFunction func(o *object, args arguments) (engine.Value, error)

// arguments are those of a call from prelude.js, which may leave out the last ones.
type arguments []engine.Value

func (a arguments) at(i int) engine.Value {
	if i < len(a) {
		return a[i]
	}
	return engine.Undefined()
}

// hostFunctions returns the functions that prelude.js is given.
func (v *vm) hostFunctions() engine.Value {
	functions := v.js.Object()
	for _, group := range []map[string]objectFunction{
		storageFunctions(), sqlFunctions(), exclusiveFunctions(), gateFunctions(), socketFunctions(),
	} {
		for name, f := range group {
			functions.Set(name, v.js.Function(name, 0, func(_ engine.Value, args []engine.Value) (engine.Value, error) {
				o, err := v.running(arguments(args).at(0))
				if err != nil {
					return engine.Undefined(), err
				}
				value, err := f(o, args[1:])
				if errors.Is(err, actor.ErrBatchTooLarge) && o.exclusives.inTransaction() {
					return value, engine.RangeError("A transaction cannot write more than %d bytes.", actor.MaxBatchBytes)
				}
				return value, hostError(err)
			}))
		}
	}
	for name, f := range map[string]func(args arguments) (engine.Value, error){
		"missing": missing, "hold": v.hold, "stub": v.newStub, "id": v.idOf, "file": v.file, "writeFailed": v.writeFailed,
		"opaque": func(args arguments) (engine.Value, error) {
			v.js.Opaque(args.at(0), args.at(1).Text())
			return engine.Undefined(), nil
		},
	} {
		functions.Set(name, v.js.Function(name, 0, func(_ engine.Value, args []engine.Value) (engine.Value, error) {
			value, err := f(args)
			return value, hostError(err)
		}))
	}
	return functions
}

// running returns the object with a number if it is the one whose turn it is.
func (v *vm) running(number engine.Value) (*object, error) {
	if v.turn == nil || v.turn.party == nil {
		return nil, &engine.Error{Name: "Error", Message: global}
	}
	if o, ok := v.turn.party.(*object); ok && o.account.number == number.Int() {
		return o, nil
	}
	return nil, &engine.Error{Name: "Error", Message: foreign}
}

// missing is what stands where the original has more.
func missing(args arguments) (engine.Value, error) {
	return engine.Undefined(), unavailable(args.at(0).Text())
}

// promised returns f with a fulfilled promise in place of its result.
func promised(f objectFunction) objectFunction {
	return func(o *object, args arguments) (engine.Value, error) {
		value, err := f(o, args)
		if err != nil {
			return engine.Undefined(), err
		}
		return o.vm.js.Resolved(value), nil
	}
}

// items returns what an array has.
func items(array engine.Value) ([]engine.Value, error) {
	length, err := array.Get("length")
	if err != nil {
		return nil, err
	}
	list := make([]engine.Value, length.Int())
	for i := range list {
		if list[i], err = array.Index(i); err != nil {
			return list, err
		}
	}
	return list, nil
}

// hostError returns what JavaScript gets to see of an error of package actor. After the end
// of an activation nothing that its code does has an effect, so it does not go on.
func hostError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, actor.ErrEnded), errors.Is(err, actor.ErrNoGate):
		return engine.Abort(err)
	case errors.Is(err, actor.ErrBatchTooLarge): // programs written for workerd do not expect it, and would commit half a turn
		return engine.Abort(err)
	case errors.Is(err, actor.ErrKey):
		return engine.RangeError("Keys cannot be empty, larger than %d bytes, or have lone surrogates.", actor.MaxKeyBytes)
	case errors.Is(err, actor.ErrValueTooLarge), errors.Is(err, engine.ErrTooLarge):
		return engine.RangeError("Values cannot be larger than %d bytes.", actor.MaxValueBytes)
	case errors.Is(err, actor.ErrBadID):
		return engine.TypeError("Invalid Durable Object ID: must be 64 hex digits that this namespace has made")
	case errors.Is(err, actor.ErrBadName):
		return engine.TypeError("The name of an object has 1 to %d bytes.", actor.MaxNameBytes)
	case errors.Is(err, actor.ErrUnknownClass):
		return &engine.Error{Name: "Error", Message: fmt.Sprintf("The node does not have the class of this binding: %v", err)}
	}
	return err
}
