package spec

import (
	"hash/maphash"
	"math/bits"
)

// Size of the split model.
const (
	maxNodes = 4
	// Shard 0 exists from the start, and each split creates the next shard. There is one object for
	// each shard, and object i belongs to shard i after the last split.
	maxShards = 3
)

// Replica numbers. A child's replica has the number of the parent's replica on the same node.
const (
	original int8 = 1
	added    int8 = 2
)

// bitSet is a set of objects, shards or log indexes.
type bitSet uint16

func only(i int8) bitSet { return 1 << i }

func (b bitSet) has(i int8) bool { return b>>i&1 == 1 }

func (b bitSet) upTo(i int8) bitSet { return b & (only(i+1) - 1) }

// highest returns the largest element, or -1.
func (b bitSet) highest() int8 { return int8(bits.Len16(uint16(b))) - 1 }

// from returns b with all elements from i on present or absent.
func (b bitSet) from(i int8, present bool) bitSet {
	if present {
		return b | ^(only(i) - 1)
	}
	return b.upTo(i - 1)
}

// shardLog is the log of a shard's latest leader. Each replica holds a prefix of it. An Open entry
// also stands for the writes of its epoch: it sets every object that it covers to its own index.
type shardLog struct {
	opens, splits bitSet // indexes of these entries; all others change the configuration
	born          int8   // index of the Split entry in the parent's log
	start         int8   // index of the snapshot with which the log begins
	commit        int8
	last          int8 // 0 until the shard exists
}

// shardReplica is a node's replica of a shard. It exists if number is not 0.
type shardReplica struct {
	covers   bitSet // objects; stands for the stored depth
	number   int8
	applied  int8 // 0 if the replica has no state
	last     int8 // 0 if the replica has no log
	retained int8 // while a split is pending, the log has all entries after this index
	open     bool
	leader   bool
	unsynced bool // a crash can undo the Split entry that created this replica's state
	opened   int8 // highest number ever opened here; it outlives the replica, and only the invariants read it
}

// nodeTable is the part of the cluster table that concerns one node.
type nodeTable struct {
	shards  int8            // number of recorded shards
	numbers [maxShards]int8 // the node's replica of each shard, or 0
}

type stepKind int8

const (
	noStep stepKind = iota
	splitStep
	promoteStep
	removeStep
)

// rebalanceStep is a request from the rebalancer to a shard's owner.
type rebalanceStep struct {
	kind  stepKind
	shard int8
	stale bool // the epoch has ended, or the owner has reported in a later round
}

// splitNode holds all that the model knows about one node, so that nodes are interchangeable.
type splitNode struct {
	replicas [maxShards]shardReplica
	voter    [maxShards][added]bitSet // by shard and number-1: the log indexes at which the replica is a voter
	objects  [maxShards]int8          // the state store, which all replicas of the node share
	listed   nodeTable                // according to the control group
	table    nodeTable                // as far as the node has learned it
	delayed  rebalanceStep            // a step in flight that concerns this node
	lost     bool                     // the disk is gone
}

// SplitState is a state of the split model.
type SplitState struct {
	splitShared

	nodes [maxNodes]splitNode
}

// splitShared is the part of a SplitState that names no node.
type splitShared struct {
	logs                            [maxShards]shardLog
	adds, removals, crashes, losses int8 // so far
}

// SplitKey returns a key function for ExploreBy. States have the same key if they differ only in the
// order of their nodes. The key is a 64-bit hash, so in a search of 10 million states the chance
// that any state is wrongly skipped is about 3 in a million.
func SplitKey() func(SplitState) uint64 {
	seed := maphash.MakeSeed()
	return func(s SplitState) uint64 {
		key := maphash.Comparable(seed, s.splitShared)
		for i := range s.nodes {
			key += maphash.Comparable(seed, s.nodes[i])
		}
		return key
	}
}

// shards returns the number of shards that exist, whether or not the table has recorded them.
func (s *SplitState) shards() (n int8) {
	for n < maxShards && s.logs[n].last > 0 {
		n++
	}
	return n
}

// recorded returns the number of shards in the control group's table.
func (s *SplitState) recorded() int8 { return s.nodes[0].listed.shards }

// leader returns the node that leads the shard.
func (s *SplitState) leader(shard int8) (node int8, ok bool) {
	for i := range int8(maxNodes) {
		if s.nodes[i].replicas[shard].leader {
			return i, true
		}
	}
	return 0, false
}

// owner returns the leader if it has applied its Open entry and has not ended that epoch.
func (s *SplitState) owner(shard int8) (node int8, ok bool) {
	node, ok = s.leader(shard)
	epoch := s.logs[shard].opens.highest()
	return node, ok && s.nodes[node].replicas[shard].applied >= epoch && s.logs[shard].splits.highest() < epoch
}

// voterAt returns the number of the node's voter in the configuration at a log index, or 0.
func (n *splitNode) voterAt(shard, index int8) int8 {
	for number := original; number <= added; number++ {
		if n.voter[shard][number-1].has(index) {
			return number
		}
	}
	return 0
}

// votes reports whether the node runs a voter of the configuration at a log index.
func (n *splitNode) votes(shard, index int8) bool {
	return n.replicas[shard].open && n.replicas[shard].number == n.voterAt(shard, index)
}

// count returns the number of voters in the configuration at a log index, and for how many ok holds.
func (s *SplitState) count(shard, index int8, ok func(*splitNode) bool) (matching, all int) {
	for i := range s.nodes {
		if n := &s.nodes[i]; n.voterAt(shard, index) != 0 {
			all++
			if ok(n) {
				matching++
			}
		}
	}
	return matching, all
}

func (s *SplitState) quorum(shard, index int8, ok func(*splitNode) bool) bool {
	matching, all := s.count(shard, index, ok)
	return matching > all/2
}

// sync makes the node's whole state store durable.
func (n *splitNode) sync() {
	for i := range n.replicas {
		n.replicas[i].unsynced = false
	}
}

// write sets the given objects in the state store.
func (n *splitNode) write(objects bitSet, value int8) {
	for o := range int8(maxShards) {
		if objects.has(o) {
			n.objects[o] = value
		}
	}
}

// covered reports whether a local replica of another shard covers the shard's objects.
func (n *splitNode) covered(shard int8) bool {
	for other := range shard {
		if n.replicas[other].covers.has(shard) {
			return true
		}
	}
	return false
}

// outdate marks the shard's delayed step as stale.
func (s *SplitState) outdate(shard int8) {
	for i := range s.nodes {
		if step := &s.nodes[i].delayed; step.kind != noStep && step.shard == shard {
			step.stale = true
		}
	}
}
