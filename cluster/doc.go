// Package cluster manages a node's cluster membership and shard replicas. It is not a stable API;
// programs embed a node through package holdfast.
//
// A [Node] forms or joins a cluster, hosts the replicas that the control group assigns to it, and
// tracks the owner of each shard. Each shard is a Raft group (package group) that replicates opaque
// batches to a state machine. A node owns a shard when it leads the group and has applied its Open
// entry, the log entry with which a leader starts an ownership epoch.
//
// Call [Open], open the state machine in [Node.StateDir], and call [Node.Start]. [Node.Ownership]
// then returns the ownership epoch of a shard, [Node.Propose] commits batches in that epoch, and
// [Node.Confirm] verifies that the epoch is still current. Close the Node before the state machine.
//
// DESIGN.md describes bootstrap, startup and shutdown, and links to the other protocols.
package cluster
