package main

// faultKind is a fault that affects one node. inject returns a function that heals it.
type faultKind struct {
	name   string
	inject func(p *simDriver, node string) (end func())
}

// faultKinds returns the network, disk and process faults.
func faultKinds() [][]faultKind {
	return [][]faultKind{
		{
			{"cut off", (*simDriver).isolate},
			{"inbound cut", (*simDriver).cutInbound},
			{"outbound cut", (*simDriver).cutOutbound},
			{"latency", (*simDriver).addLatency},
			{"inbound latency", (*simDriver).delayInboundThenCut},
			{"packet loss", (*simDriver).addPacketLoss},
			{"connections break", (*simDriver).resetConns},
		},
		{
			{"disk hangs", (*simDriver).hangDisk},
			{"power loss", (*simDriver).powerOff},
		},
		{
			{"killed", (*simDriver).kill},
			{"restarted", (*simDriver).stopGracefully},
			{"voter restart", (*simDriver).restartVoterInElection},
		},
	}
}

// injectRandomFaults injects a fault of one category, and sometimes of the others too, each on a
// random node. It returns a function that heals them.
func (p *simDriver) injectRandomFaults() (end func()) {
	var ends []func()
	kinds := faultKinds()
	first := p.sim.Random.IntN(len(kinds))
	for i := range kinds {
		if i > 0 && !p.chance(3) {
			continue
		}
		of := kinds[(first+i)%len(kinds)]
		kind, node := of[p.sim.Random.IntN(len(of))], p.pick()
		if node == "" {
			break
		}
		p.sim.coverage.fault(node, kind.name)
		ends = append(ends, kind.inject(p, node))
	}
	return func() {
		for _, end := range ends {
			end()
		}
	}
}

func (p *simDriver) hangDisk(name string) func() {
	p.logf("the disk of %s hangs", name)
	disk := p.sim.Node(name).Disk
	disk.Hang()
	return func() {
		p.logf("the disk of %s recovers", name)
		disk.Resume()
	}
}
