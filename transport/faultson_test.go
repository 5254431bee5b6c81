//go:build faults

package transport

import (
	"github.com/holdfast-dev/holdfast/actor/fault"
	"github.com/holdfast-dev/holdfast/transport/relay"
)

// withBug injects a bug into the relay.
func withBug(cfg relay.Config, bug fault.Fault) relay.Config { return cfg.WithFaults(bug) }
