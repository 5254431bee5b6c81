package js

import (
	"cmp"
	"slices"

	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// Limits on the properties that an exception takes to a calling stub. Further ones are left out.
const (
	maxErrorProperties    = 64
	maxErrorPropertyBytes = 1 << 20 // in total
)

// remoteError is the wire format of an exception sent to a calling stub. It omits the stack trace.
type remoteError struct {
	Name       string          `json:"name"`
	Message    string          `json:"message"`
	Code       string          `json:"code,omitempty"`       // the code of the actor.Error, if a Go class returned one
	Overloaded bool            `json:"overloaded,omitempty"` // the handler did not run
	Custom     bool            `json:"custom,omitempty"`     // Name is the program's own, and not that of a DOMException
	Properties []errorProperty `json:"properties,omitempty"`

	ofRuntime bool // not the refusal of a Go method; see actor.RuntimeError
}

// errorProperty is an own property of an exception.
type errorProperty struct {
	Name  string `json:"name"`
	Value []byte `json:"value"` // a structured clone
}

func remoteErrorOf(t *thrownError) remoteError {
	return remoteError{Name: t.Name, Message: t.Message, Custom: t.custom, Properties: t.properties}
}

// Error implements error.
func (e *remoteError) Error() string { return e.Name + ": " + e.Message }

func (e *remoteError) value(vm *engine.VM) engine.Value {
	var value engine.Value
	if e.Custom {
		value = vm.Error("Error", e.Message)
		value.SetHidden("name", vm.String(e.Name))
	} else {
		value = vm.Error(cmp.Or(e.Name, "Error"), e.Message)
	}
	if e.Overloaded {
		value.Set("overloaded", engine.Bool(true))
		return value
	}
	for _, p := range e.Properties {
		switch property, err := vm.Decode(p.Value); {
		case err != nil: // the exception itself matters more
		case p.Name == "cause":
			value.SetHidden(p.Name, property)
		default:
			value.Set(p.Name, property)
		}
	}
	if !e.ofRuntime {
		value.Set("remote", engine.Bool(true))
	}
	if e.Code != "" {
		value.Set("code", vm.String(e.Code))
	}
	return value
}

// hasCustomName reports whether an exception has a name that no built-in class would give it.
func hasCustomName(exception engine.Value, name string) bool {
	if slices.Contains([]string{"", "Error", "EvalError", "RangeError", "ReferenceError", "SyntaxError", "TypeError", "URIError"}, name) {
		return false
	}
	constructor, err := exception.Get("constructor")
	defer constructor.Free()
	return err != nil || !constructor.IsObject() || textOf(constructor, "name") != "DOMException"
}

// propertiesOf copies the cause and the own enumerable properties of an exception, as far as they
// can be cloned.
//
// It leaves out the properties that tell a caller whether to retry. They describe a call that the
// handler made, and say nothing about what the handler did before.
func propertiesOf(exception engine.Value) (properties []errorProperty) {
	names, _ := exception.Keys() // none if a proxy throws
	names = slices.DeleteFunc(names, func(name string) bool {
		return slices.Contains([]string{"name", "message", "stack", "cause", "remote", "retryable", "overloaded", "durableObjectReset"}, name)
	})
	room := maxErrorPropertyBytes
	for _, name := range append(names[:min(len(names), maxErrorProperties)], "cause") {
		value, err := exception.Get(name)
		if err == nil && room > 0 && (name != "cause" || !value.IsUndefined()) {
			if data, err := value.Encode(engine.EncodeOptions{Limit: room}); err == nil {
				properties, room = append(properties, errorProperty{name, data}), room-len(data)
			}
		}
		value.Free()
	}
	return properties
}
