package engine

import (
	"errors"
	"fmt"
	"runtime"
	"slices"

	lib "modernc.org/libquickjs"
)

// Exception is a value thrown by JavaScript.
type Exception struct { //nolint:errname // the JavaScript term
	Name    string // such as TypeError; empty if the value is not an error
	Message string // the error's message, or the value as text
	Stack   string // name and message, then one line per frame, innermost first; may be empty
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

// Value returns the thrown value. It is borrowed, and valid while the Exception is reachable and
// the VM is open.
func (e *Exception) Value() Value { return e.value }

// Is matches ErrMemory if the exception is an out-of-memory error.
func (e *Exception) Is(target error) bool {
	return target == ErrMemory && e.Name == "InternalError" && e.Message == "out of memory"
}

// Error is an error for a host function to throw. A standard name such as TypeError selects that
// class; for other names see VM.SetErrorFactory.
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

// Abort returns an error with which a host function terminates the turn. JavaScript cannot catch
// it, and the call from Go returns cause.
func Abort(cause error) error { return &abortError{cause} }

type abortError struct{ cause error }

func (a *abortError) Error() string { return a.cause.Error() }
func (a *abortError) Unwrap() error { return a.cause }

// SetErrorFactory sets the function f(message, name) that creates errors with non-standard names,
// such as DOMExceptions. It borrows f. Without a factory, such an error is a plain Error whose name
// property is set.
func (vm *VM) SetErrorFactory(f Value) {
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
	v.SetHidden("message", vm.String(message))
	if foreign {
		v.SetHidden("name", vm.String(name))
	}
	return v
}

// newNativeError returns an error object without a message. A non-standard name yields an Error.
func (vm *VM) newNativeError(name string) Value {
	number := nativeError(name)
	if number < 0 {
		return vm.adopt(lib.XJS_NewError(vm.c.tls, vm.c.context))
	}
	prototype := (*lib.TJSContext)(pointer(vm.c.context)).Fnative_error_proto[number]
	return vm.adopt(lib.XJS_NewObjectProtoClass(vm.c.tls, vm.c.context, prototype, lib.EJS_CLASS_ERROR))
}

func nativeError(name string) int {
	return slices.Index([]string{
		lib.EJS_EVAL_ERROR: "EvalError", lib.EJS_RANGE_ERROR: "RangeError", lib.EJS_REFERENCE_ERROR: "ReferenceError",
		lib.EJS_SYNTAX_ERROR: "SyntaxError", lib.EJS_TYPE_ERROR: "TypeError", lib.EJS_URI_ERROR: "URIError",
		lib.EJS_INTERNAL_ERROR: "InternalError",
	}, name)
}

// ErrorOf returns the value that a host function throws when it returns err.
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

// takeException clears and returns the pending exception. It must run on the fiber, because the
// error's properties may be getters.
func (vm *VM) takeException() error {
	thrown := vm.value(lib.XJS_GetException(vm.c.tls, vm.c.context))
	if vm.turn.terminated != nil {
		thrown.Free()
		return vm.turn.terminated
	}
	e := &Exception{value: thrown}
	if thrown.IsObject() {
		e.Name, e.Message, e.Stack = vm.property(thrown, "name"), vm.property(thrown, "message"), vm.property(thrown, "stack")
	}
	if !thrown.IsObject() || lib.XJS_IsError(vm.c.tls, vm.c.context, thrown.js()) == 0 && e.Stack == "" {
		e.Name = ""
		if e.Message = thrown.Text(); thrown.IsObject() {
			e.Message = "an object that is not an Error"
		}
	}
	if thrown.kind() < 0 {
		runtime.AddCleanup(e, vm.freeQueue.add, thrown)
	}
	return e
}

// property returns a property as text, or "" if it is missing or throws.
func (vm *VM) property(o Value, name string) string {
	p, free := vm.cString(name)
	if p == 0 {
		return ""
	}
	defer free()
	v := lib.XJS_GetPropertyStr(vm.c.tls, vm.c.context, o.js(), p)
	if int32(v.Ftag) == lib.EJS_TAG_EXCEPTION {
		vm.clearException()
		return ""
	}
	value := vm.value(v)
	defer value.Free()
	if value.IsNullish() {
		return ""
	}
	return value.Text()
}

func (vm *VM) takeDeferredError() error {
	err := vm.turn.deferredErr
	vm.turn.deferredErr = nil
	return err
}
