// Package group runs one replica of a shard's Raft group. It replicates opaque batches, applies
// them in order to a [StateMachine], and tracks ownership of the shard. It is not a stable API.
//
// A replica owns its shard while it is the Raft leader and its Open entry has been applied. The log
// index of that entry is the ownership epoch. [SharedResources.Open] starts a replica. DESIGN.md covers
// fencing, outcomes, reads, handover and snapshots.
package group
