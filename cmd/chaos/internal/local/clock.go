package local

import "time"

const (
	clockJump = time.Hour
	// clockDrift is half of the drift that leases tolerate. A slow clock is the dangerous case,
	// because it extends leases.
	clockDrift = -0.05
)

func jumpClock(n *node) error {
	n.conditions.Ahead += clockJump
	return n.writeConditions()
}

func setDrift(share float64) func(*node) error {
	return func(n *node) error {
		n.conditions.Drift = share
		return n.writeConditions()
	}
}
