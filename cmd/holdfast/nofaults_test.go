//go:build !faults

package main

import (
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/transport/relay"
)

func (f *injectedBugs) breakCluster(*cluster.Config) {}
func (f *injectedBugs) breakHost(*host.Config)       {}
func (f *injectedBugs) breakRelay(*relay.Config)     {}
