//go:build !linux

package raftnet

import "time"

// LeaseClock is the clock for leases and tickets. This platform uses the wall clock, which advances
// while the machine is suspended. It must never be set back on a cluster node.
func LeaseClock() time.Duration { return time.Duration(time.Now().UnixNano()) }
