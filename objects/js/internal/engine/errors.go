package engine

import (
	"errors"
	"fmt"
	"runtime"

	lib "modernc.org/libquickjs"
)

// Exception is what JavaScript threw.
type Exception struct { //nolint:errname // as JavaScript calls it
	Name    string // such as TypeError; "" if no error was thrown but another value
	Message string // of a value that is no error: its text
	Stack   string // name and message, then a line for each call, innermost first; "" if there is none
	value   Value
}

func (e *Exception) Error() string {
	if e.Name == "" {
		return "Uncaught " + e.Message
	}
	if e.Message == "" {
		return e.Name
	}
	return e.Name + ": " + e.Message
}

// Value returns what was thrown. It is borrowed: valid as long as the Exception is in use and the VM open. Dup it to keep it.
func (e *Exception) Value() Value { return e.value }

// Is reports whether memory was the cause.
func (e *Exception) Is(target error) bool {
	return target == ErrMemory && e.Name == "InternalError" && e.Message == "out of memory"
}

// Error is an error that a host function has JavaScript throw. Names that JavaScript has constructors for, such as TypeError,
// give such an error; others are left to VM.NewErrors.
type Error struct{ Name, Message string }

func (e *Error) Error() string { return e.Name + ": " + e.Message }

// TypeError returns an error that JavaScript sees as a TypeError.
func TypeError(format string, args ...any) error {
	return &Error{"TypeError", fmt.Sprintf(format, args...)}
}

// RangeError returns an error that JavaScript sees as a RangeError.
func RangeError(format string, args ...any) error {
	return &Error{"RangeError", fmt.Sprintf(format, args...)}
}

// Abort returns an error with which a host function ends all JavaScript of the turn, uncatchably. The call from Go returns
// cause.
func Abort(cause error) error { return &abort{cause} }

type abort struct{ cause error }

func (a *abort) Error() string { return a.cause.Error() }
func (a *abort) Unwrap() error { return a.cause }

// NewErrors has f, which it borrows, make the errors whose names are not the language's own: f(message, name), as
// DOMException takes them. Without it they are an Error with that name.
func (vm *VM) NewErrors(f Value) {
	vm.newError.Free()
	vm.newError = f.Dup()
}

// Error returns a new error object.
func (vm *VM) Error(name, message string) Value {
	if !vm.usable() {
		return Value{}
	}
	foreign := name != "Error" && nativeError(name) < 0
	if foreign && !vm.newError.IsUndefined() {
		text, kind := vm.String(message), vm.String(name)
		defer text.Free()
		defer kind.Free()
		if made, err := vm.newError.Call(Undefined(), text, kind); err == nil {
			return made
		}
	}
	v := vm.newNativeError(name)
	v.Hide("message", vm.String(message))
	if foreign {
		v.Hide("name", vm.String(name))
	}
	return v
}

// newNativeError returns an error without a message. A name that the language does not have gives an Error.
func (vm *VM) newNativeError(name string) Value {
	number := nativeError(name)
	if number < 0 {
		return vm.made(lib.XJS_NewError(vm.c.tls, vm.c.context))
	}
	prototype := (*lib.TJSContext)(pointer(vm.c.context)).Fnative_error_proto[number]
	return vm.made(lib.XJS_NewObjectProtoClass(vm.c.tls, vm.c.context, prototype, lib.EJS_CLASS_ERROR))
}

func nativeError(name string) int {
	switch name {
	case "EvalError":
		return lib.EJS_EVAL_ERROR
	case "RangeError":
		return lib.EJS_RANGE_ERROR
	case "ReferenceError":
		return lib.EJS_REFERENCE_ERROR
	case "SyntaxError":
		return lib.EJS_SYNTAX_ERROR
	case "TypeError":
		return lib.EJS_TYPE_ERROR
	case "URIError":
		return lib.EJS_URI_ERROR
	case "InternalError":
		return lib.EJS_INTERNAL_ERROR
	}
	return -1
}

// ErrorOf returns the JavaScript value for err, as a host function that returned it would throw.
func (vm *VM) ErrorOf(err error) Value {
	var exception *Exception
	if errors.As(err, &exception) && exception.value.vm == vm {
		return exception.value.Dup()
	}
	if typed, ok := errors.AsType[*Error](err); ok {
		return vm.Error(typed.Name, typed.Message)
	}
	if errors.Is(err, ErrMemory) {
		return vm.Error("InternalError", "out of memory")
	}
	return vm.Error("Error", err.Error())
}

func (vm *VM) throw(err error) lib.TJSValue {
	return lib.XJS_Throw(vm.c.tls, vm.c.context, vm.ErrorOf(err).js())
}

// caught takes the exception out of the engine. It runs on the fiber: an error's properties may be getters.
func (vm *VM) caught() error {
	thrown := vm.value(lib.XJS_GetException(vm.c.tls, vm.c.context))
	if vm.turn.ended != nil {
		thrown.Free()
		return vm.turn.ended
	}
	e := &Exception{value: thrown}
	if thrown.IsObject() {
		e.Name, e.Message, e.Stack = vm.property(thrown, "name"), vm.property(thrown, "message"), vm.property(thrown, "stack")
	}
	if !thrown.IsObject() || lib.XJS_IsError(vm.c.tls, vm.c.context, thrown.js()) == 0 && e.Stack == "" {
		e.Name = ""
		if e.Message = thrown.Text(); thrown.IsObject() {
			e.Message = "an object that is no error"
		}
	}
	if thrown.kind() < 0 {
		runtime.AddCleanup(e, vm.dropped.add, thrown)
	}
	return e
}

// property returns a property's text, and "" if there is none or it cannot be read.
func (vm *VM) property(o Value, name string) string {
	p, free := vm.copyIn(name)
	if p == 0 {
		return ""
	}
	defer free()
	v := lib.XJS_GetPropertyStr(vm.c.tls, vm.c.context, o.js(), p)
	if int32(v.Ftag) == lib.EJS_TAG_EXCEPTION {
		vm.forgetException()
		return ""
	}
	value := vm.value(v)
	defer value.Free()
	if value.IsNullish() {
		return ""
	}
	return value.Text()
}

func (vm *VM) takeFault() error {
	err := vm.turn.fault
	vm.turn.fault = nil
	return err
}
