package js

import (
	"errors"

	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// maxCauses bounds how far the causes of an error are followed: they may form a circle.
const maxCauses = 5

// thrownError is what a script has thrown, taken out of its VM.
type thrownError struct {
	Name    string // "" if it is no error
	Message string
	Stack   string // with places in the bundle
	Cause   *thrownError
}

// Error returns name and message, as JavaScript would.
func (t *thrownError) Error() string {
	switch {
	case t.Name == "":
		return t.Message
	case t.Message == "":
		return t.Name
	}
	return t.Name + ": " + t.Message
}

// thrown takes what was thrown out of the VM. It runs in a turn.
func thrown(value engine.Value) *thrownError { return thrownWith(value, maxCauses) }

func thrownWith(value engine.Value, causes int) *thrownError {
	if !value.IsObject() {
		return &thrownError{Message: value.Text()}
	}
	t := &thrownError{Name: textOf(value, "name"), Message: textOf(value, "message"), Stack: textOf(value, "stack")}
	if t.Name == "" && t.Message == "" {
		t.Message = "an object that is no error was thrown"
	}
	cause, _ := value.Get("cause") // undefined if a getter throws
	defer cause.Free()
	if !cause.IsNullish() && causes > 0 {
		t.Cause = thrownWith(cause, causes-1)
	}
	return t
}

// textOf returns the text of a property, and "" if there is none or it cannot be read.
func textOf(object engine.Value, name string) string {
	property, err := object.Get(name)
	defer property.Free()
	if err != nil || property.IsNullish() {
		return ""
	}
	return property.Text()
}

// thrownOf returns any error of a turn as one that was thrown.
func thrownOf(err error) *thrownError {
	if t, ok := errors.AsType[*thrownError](err); ok {
		return t
	}
	if e, ok := errors.AsType[*engine.Exception](err); ok {
		return &thrownError{Name: e.Name, Message: e.Message, Stack: e.Stack}
	}
	if e, ok := errors.AsType[*engine.Error](err); ok {
		return &thrownError{Name: e.Name, Message: e.Message}
	}
	return &thrownError{Name: "Error", Message: err.Error()}
}

// unavailable returns what is thrown where the original has more.
func unavailable(what string) error {
	return &engine.Error{Name: "Error", Message: what + " is not available yet in this version of Holdfast: docs/javascript.md lists what is"}
}
