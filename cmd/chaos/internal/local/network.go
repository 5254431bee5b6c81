package local

import (
	"context"
	"slices"

	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/plan"
	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/wire"
)

// Arguments of impair.
const (
	both = true  // both directions
	out  = false // only packets from the victim

	toAll = 0 // all peers
	toOne = 1
)

// impair returns an injector that impairs the links between the victims and their peers. Clients
// are not affected.
func impair(w wire.Impairment, back bool, others int) injector {
	return func(_ context.Context, c *Cluster, victims []*node) (plan.Undo, error) {
		set := func(w wire.Impairment) error {
			for _, victim := range victims {
				peers := slices.DeleteFunc(slices.Clone(c.all()), func(n *node) bool { return n == victim })
				if others != toAll {
					peers = peers[:min(others, len(peers))]
				}
				for _, n := range peers {
					c.setImpairment(victim, n, w)
					if back {
						c.setImpairment(n, victim, w)
					}
				}
			}
			return plan.Parallel(c.all(), (*node).writeConditions)
		}
		return func(context.Context) error { return set(wire.Impairment{}) }, set(w)
	}
}

// setImpairment impairs one direction of a link. With proxies, it takes effect after
// writeConditions.
func (c *Cluster) setImpairment(from, to *node, w wire.Impairment) {
	if c.cfg.Network != nil {
		c.cfg.Network.Set(from.address, to.address, w)
		return
	}
	back := from.conditions.Links[to.hostPort(peerPort)].In
	for _, port := range []int{peerPort, gossipPort} {
		from.conditions.Links[to.hostPort(port)] = wire.Link{Out: w, In: back}
		to.conditions.Links[from.hostPort(port)] = wire.Link{Out: back, In: w}
	}
}
