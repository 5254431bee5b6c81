package transport

import (
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/gateway"
)

// Dispatcher delivers requests and messages to objects. forward.Router implements it.
type Dispatcher interface {
	gateway.Dispatcher

	// IDs returns the ID source of a class, or false if the class is unknown.
	IDs(class string) (record.IDSource, bool)
}
