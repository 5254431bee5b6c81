package cluster

import (
	"slices"
	"sync"

	"github.com/holdfast-dev/holdfast/cluster/gossip"
	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
	"github.com/holdfast-dev/holdfast/placement"
)

// ownerNews tells those who look for the owner of a shard that something better
// may be known.
type ownerNews struct {
	mu    sync.Mutex // guards the following field
	waits map[placement.ShardID]chan struct{}
}

func newOwnerNews() *ownerNews {
	return &ownerNews{waits: make(map[placement.ShardID]chan struct{})}
}

// of returns the channel that the next news about the shard closes.
func (n *ownerNews) of(shard placement.ShardID) <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	wait, ok := n.waits[shard]
	if !ok {
		wait = make(chan struct{})
		n.waits[shard] = wait
	}
	return wait
}

// tell closes the channels of those who wait for that shard.
func (n *ownerNews) tell(shard placement.ShardID) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if wait, ok := n.waits[shard]; ok {
		close(wait)
		delete(n.waits, shard)
	}
}

// tellAll does it for all shards.
func (n *ownerNews) tellAll() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, wait := range n.waits {
		close(wait)
	}
	clear(n.waits)
}

// Owner is who owns a shard, as far as a node knows.
type Owner struct {
	// Node is the owner's name; "" if it is not known, or not where it is.
	Node string
	// Address is its internal address; "" if it is this node.
	Address string
	// Local says that it is this node.
	Local bool
	// Changed is closed when something better may be known.
	Changed <-chan struct{}
}

// Owners is what a node knows of who owns which shard: by its own replicas, by hints of
// others, and by the table. All of it may be wrong: an owner refuses what is not its own.
type Owners struct {
	self  string
	hints *gossip.Hints
	news  *ownerNews

	// Fixed after Open.
	replicas *replicas
	table    func() *table.Table                         // the newest one
	address  func(node string) (address string, ok bool) // the internal one of a node that is alive
}

func newOwners(self string, nodes func() int) *Owners {
	news := newOwnerNews()
	return &Owners{self: self, hints: gossip.NewHints(nodes, news.tell), news: news}
}

// use is called once the node knows its cluster.
func (o *Owners) use(r *replicas, newest func() *table.Table, address func(string) (string, bool)) {
	o.replicas = r
	o.table = newest
	o.address = address
}

// Of returns who owns the shard.
func (o *Owners) Of(shard placement.ShardID) Owner {
	changed := o.news.of(shard) // first, so that nothing is missed
	if g := o.replicas.of(shard); g != nil {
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

// guess returns the leader that this node's own replica follows, or else what
// hints say, or the home. A hint that names this node, which does not own the
// shard, is outdated: the node that has it now has not been heard of yet.
func (o *Owners) guess(shard placement.ShardID) string {
	if g := o.replicas.of(shard); g != nil {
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

// Holders returns the other nodes that shall hold the shard, the home first. One of
// them owns it, or can say who does, when everything else has led astray.
func (o *Owners) Holders(shard placement.ShardID) []string {
	t := o.table()
	if int64(shard) >= int64(len(t.Shards)) {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(t.Shards[shard].Wanted), func(name string) bool { return name == o.self })
}

// Learn takes the hint that an answer of another node has brought.
func (o *Owners) Learn(hint gossip.Hint) {
	if int64(hint.Shard) < int64(len(o.table().Shards)) && hint.Ownership > 0 && replica.ValidateName(string(hint.Node)) == nil {
		o.hints.Learn(hint)
	}
}

// Hint returns the newest hint about a shard, to pass on in an answer.
func (o *Owners) Hint(shard placement.ShardID) (gossip.Hint, bool) {
	hint, ok := o.hints.Owner(shard)
	if g := o.replicas.of(shard); g != nil {
		if own, known := hintOf(shard, g); known && own.Ownership > hint.Ownership {
			return own, true
		}
	}
	return hint, ok
}

// owned is called when an ownership begins or ends here.
func (o *Owners) owned(shard placement.ShardID, ownership uint64) {
	if ownership > 0 {
		o.hints.Announce(gossip.Hint{Shard: shard, Node: placement.NodeID(o.self), Ownership: ownership})
	}
	o.news.tell(shard)
}

// keep learns what a replica knows of the owner, before the replica goes: nobody else tells
// this node where the shard went.
func (o *Owners) keep(shard placement.ShardID, g *group.Group) {
	if hint, ok := hintOf(shard, g); ok {
		o.hints.Learn(hint)
	}
}

// hintOf returns what a replica of this node knows of the owner of its shard.
func hintOf(shard placement.ShardID, g *group.Group) (gossip.Hint, bool) {
	node, ownership := g.Owner()
	return gossip.Hint{Shard: shard, Node: placement.NodeID(node), Ownership: ownership}, ownership > 0
}
