package record

import (
	"github.com/holdfast-dev/holdfast/actor"
)

// Target says which object an event is for.
type Target struct {
	Class string // IDSource.IDName of the class, which outlasts the name that people call it by
	ID    actor.ID
	Name  string // "" when the object was reached by its ID
}
