//go:build faults

package host

import "github.com/holdfast-dev/holdfast/actor/fault"

// WithFaults returns a copy of the configuration with injected bugs.
func (c Config) WithFaults(all ...fault.Fault) Config {
	c.fault = fault.Of(all...)
	return c
}
