//go:build faults

package main

import (
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/transport/relay"
)

func (f *injectedBugs) breakCluster(c *cluster.Config) { *c = c.WithFaults(f.cluster...) }
func (f *injectedBugs) breakHost(c *host.Config)       { *c = c.WithFaults(f.actor...) }
func (f *injectedBugs) breakRelay(c *relay.Config)     { *c = c.WithFaults(f.actor...) }
