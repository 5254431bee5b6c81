// Package spec is why one object never has two owners that answer: the rules of ownership, lease,
// handover and fence as two small machines, of which a test visits every state that they can reach.
//
// [Lease] is who may answer reads: three replicas elect leaders, exchange appends that take any time or get lost, restart, and hand the
// leadership over. [Fence] is which proposals take effect. Each rule can be left out; then the search finds
// the way to a stale answer, or to a write on top of a lost one. All such rules are there because that way was met:
// by experiment with the library, or in a simulation.
//
// Lease.tla and Fence.tla say the same in TLA+, for those who would rather read that, or trust TLC: it has to find as many states,
// and the same mistakes (make tla).
//
// Nothing of this runs in a node. For any number of replicas and any time the proofs are in
// cluster/raftnet/DESIGN.md (lease) and cluster/group/DESIGN.md (fence).
package spec
