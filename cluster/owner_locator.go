package cluster

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/cluster/internal/gossip"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
	"github.com/holdfast-dev/holdfast/placement"
)

// ownerNotifier wakes goroutines that wait for new information about a shard's owner.
type ownerNotifier struct {
	mu    sync.Mutex // guards the following field
	waits map[placement.ShardID]chan struct{}
}

func newOwnerNotifier() *ownerNotifier {
	return &ownerNotifier{waits: make(map[placement.ShardID]chan struct{})}
}

// watch returns a channel that is closed at the next notification for the shard.
func (n *ownerNotifier) watch(shard placement.ShardID) <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	wait, ok := n.waits[shard]
	if !ok {
		wait = make(chan struct{})
		n.waits[shard] = wait
	}
	return wait
}

func (n *ownerNotifier) notify(shard placement.ShardID) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if wait, ok := n.waits[shard]; ok {
		close(wait)
		delete(n.waits, shard)
	}
}

func (n *ownerNotifier) notifyAll() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, wait := range n.waits {
		close(wait)
	}
	clear(n.waits)
}

// Owner is a node's best guess at the owner of a shard.
type Owner struct {
	// Node is the owner's name. It is empty if the owner or its address is unknown.
	Node string
	// Address is the owner's peer address. It is empty if Local is set.
	Address string
	// Local reports whether this node is the owner.
	Local bool
	// Changed is closed when newer information may be available.
	Changed <-chan struct{}
}

// OwnerHint names the last known owner of a shard and its ownership epoch.
type OwnerHint = gossip.OwnerHint

// OwnerLocator locates shard owners using local replicas, hints from peers and the cluster table. Results
// may be stale, which is safe because a node rejects requests for shards it does not own.
type OwnerLocator struct {
	self     string
	hints    *gossip.OwnerHintCache
	notifier *ownerNotifier

	// Immutable after Open.
	replicas *localReplicaSet
	table    func() *table.Table                         // returns the latest table
	address  func(node string) (address string, ok bool) // returns a node's peer address

	growing sync.Mutex   // held while shards changes and added runs
	shards  atomic.Int64 // see Node.Shards; 0 before attach
	added   func(placement.ShardID)

	mu    sync.Mutex // guards the following field
	asked map[placement.ShardID]time.Time
}

func newOwners(self string, nodes func() int, added func(placement.ShardID)) *OwnerLocator {
	o := &OwnerLocator{self: self, notifier: newOwnerNotifier(), added: added, asked: make(map[placement.ShardID]time.Time)}
	o.hints = gossip.NewHints(nodes, o.onHint)
	return o
}

// attach completes initialization once the cluster table is known.
func (o *OwnerLocator) attach(r *localReplicaSet, newest func() *table.Table, address func(string) (string, bool)) {
	o.replicas = r
	o.table = newest
	o.address = address
	o.shards.Store(int64(len(newest().Shards)))
}

// onHint handles a new hint. One for an unknown shard proves that this shard and all before it have been split
// off, which the table cannot say while the control group has no quorum.
func (o *OwnerLocator) onHint(shard placement.ShardID) {
	if known := o.shards.Load(); known > 0 && int64(shard) >= known && int(shard) < o.table().WantedShards {
		o.grow(int(shard) + 1)
	}
	o.notifier.notify(shard)
}

// grow raises the number of shards. When it returns, added has run for all shards below that number.
func (o *OwnerLocator) grow(shards int) {
	o.growing.Lock()
	defer o.growing.Unlock()
	for child := placement.ShardID(o.shards.Load()); int(child) < shards; child++ {
		o.shards.Add(1)
		o.added(child)
		o.notifier.notify(placement.Parent(child))
	}
}

// ShardOf returns an object's shard among those that the node knows of.
func (o *OwnerLocator) ShardOf(object [32]byte) placement.ShardID {
	return placement.ShardOf(object, int(o.shards.Load()))
}

// OfObject is like Of for an object's shard. Owner.Changed is also closed if that shard splits.
func (o *OwnerLocator) OfObject(object [32]byte) Owner {
	for {
		shard := o.ShardOf(object)
		if owner := o.Of(shard); o.ShardOf(object) == shard {
			return owner
		}
	}
}

// Of returns the presumed owner of the shard.
func (o *OwnerLocator) Of(shard placement.ShardID) Owner {
	changed := o.notifier.watch(shard) // watch before reading the owner, so that no change is missed
	if g := o.replicas.get(shard); g != nil {
		if _, err := g.Ownership(); err == nil {
			return Owner{Node: o.self, Local: true, Changed: changed}
		}
	}
	name := o.guess(shard)
	if name == "" || name == o.self {
		return Owner{Changed: changed}
	}
	address, ok := o.address(name)
	if !ok {
		return Owner{Changed: changed}
	}
	return Owner{Node: name, Address: address, Changed: changed}
}

// guess returns the leader that the local replica knows. It falls back to the owner hint, and then
// to the preferred owner. It ignores a hint that names this node, because the caller has already
// checked that this node is not the owner.
func (o *OwnerLocator) guess(shard placement.ShardID) string {
	if g := o.replicas.get(shard); g != nil {
		if leader := g.Leader(); leader != "" {
			return leader
		}
	}
	if hint, ok := o.hints.Owner(shard); ok && string(hint.Node) != o.self {
		return string(hint.Node)
	}
	if holders := o.Holders(shard); len(holders) > 0 {
		return holders[0]
	}
	return ""
}

// Holders returns the other nodes that should hold a replica of the shard, preferred owner first.
// Callers fall back to them when hints are wrong.
func (o *OwnerLocator) Holders(shard placement.ShardID) []string {
	t := o.table()
	if int64(shard) >= o.shards.Load() {
		return nil
	}
	for shard >= t.NextChild() {
		shard = placement.Parent(shard)
	}
	return slices.DeleteFunc(slices.Clone(t.Shards[shard].Wanted), func(name string) bool { return name == o.self })
}

// Learn records a hint from a peer's response. Invalid hints are ignored.
func (o *OwnerLocator) Learn(hint OwnerHint) {
	known := int64(hint.Shard) < max(o.shards.Load(), int64(o.table().WantedShards))
	if known && hint.Ownership > 0 && replica.ValidateName(string(hint.Node)) == nil {
		o.hints.Learn(hint)
	}
}

// askInterval is the least time between two queries for a shard's owner, and the timeout of each.
const askInterval = time.Second

// AskOwner asks one of a shard's holders for its owner, and records the response as a hint. Gossip does not
// reach every node, so callers use it when the presumed owner keeps failing. It returns at once if this node
// has a replica of the shard, or has asked within the last second.
func (n *Node) AskOwner(ctx context.Context, shard placement.ShardID) {
	o := n.owners
	if n.peers == nil || o.replicas.get(shard) != nil || !o.mayAsk(shard) {
		return
	}
	if holders := o.Holders(shard); len(holders) > 0 {
		ctx, cancel := context.WithTimeout(ctx, askInterval)
		defer cancel()
		if resp, err := n.peers.call(ctx, holders[rand.IntN(len(holders))], peerRequest{Owner: &shard}); err == nil {
			o.Learn(resp.Owner)
		}
	}
}

func (o *OwnerLocator) mayAsk(shard placement.ShardID) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if time.Since(o.asked[shard]) < askInterval {
		return false
	}
	o.asked[shard] = time.Now()
	return true
}

// Hint returns the newest hint for a shard, to include in a response.
func (o *OwnerLocator) Hint(shard placement.ShardID) (OwnerHint, bool) {
	hint, ok := o.hints.Owner(shard)
	if g := o.replicas.get(shard); g != nil {
		if own, known := hintOf(shard, g); known && own.Ownership > hint.Ownership {
			return own, true
		}
	}
	return hint, ok
}

func (o *OwnerLocator) onOwnershipChanged(shard placement.ShardID, ownership uint64) {
	if ownership > 0 {
		o.hints.Announce(OwnerHint{Shard: shard, Node: placement.NodeID(o.self), Ownership: ownership})
	}
	o.notifier.notify(shard)
}

// learnFromReplica saves a replica's view of the owner as a hint before the replica is deleted.
func (o *OwnerLocator) learnFromReplica(shard placement.ShardID, g *group.Group) {
	if hint, ok := hintOf(shard, g); ok {
		o.hints.Learn(hint)
	}
}

func hintOf(shard placement.ShardID, g *group.Group) (OwnerHint, bool) {
	node, ownership := g.Owner()
	return OwnerHint{Shard: shard, Node: placement.NodeID(node), Ownership: ownership}, ownership > 0
}
