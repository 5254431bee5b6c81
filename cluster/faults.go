//go:build faults

package cluster

import "github.com/holdfast-dev/holdfast/cluster/fault"

// WithFaults returns a copy of c with the given bugs injected.
func (c Config) WithFaults(all ...fault.Fault) Config {
	c.faults = fault.Of(all...)
	return c
}
