package local

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/diskfault"
	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/netfault"
	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/plan"
	"github.com/holdfast-dev/holdfast/internal/retry"
)

// A faultInjector injects one kind of fault. The caller must call a non-nil Undo even after an error.
type faultInjector func(ctx context.Context, c *Cluster, victims []*node) (plan.Undo, error)

func injectors() map[string]faultInjector {
	cut := netfault.Impairment{Cut: true}
	late := netfault.Impairment{Delay: 20 * time.Millisecond, Jitter: 40 * time.Millisecond}
	const share, bytesPerSecond = 0.05, 1 << 20
	return map[string]faultInjector{
		"kill":          each((*node).kill, startNode),
		"stop":          each((*node).stop, startNode),
		"force-stop":    each((*node).forceStop, startNode),
		"freeze":        each(sendSignal(syscall.SIGSTOP), sendSignal(syscall.SIGCONT)),
		"starve":        starve,
		"memory":        each(limitMemory, func(n *node) error { return errors.Join(n.stop(), n.start()) }),
		"disk-full":     each(fillDisk, freeDisk),
		"disk-lost":     each(loseDisk, startNode),
		"disk-corrupt":  each(corruptDisk, func(n *node) error { return errors.Join(loseDisk(n), n.start()) }),
		"disk-slow":     each(setDiskMode(diskfault.Slow), setDiskMode(diskfault.None)),
		"disk-hang":     each(setDiskMode(diskfault.Hang), setDiskMode(diskfault.None)),
		"disk-fail":     each(setDiskMode(diskfault.Fail), repairDisk),
		"power":         losePower,
		"clock-jump":    each(jumpClock, func(*node) error { return nil }),
		"clock-drift":   each(setDrift(clockDrift), setDrift(0)),
		"replace":       replaceNode,
		"restart-all":   restartAll,
		"grow":          grow,
		"scale-out":     scaleOut,
		"split":         splitShards,
		"rotate-key":    rotateKey,
		"upgrade":       upgrade,
		"quorum-lost":   loseQuorum,
		"rollback":      rollback,
		"partition":     impair(cut, both, toAll),
		"partition-out": impair(cut, out, toAll),
		"partition-one": impair(cut, both, toOne),
		"delay":         impair(late, both, toAll),
		"loss":          impair(netfault.Impairment{Loss: share}, both, toAll),
		"duplicate":     impair(netfault.Impairment{Duplicate: 4 * share}, both, toAll),
		"slow-link":     impair(netfault.Impairment{Rate: bytesPerSecond}, both, toAll),
	}
}

// Supports returns nil if this kind of fault can be injected, or an error that explains why not.
func (c *Cluster) Supports(_ context.Context, kind plan.Kind) error {
	switch {
	case kind.Network && c.cfg.Network == nil && !c.cfg.Instrumented:
		return errors.New("needs network namespaces when used with --binary or --upgrade-to")
	case slices.Contains([]string{"disk-slow", "disk-hang", "disk-fail", "power", "clock-jump", "clock-drift"}, kind.Name) &&
		!c.cfg.Instrumented:
		return errors.New("not supported with --binary or --upgrade-to")
	case kind.Name == "upgrade" && c.cfg.Upgrade == nil:
		return errors.New("needs --upgrade-to")
	case kind.Disaster() && (len(c.all()) != disasterNodes || c.cfg.Upgrade != nil):
		return errors.New("needs exactly three nodes, without --upgrade-to")
	case len(c.all()) < 3 && !slices.Contains(kind.Victims, plan.All):
		return errors.New("needs at least three nodes")
	}
	return nil
}

// Inject starts a fault and returns the affected nodes. If the fault targets [plan.Owner], it hits
// the node named by owner.
func (c *Cluster) Inject(ctx context.Context, f plan.Fault, owner string) (affected []string, undo plan.Undo, err error) {
	victims, err := c.victims(f.Victims, owner)
	if err != nil {
		return nil, nil, err
	}
	do, ok := injectors()[f.Kind]
	if !ok {
		return nil, nil, fmt.Errorf("fault %s is not supported on a local cluster", f.Kind)
	}
	for _, n := range victims {
		affected = append(affected, n.name)
	}
	undo, err = do(ctx, c, victims)
	return affected, undo, err
}

func (c *Cluster) victims(v plan.VictimSelector, owner string) (victims []*node, err error) {
	var names []string
	for _, n := range c.all() {
		names = append(names, n.name)
	}
	c.turn++
	names, err = v.Pick(names, c.turn, owner)
	for _, name := range names {
		victims = append(victims, c.named(name))
	}
	return victims, err
}

// each returns an injector that calls begin on all victims in parallel. Undoing the fault calls end on them.
func each(begin, end func(*node) error) faultInjector {
	return func(_ context.Context, _ *Cluster, victims []*node) (plan.Undo, error) {
		undo := func(context.Context) error { return plan.Parallel(victims, end) }
		return undo, plan.Parallel(victims, begin)
	}
}

func startNode(n *node) error { return n.start() }

func sendSignal(s syscall.Signal) func(*node) error {
	return func(n *node) error { return n.signal(s) }
}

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

// A CPU-starved process runs for starvedShare out of every starvedSlice, and is stopped otherwise.
const (
	starvedSlice = 50 * time.Millisecond
	starvedShare = 5 * time.Millisecond
)

// starve lets processes run for a tenth of the time, as on an overloaded machine.
func starve(_ context.Context, _ *Cluster, victims []*node) (plan.Undo, error) {
	starving, cancel := context.WithCancel(context.Background())
	ended := make(chan error)
	go func() {
		var err error
		for err == nil {
			err = plan.Parallel(victims, sendSignal(syscall.SIGSTOP))
			if !retry.Sleep(starving, starvedSlice-starvedShare) {
				break
			}
			err = errors.Join(err, plan.Parallel(victims, sendSignal(syscall.SIGCONT)))
			if !retry.Sleep(starving, starvedShare) {
				break
			}
		}
		ended <- err
	}()
	return func(context.Context) error {
		cancel()
		return errors.Join(<-ended, plan.Parallel(victims, sendSignal(syscall.SIGCONT)))
	}, nil
}

// Arguments of impair.
const (
	both = true  // both directions
	out  = false // only packets from the victim

	toAll = 0 // all peers
	toOne = 1
)

// impair returns an injector that impairs the links between the victims and their peers. Clients
// are not affected.
func impair(w netfault.Impairment, back bool, others int) faultInjector {
	return func(_ context.Context, c *Cluster, victims []*node) (plan.Undo, error) {
		set := func(w netfault.Impairment) error {
			for _, victim := range victims {
				peers := slices.DeleteFunc(slices.Clone(c.all()), func(n *node) bool { return n == victim })
				if others != toAll {
					peers = peers[:min(others, len(peers))]
				}
				for _, n := range peers {
					c.setImpairment(victim, n, w)
					if back {
						c.setImpairment(n, victim, w)
					}
				}
			}
			return plan.Parallel(c.all(), (*node).writeConditions)
		}
		return func(context.Context) error { return set(netfault.Impairment{}) }, set(w)
	}
}

// setImpairment impairs one direction of a link. If the nodes use in-process proxies, the change
// takes effect only when writeConditions is called.
func (c *Cluster) setImpairment(from, to *node, w netfault.Impairment) {
	if c.cfg.Network != nil {
		c.cfg.Network.Set(from.address, to.address, w)
		return
	}
	back := from.conditions.Links[to.hostPort(peerPort)].In
	for _, port := range []int{peerPort, gossipPort} {
		from.conditions.Links[to.hostPort(port)] = netfault.LinkImpairments{Out: w, In: back}
		to.conditions.Links[from.hostPort(port)] = netfault.LinkImpairments{Out: back, In: w}
	}
}
