// Package spec model-checks the lease and fencing rules that give each shard a single owner, and a
// protocol for splitting shards. It is used only by tests.
//
// [LeaseState] models reads: three replicas elect leaders, exchange appends that may be delayed or
// lost, restart, and transfer leadership. [FenceState] models which proposals are applied. Each
// safety rule can be disabled, and [Explore] then finds a stale read or a write applied after a
// lost one.
//
// Lease.tla and Fence.tla are the same models in TLA+. "make tla" checks that TLC finds the same
// number of states and the same violations. The general arguments are in cluster/internal/raftnet/DESIGN.md
// and cluster/group/DESIGN.md.
//
// [SplitState] models a protocol that the runtime does not implement yet. DESIGN.md describes it.
package spec
