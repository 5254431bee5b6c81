package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/clustersim"
	"github.com/holdfast-dev/holdfast/internal/retry"
	"github.com/holdfast-dev/holdfast/placement"
)

// simDriver injects faults into a simulation. The seed determines which fault hits which node and
// when; see TestClusterSeedRepeats. The times can shift if an isolated node is slow to stop. A run's
// result also depends on goroutine scheduling, select order, and the nodes' random timeouts and IDs.
type simDriver struct {
	sim       *simulation
	plan      simPlan
	faultFree bool // if set, no faults are injected and no request may fail
	load      *simLoad
	round     int            // current round of faults
	log       []string       // for failure reports
	heals     []func()       // functions that heal the active faults, oldest first
	now       time.Duration  // scheduled end of the last pause
	requests  sync.WaitGroup // to split shards
}

// Timing of a run.
const (
	faultRounds      = 6
	stopAllowance    = 2 * time.Second // allowance for a graceful stop
	scheduleQuantum  = 5 * time.Second // a run that falls behind schedule resumes at the next multiple of this duration
	minFaultDuration = 200 * time.Millisecond
	maxFaultDuration = 3 * time.Second
)

func (p *simDriver) logf(format string, args ...any) {
	p.log = append(p.log, fmt.Sprintf("%8.3f  ", time.Since(p.sim.started).Seconds())+fmt.Sprintf(format, args...))
}

func (p *simDriver) String() string { return strings.Join(p.log, "\n") }

// chance returns true with probability 1/n.
func (p *simDriver) chance(n int) bool { return p.sim.Random.IntN(n) == 0 }

// between returns a random duration.
func (p *simDriver) between(least, most time.Duration) time.Duration {
	return least + time.Duration(p.sim.Random.Int64N(int64(most-least)))
}

// pause sleeps until d has passed since the scheduled end of the previous pause. Time spent between
// pauses therefore does not shift the schedule, which depends only on the seed.
func (p *simDriver) pause(d time.Duration) {
	p.now += d
	if now := time.Since(p.sim.started); p.now < now {
		p.now = now.Truncate(scheduleQuantum) + scheduleQuantum
	}
	time.Sleep(p.now - time.Since(p.sim.started))
}

// startedNodes returns the nodes that are running or still starting. Leaving out the starting nodes
// would make the result depend on timing as well as on the seed.
func (p *simDriver) startedNodes(except string) []string {
	return slices.DeleteFunc(p.sim.Names(), func(name string) bool { return name == except || p.sim.Node(name).Host() == nil })
}

// pick returns a random started node, or "".
func (p *simDriver) pick() string {
	started := p.startedNodes("")
	if len(started) == 0 {
		return ""
	}
	return started[p.sim.Random.IntN(len(started))]
}

// runFaults runs count rounds of possibly overlapping faults.
func (p *simDriver) runFaults(count int) {
	if p.faultFree {
		return
	}
	p.pause(0)
	for range count {
		if seed, ok := p.plan.seedAt(p.round); ok {
			p.sim.Random = clustersim.NewRand(seed)
		}
		p.round++
		p.sim.coverage.startRound(p.round)
		if len(p.heals) == 0 && p.chance(3) {
			p.doubleShards()
		}
		p.heals = append(p.heals, p.injectRandomFaults())
		p.pause(p.between(minFaultDuration, maxFaultDuration))
		for len(p.heals) > 0 && (len(p.heals) > 1 || !p.chance(3)) {
			p.healOldest()
		}
	}
	for len(p.heals) > 0 {
		p.healOldest()
	}
}

// simMaxShards limits the splits of a run.
const simMaxShards = 4 * clustersim.Shards

// doubleShards asks a node to split the shards, and returns at a random moment during the splits. The request is
// repeated for a while, because the cluster may still be recovering from the last fault.
func (p *simDriver) doubleShards() {
	name := p.pick()
	if name == "" {
		return
	}
	p.logf("%s is asked to double the shards", name)
	if n := p.sim.Node(name); n.Running() != nil {
		node := n.Internals().Cluster
		p.requests.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), 2*maxFaultDuration)
			defer cancel()
			shards := min(placement.Doubled(node.Shards()), simMaxShards)
			for again := true; again; {
				again = node.GrowShards(ctx, shards) != nil && retry.Sleep(ctx, minFaultDuration)
			}
		})
	}
	p.pause(p.between(0, time.Second))
}

func (p *simDriver) healOldest() {
	end := p.heals[0]
	p.heals = p.heals[1:]
	end()
}

// setLinks changes the links between a node and all others.
func (p *simDriver) setLinks(name string, out, in func(*clustersim.LinkConfig)) {
	for _, other := range p.sim.Names() {
		if other == name {
			continue
		}
		p.sim.Network.Set(name, other, out)
		p.sim.Network.Set(other, name, in)
	}
}

// degradeLinks is like setLinks, but logs the fault and returns a function that heals it.
func (p *simDriver) degradeLinks(what, name string, out, in func(*clustersim.LinkConfig)) func() {
	p.logf("%s %s", name, what)
	p.setLinks(name, out, in)
	usual := p.sim.Network.Default
	return func() {
		p.logf("links of %s are healed", name)
		p.setLinks(name, func(w *clustersim.LinkConfig) { *w = usual }, func(w *clustersim.LinkConfig) { *w = usual })
	}
}

func unchanged(*clustersim.LinkConfig)   {}
func cutOff(w *clustersim.LinkConfig)    { w.Cut = true }
func lossyLink(w *clustersim.LinkConfig) { w.Jitter, w.Loss = 40*time.Millisecond, 0.15 }

func (p *simDriver) randomDelay() func(*clustersim.LinkConfig) {
	d := p.between(20*time.Millisecond, 450*time.Millisecond)
	return func(w *clustersim.LinkConfig) { w.Delay = d }
}

func (p *simDriver) isolate(name string) func() {
	return p.degradeLinks("is cut off", name, cutOff, cutOff)
}

func (p *simDriver) cutInbound(name string) func() {
	return p.degradeLinks("cannot receive", name, unchanged, cutOff)
}

func (p *simDriver) cutOutbound(name string) func() {
	return p.degradeLinks("cannot send", name, cutOff, unchanged)
}

func (p *simDriver) addLatency(name string) func() {
	return p.degradeLinks("has high latency", name, p.randomDelay(), p.randomDelay())
}

// delayInboundThenCut delays a node's inbound traffic and then cuts its outbound traffic. The node
// still receives delayed responses after its peers have stopped hearing from it.
func (p *simDriver) delayInboundThenCut(name string) func() {
	end := p.degradeLinks("has inbound latency", name, unchanged, p.randomDelay())
	p.pause(p.between(minFaultDuration, maxFaultDuration/2))
	p.logf("%s cannot send", name)
	p.setLinks(name, cutOff, unchanged)
	return end
}

func (p *simDriver) addPacketLoss(name string) func() {
	return p.degradeLinks("has packet loss", name, lossyLink, lossyLink)
}

func (p *simDriver) resetConns(name string) func() {
	p.logf("all connections of %s break", name)
	p.sim.Node(name).Host().ResetConns()
	return func() {}
}

func (p *simDriver) kill(name string) func()     { return p.crash(name, false) }
func (p *simDriver) powerOff(name string) func() { return p.crash(name, true) }

func (p *simDriver) crash(name string, power bool) func() {
	p.logf("%s crashes, power loss: %v", name, power)
	p.sim.Node(name).Crash(power)
	if p.chance(3) {
		p.start(name)
	}
	return func() { p.start(name) }
}

func (p *simDriver) stopGracefully(name string) func() {
	p.logf("%s stops", name)
	p.sim.Node(name).Stop()
	p.pause(stopAllowance)
	return func() { p.start(name) }
}

func (p *simDriver) start(name string) {
	if n := p.sim.Node(name); n.Host() == nil {
		p.logf("%s starts", name)
		n.StartAsync()
	}
}

// restartVoterInElection isolates a node and restarts another node during the resulting election.
// The restarted node forgets which leader it followed.
func (p *simDriver) restartVoterInElection(name string) func() {
	end := p.isolate(name)
	p.pause(p.between(300*time.Millisecond, 900*time.Millisecond))
	if others := p.startedNodes(name); len(others) > 0 {
		voter := others[p.sim.Random.IntN(len(others))]
		p.crash(voter, p.chance(2))
		p.start(voter)
	}
	return end
}

// threeNodes runs random faults on a cluster of fixed size.
func (p *simDriver) threeNodes() error {
	if err := p.sim.Form("a", "b", "c"); err != nil {
		return err
	}
	p.load = p.sim.startDefaultLoad("a", "b", "c")
	p.runFaults(p.plan.rounds(faultRounds))
	return nil
}

// growth runs random faults while the cluster scales from 1 to 3 to 5 to 3 nodes.
func (p *simDriver) growth() error {
	if err := p.sim.Form("a"); err != nil {
		return err
	}
	p.load = p.sim.startDefaultLoad("a")
	p.load.setStrict(p.faultFree)
	names := []string{"a", "b", "c", "d", "e"}
	for _, size := range []int{3, 5} {
		for _, name := range names[size-2 : size] {
			p.logf("%s joins", name)
			p.sim.Add(name, 0, names[:size]...).StartAsync()
		}
		p.load.setGateways(names[:size]...)
		p.runFaults(1)
		if err := p.healAndSettle(names[:size]); err != nil {
			return err
		}
	}
	for range 2 {
		leaves := names[p.sim.Random.IntN(len(names))]
		names = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return name == leaves })
		p.load.setGateways(names...)
		p.logf("decommissioning %s", leaves)
		p.sim.generations.advance(leaves, true) // a decommissioned gateway may lose its sockets
		if err := p.decommission(names[0], leaves); err != nil {
			return err
		}
		p.runFaults(1)
	}
	if err := p.healAndSettle(names); err != nil {
		return err
	}
	if err := p.removeOthers(names); err != nil {
		return err
	}
	p.runFaults(p.plan.rounds(p.round) - p.round)
	return nil
}

// healAndSettle heals the network, starts all nodes, and waits until exactly the named nodes are members.
func (p *simDriver) healAndSettle(names []string) error {
	p.sim.Heal()
	for _, name := range p.sim.Names() {
		p.start(name)
	}
	err := p.sim.Eventually(fmt.Sprint("a cluster of ", names), 2*time.Minute, func() error { return p.sim.Settled(names...) })
	p.pause(0)
	p.logf("the cluster has settled on %v", names)
	return err
}

func (p *simDriver) decommission(via, name string) error {
	return p.sim.Eventually("decommission "+name, time.Minute, func() error {
		n := p.sim.Node(via)
		if n.Running() == nil {
			return fmt.Errorf("%s does not serve", via)
		}
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		return n.Internals().Cluster.Decommission(ctx, placement.NodeID(name), false)
	})
}

// removeOthers stops and removes the decommissioned nodes.
func (p *simDriver) removeOthers(stay []string) error {
	for _, name := range p.sim.Names() {
		n := p.sim.Node(name)
		if slices.Contains(stay, name) {
			continue
		}
		if err := p.checkDecommissioned(n); err != nil {
			return err
		}
		n.Stop()
		p.sim.Remove(name)
	}
	return nil
}

// checkDecommissioned checks that a decommissioned node holds no replicas. A node that never learned
// of its decommission may keep its replicas, but must then refuse to restart.
func (p *simDriver) checkDecommissioned(n *clustersim.Node) error {
	err := p.sim.Eventually(n.Name()+" gives its replicas up", 10*time.Second, func() error {
		if n.Running() != nil && len(n.Internals().Cluster.Status().Shards) > 0 {
			return fmt.Errorf("it holds %d", len(n.Internals().Cluster.Status().Shards))
		}
		return nil
	})
	if err == nil {
		return nil
	}
	p.logf("%s missed its decommission and restarts", n.Name())
	n.Crash(false)
	n.StartAsync()
	if n.Wait(time.Minute) == nil {
		return fmt.Errorf("a node that has left starts: %w", err)
	}
	return nil
}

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

// injectRandomFaults injects a network, disk or process fault on a random node. Sometimes it adds
// faults from the other two categories. It returns a function that heals all these faults.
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
