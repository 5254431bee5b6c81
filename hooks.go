package holdfast

import (
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/store"
	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/transport/relay"
)

// TestHooks are for the tests of Holdfast itself, which look inside a node and break its
// promises on purpose, to see that they would notice. No program needs them.
type TestHooks struct {
	// Cluster, Host and Relay change the configurations of a node's parts.
	Cluster func(*cluster.Config)
	Host    func(*actor.Config)
	Relay   func(*relay.Config)
	// Opened gets the node's parts before clients are served.
	Opened func(*cluster.Node, *actor.Host, *store.Store)
}

// changed returns a configuration after a hook, which may be nil.
func changed[Config any](c Config, hook func(*Config)) Config {
	if hook != nil {
		hook(&c)
	}
	return c
}
