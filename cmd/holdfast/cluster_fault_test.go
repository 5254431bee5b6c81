package main

// trouble is a kind of fault around a node. begin returns what ends it.
type trouble struct {
	name  string
	begin func(p *plot, node string) (end func())
}

// troublesOf returns the kinds of faults by what fails: lines, disks, processes.
func troublesOf() [][]trouble {
	return [][]trouble{
		{
			{"cut off", (*plot).apart},
			{"deaf", (*plot).deaf},
			{"mute", (*plot).mute},
			{"far away", (*plot).slow},
			{"hears late", (*plot).slowHome},
			{"bad lines", (*plot).lossy},
			{"connections break", (*plot).broken},
		},
		{
			{"disk hangs", (*plot).stalled},
			{"power loss", (*plot).powerless},
		},
		{
			{"killed", (*plot).killed},
			{"restarted", (*plot).restarted},
			{"a voter forgets", (*plot).forgetful},
		},
	}
}

// strike has one thing fail, and maybe others at the same time, each around a node of its
// own choice, and returns what ends it all.
func (p *plot) strike() (end func()) {
	var ends []func()
	kinds := troublesOf()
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
		ends = append(ends, kind.begin(p, node))
	}
	return func() {
		for _, end := range ends {
			end()
		}
	}
}

// stalled lets nothing that a node writes reach its disk.
func (p *plot) stalled(name string) func() {
	p.tell("the disk of %s hangs", name)
	disk := p.sim.Node(name).Disk
	disk.Hang()
	return func() {
		p.tell("the disk of %s goes on", name)
		disk.Resume()
	}
}
