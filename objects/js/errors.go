package js

import (
	"errors"

	"github.com/holdfast-dev/holdfast/objects/js/internal/engine"
)

// maxCauses limits the length of a cause chain, which may be cyclic.
const maxCauses = 5

// thrownError is a copy of a JavaScript exception that is safe to use outside the VM.
type thrownError struct {
	Name    string // empty if the value is not an Error
	Message string
	Stack   string // with positions in the bundle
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

// thrown copies an exception out of the VM. It must be called in a turn.
func thrown(value engine.Value) *thrownError { return thrownWith(value, maxCauses) }

func thrownWith(value engine.Value, causes int) *thrownError {
	if !value.IsObject() {
		return &thrownError{Message: value.Text()}
	}
	t := &thrownError{Name: textOf(value, "name"), Message: textOf(value, "message"), Stack: textOf(value, "stack")}
	if t.Name == "" && t.Message == "" {
		t.Message = "a non-Error object was thrown"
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

// thrownOf converts any error of a turn to a thrownError.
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

// unavailable returns the exception for a Cloudflare API that Holdfast does not implement.
func unavailable(what string) error {
	return &engine.Error{Name: "Error", Message: what + " is not available yet in this version of Holdfast: docs/javascript.md lists the supported APIs"}
}
