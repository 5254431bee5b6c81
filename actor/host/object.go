package host

import (
	"net/http"
)

// unwrapObject returns the value that may implement the optional handler interfaces. actor.ClassOf
// wraps that value.
func unwrapObject(object http.Handler) any {
	if wrapped, ok := object.(interface{ Unwrap() any }); ok {
		return wrapped.Unwrap()
	}
	return object
}
