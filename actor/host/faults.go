//go:build faults

package host

import "github.com/holdfast-dev/holdfast/actor/fault"

// WithFaults returns the configuration of a host that makes those mistakes.
func (c Config) WithFaults(all ...fault.Fault) Config {
	c.fault = fault.Of(all...)
	return c
}
