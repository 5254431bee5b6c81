package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/clustertest"
	"github.com/holdfast-dev/holdfast/placement"
)

// plot is what happens to a simulation, chosen by its seed: the same to the same nodes at the
// same times (TestClusterSeedRepeats), but where a node that is cut off takes long to stop.
// What comes of it also depends on the scheduler: on which of the goroutines that are ready
// at one moment goes first, on which ready case a select takes, and on the time-outs and IDs
// that the libraries and nodes draw at random.
type plot struct {
	sim   *simulation
	plan  plan
	quiet bool // no faults, and no call may fail
	load  *simLoad
	round int           // of faults, the present one
	story []string      // what happened, for whoever has to find out why
	ends  []func()      // of faults that have begun
	now   time.Duration // since the simulation began, when the last pause ended
}

// Lengths of a plot.
const (
	plotFaults = 6               // rounds
	plotStop   = 2 * time.Second // for a node to stop in order
	plotCatch  = 5 * time.Second // after a fault that took longer than planned, the plot goes on at a multiple of it
	faultLeast = 200 * time.Millisecond
	faultMost  = 3 * time.Second
)

func (p *plot) tell(format string, args ...any) {
	p.story = append(p.story, fmt.Sprintf("%8.3f  ", time.Since(p.sim.begun).Seconds())+fmt.Sprintf(format, args...))
}

// String tells the story.
func (p *plot) String() string { return strings.Join(p.story, "\n") }

// chance says yes in one of n cases.
func (p *plot) chance(n int) bool { return p.sim.Random.IntN(n) == 0 }

// between returns a time.
func (p *plot) between(least, most time.Duration) time.Duration {
	return least + time.Duration(p.sim.Random.Int64N(int64(most-least)))
}

// pause lets time pass since the last pause, whatever the cluster has taken of it, so that
// what happens when is up to the seed.
func (p *plot) pause(d time.Duration) {
	p.now += d
	if now := time.Since(p.sim.begun); p.now < now {
		p.now = now.Truncate(plotCatch) + plotCatch
	}
	time.Sleep(p.now - time.Since(p.sim.begun))
}

// begun returns the nodes that run but for one, whether they serve already or not: how long
// a start takes is not up to the seed.
func (p *plot) begun(except string) []string {
	return slices.DeleteFunc(p.sim.Names(), func(name string) bool { return name == except || p.sim.Node(name).Host() == nil })
}

// pick returns one of the nodes that run, or "".
func (p *plot) pick() string {
	begun := p.begun("")
	if len(begun) == 0 {
		return ""
	}
	return begun[p.sim.Random.IntN(len(begun))]
}

// troubles lets faults come and go, some of them at the same time.
func (p *plot) troubles(count int) {
	if p.quiet {
		return
	}
	p.pause(0)
	for range count {
		if seed, ok := p.plan.dice(p.round); ok {
			p.sim.Random = clustertest.NewRand(seed)
		}
		p.round++
		p.sim.coverage.begin(p.round)
		p.ends = append(p.ends, p.strike())
		p.pause(p.between(faultLeast, faultMost))
		for len(p.ends) > 0 && (len(p.ends) > 1 || !p.chance(3)) {
			p.endOldest()
		}
	}
	for len(p.ends) > 0 {
		p.endOldest()
	}
}

func (p *plot) endOldest() {
	end := p.ends[0]
	p.ends = p.ends[1:]
	end()
}

// around changes the weather between a node and all others.
func (p *plot) around(name string, out, in func(*clustertest.LinkConfig)) {
	for _, other := range p.sim.Names() {
		if other == name {
			continue
		}
		p.sim.Network.Set(name, other, out)
		p.sim.Network.Set(other, name, in)
	}
}

// weathered changes the weather around a node until the end.
func (p *plot) weathered(what, name string, out, in func(*clustertest.LinkConfig)) func() {
	p.tell("%s %s", name, what)
	p.around(name, out, in)
	usual := p.sim.Network.Default
	return func() {
		p.tell("%s is well again", name)
		p.around(name, func(w *clustertest.LinkConfig) { *w = usual }, func(w *clustertest.LinkConfig) { *w = usual })
	}
}

func same(*clustertest.LinkConfig)         {}
func cutOff(w *clustertest.LinkConfig)     { w.Cut = true }
func overtaking(w *clustertest.LinkConfig) { w.Jitter, w.Loss = 40*time.Millisecond, 0.15 }

func (p *plot) late() func(*clustertest.LinkConfig) {
	d := p.between(20*time.Millisecond, 450*time.Millisecond)
	return func(w *clustertest.LinkConfig) { w.Delay = d }
}

func (p *plot) apart(name string) func() { return p.weathered("is cut off", name, cutOff, cutOff) }

func (p *plot) deaf(name string) func() { return p.weathered("hears nobody", name, same, cutOff) }

func (p *plot) mute(name string) func() {
	return p.weathered("is heard by nobody", name, cutOff, same)
}

func (p *plot) slow(name string) func() {
	return p.weathered("is far away", name, p.late(), p.late())
}

// slowHome makes only the way to the node long, and then cuts it off: answers
// to what it sent are still coming.
func (p *plot) slowHome(name string) func() {
	end := p.weathered("hears late", name, same, p.late())
	p.pause(p.between(faultLeast, faultMost/2))
	p.tell("%s is heard by nobody", name)
	p.around(name, cutOff, same)
	return end
}

func (p *plot) lossy(name string) func() {
	return p.weathered("has bad lines", name, overtaking, overtaking)
}

// broken breaks all connections of a node.
func (p *plot) broken(name string) func() {
	p.tell("all connections of %s break", name)
	p.sim.Node(name).Host().ResetConns()
	return func() {}
}

func (p *plot) killed(name string) func()    { return p.crashed(name, false) }
func (p *plot) powerless(name string) func() { return p.crashed(name, true) }

func (p *plot) crashed(name string, power bool) func() {
	p.tell("%s crashes, power loss: %v", name, power)
	p.sim.Node(name).Crash(power)
	if p.chance(3) {
		p.start(name)
	}
	return func() { p.start(name) }
}

// restarted stops a node in order.
func (p *plot) restarted(name string) func() {
	p.tell("%s stops", name)
	p.sim.Node(name).Stop()
	p.pause(plotStop)
	return func() { p.start(name) }
}

func (p *plot) start(name string) {
	if n := p.sim.Node(name); n.Host() == nil {
		p.tell("%s starts", name)
		n.StartAsync()
	}
}

// forgetful cuts an owner off, and crashes a node that has just voted for
// another, or is about to, so that it starts at once without a memory of whom it
// followed.
func (p *plot) forgetful(name string) func() {
	end := p.apart(name)
	p.pause(p.between(300*time.Millisecond, 900*time.Millisecond))
	if others := p.begun(name); len(others) > 0 {
		voter := others[p.sim.Random.IntN(len(others))]
		p.crashed(voter, p.chance(2))
		p.start(voter)
	}
	return end
}

// threeNodes plays with a cluster of a fixed size.
func (p *plot) threeNodes() error {
	if err := p.sim.Form("a", "b", "c"); err != nil {
		return err
	}
	p.load = p.sim.load("a", "b", "c")
	p.troubles(p.plan.rounds(plotFaults))
	return nil
}

// growth plays with a cluster that grows from one node to three and five and
// shrinks to three again.
func (p *plot) growth() error {
	if err := p.sim.Form("a"); err != nil {
		return err
	}
	p.load = p.sim.load("a")
	p.load.demand(p.quiet)
	names := []string{"a", "b", "c", "d", "e"}
	for _, size := range []int{3, 5} {
		for _, name := range names[size-2 : size] {
			p.tell("%s joins", name)
			p.sim.Add(name, 0, names[:size]...).StartAsync()
		}
		p.load.ask(names[:size]...)
		p.troubles(1)
		if err := p.reach(names[:size]); err != nil {
			return err
		}
	}
	for range 2 {
		leaves := names[p.sim.Random.IntN(len(names))]
		names = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return name == leaves })
		p.load.ask(names...)
		p.tell("%s shall leave", leaves)
		p.sim.lives.end(leaves, true) // a gateway that is no node any more is over
		if err := p.decommission(names[0], leaves); err != nil {
			return err
		}
		p.troubles(1)
	}
	if err := p.reach(names); err != nil {
		return err
	}
	if err := p.letGo(names); err != nil {
		return err
	}
	p.troubles(p.plan.rounds(p.round) - p.round)
	return nil
}

// reach waits, with all faults over, until the cluster is of those nodes.
func (p *plot) reach(names []string) error {
	p.sim.Heal()
	for _, name := range p.sim.Names() {
		p.start(name)
	}
	err := p.sim.Eventually(fmt.Sprint("a cluster of ", names), 2*time.Minute, func() error { return p.sim.Settled(names...) })
	p.pause(0)
	p.tell("the cluster is of %v", names)
	return err
}

func (p *plot) decommission(by, name string) error {
	return p.sim.Eventually("decommission "+name, time.Minute, func() error {
		n := p.sim.Node(by)
		if n.Running() == nil {
			return fmt.Errorf("%s does not serve", by)
		}
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		return n.Internals().Cluster.Decommission(ctx, placement.NodeID(name), false)
	})
}

// letGo stops the nodes that have left.
func (p *plot) letGo(stay []string) error {
	for _, name := range p.sim.Names() {
		n := p.sim.Node(name)
		if slices.Contains(stay, name) {
			continue
		}
		if err := p.emptied(n); err != nil {
			return err
		}
		n.Stop()
		p.sim.Remove(name)
	}
	return nil
}

// emptied checks that a node that has left holds nothing any more. One that was
// away when it was let go hears of it at its next start, which fails.
func (p *plot) emptied(n *clustertest.Node) error {
	err := p.sim.Eventually(n.Name()+" gives its replicas up", 10*time.Second, func() error {
		if n.Running() != nil && len(n.Internals().Cluster.Status().Shards) > 0 {
			return fmt.Errorf("it holds %d", len(n.Internals().Cluster.Status().Shards))
		}
		return nil
	})
	if err == nil {
		return nil
	}
	p.tell("%s does not know that it has left, and starts again", n.Name())
	n.Crash(false)
	n.StartAsync()
	if n.Wait(time.Minute) == nil {
		return fmt.Errorf("a node that has left starts: %w", err)
	}
	return nil
}
