package record

import (
	"github.com/holdfast-dev/holdfast/actor"
)

// Target is the address of an object.
type Target struct {
	Class string // the class's IDName, which survives renaming the class
	ID    actor.ID
	Name  string // empty if the object was addressed by ID
}
