package host

import (
	"net/http"
)

// made returns what a class made: an object with typed methods is wrapped, and its
// further abilities are its own.
func made(object http.Handler) any {
	if wrapped, ok := object.(interface{ Unwrap() any }); ok {
		return wrapped.Unwrap()
	}
	return object
}
