//go:build !faults

package transport

import (
	"github.com/holdfast-dev/holdfast/actor/fault"
	"github.com/holdfast-dev/holdfast/transport/relay"
)

// withBug has no effect without the faults build tag.
func withBug(cfg relay.Config, _ fault.Fault) relay.Config { return cfg }
