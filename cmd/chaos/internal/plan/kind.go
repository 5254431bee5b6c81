package plan

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Undo ends a fault. It may be slow, and must be called even if the injection was canceled.
type Undo func(ctx context.Context) error

// VictimSelector selects the nodes that a fault affects.
type VictimSelector string

// Predefined victim selectors. A selector can also be the name of a node, or an object such as
// ChatRoom/lobby, which selects the node that owns the object.
const (
	ClusterWide VictimSelector = "cluster"  // a cluster-wide operation
	Any         VictimSelector = "any"      // one node
	Owner       VictimSelector = "owner"    // a node that owns a shard
	Majority    VictimSelector = "majority" // more than half of the nodes
	All         VictimSelector = "all"
)

// Object returns the class and name in a selector of the form Class/name. ok is false for other selectors.
func (v VictimSelector) Object() (class, name string, ok bool) { return strings.Cut(string(v), "/") }

func (v VictimSelector) breaksQuorum() bool { return v == Majority || v == All }

// Pick selects victims from nodes, which must not be empty. Callers increment turn for each fault,
// so that successive faults hit different nodes. The [Owner] selector picks the node named by
// owner, or any node if owner is empty.
func (v VictimSelector) Pick(nodes []string, turn int, owner string) ([]string, error) {
	if v == Owner {
		v = Any
		if owner != "" {
			v = VictimSelector(owner)
		}
	}
	first := turn % len(nodes)
	turned := slices.Concat(nodes[first:], nodes[:first])
	switch v {
	case ClusterWide:
		return nil, nil
	case All:
		return turned, nil
	case Majority:
		return turned[:len(turned)/2+1], nil
	case Any:
		return turned[:1], nil
	default:
		if !slices.Contains(nodes, string(v)) {
			return nil, fmt.Errorf("unknown node %q", v)
		}
		return []string{string(v)}, nil
	}
}

// Kind is a kind of fault.
type Kind struct {
	Name        string
	Description string
	Victims     []VictimSelector // selectors that random faults choose from; the first is the default in a schedule
	Length      time.Duration    // default duration
	Network     bool             // needs network fault injection
}

// Disaster reports whether the fault takes the whole cluster down and destroys data.
func (k Kind) Disaster() bool { return k.Name == "quorum-lost" || k.Name == "rollback" }

// OnRequest reports whether the fault is injected only if it is asked for by name.
func (k Kind) OnRequest() bool { return k.Disaster() || k.Name == "scale-out" }

// Kinds returns all kinds of faults.
func Kinds() []Kind {
	const short, long = 2 * time.Second, 5 * time.Second
	one := []VictimSelector{Any, Owner}
	return []Kind{
		{"kill", "SIGKILL, then restart", []VictimSelector{Any, Owner, Majority, All}, short, false},
		{"stop", "graceful stop with SIGTERM, then restart", one, short, false},
		{"force-stop", "SIGTERM and, one second later, SIGKILL; then restart", one, short, false},
		{"freeze", "SIGSTOP, then SIGCONT", []VictimSelector{Any, Owner, Majority}, long, false},
		{"starve", "let the process run for 10% of the time", one, long, false},
		{"memory", "restart with a very small heap limit", one, long, false},
		{"disk-full", "files cannot grow", one, long, false},
		{"disk-lost", "SIGKILL, then restart with an empty disk", one, short, false},
		{"disk-corrupt", "SIGKILL and restart with corrupted files, then replace the disk", one, long, false},
		{"disk-slow", "each sync takes 100 ms longer", one, long, false},
		{"disk-hang", "writes block; reads continue", one, long, false},
		{"disk-fail", "every sync fails; then restart", one, short, false},
		{"power", "power loss: SIGKILL, and unsynced writes are lost", []VictimSelector{Any, Owner, Majority, All}, short, false},
		{"clock-jump", "the lease clock jumps one hour ahead", one, short, false},
		{"clock-drift", "the lease clock runs 5% slow", one, long, false},
		{"replace", "add a node and decommission the victim", []VictimSelector{Any}, 0, false},
		{"restart-all", "rolling restart", []VictimSelector{ClusterWide}, 0, false},
		{"grow", "add a node, then decommission it", []VictimSelector{ClusterWide}, short, false},
		{"scale-out", "add a node, which stays", []VictimSelector{ClusterWide}, 0, false},
		{"split", "double the shards, at most twice; the splits continue during the next faults", []VictimSelector{ClusterWide}, 0, false},
		{"rotate-key", "cluster key rotation", []VictimSelector{ClusterWide}, 0, false},
		{"upgrade", "rolling upgrade to the binary of --upgrade-to", []VictimSelector{ClusterWide}, 0, false},
		{"quorum-lost", "all nodes but one lose their disks; then holdfast recover", []VictimSelector{Majority}, short, false},
		{"rollback", "all nodes but one restart from older copies of their disks", []VictimSelector{Majority}, short, false},
		{"partition", "partition from all peers; clients can still connect", append(one, Majority), long, true},
		{"partition-out", "drop packets to peers, but not from them", one, long, true},
		{"partition-one", "partition from one peer", one, long, true},
		{"delay", "delay peer traffic by 20 to 60 ms", one, long, true},
		{"loss", "drop 5% of peer packets", one, long, true},
		{"duplicate", "duplicate 20% of peer packets", one, long, true},
		{"slow-link", "limit each peer link to 1 MB/s", one, long, true},
	}
}

// KindOf looks up a kind by name.
func KindOf(name string) (Kind, bool) {
	kinds := Kinds()
	i := slices.IndexFunc(kinds, func(k Kind) bool { return k.Name == name })
	if i < 0 {
		return Kind{}, false
	}
	return kinds[i], true
}

// Unsupported maps each fault that no type of cluster supports to the reason why.
func Unsupported() map[string]string {
	return map[string]string{
		"time-of-day": "the wall clock is shared by the whole machine. Only alarms use it; " +
			"leases use the monotonic clock, which clock-jump and clock-drift change",
	}
}
