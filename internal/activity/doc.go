// Package activity keeps a node's recent traffic, ownership changes and log in memory, and collects
// them from all nodes for the admin API.
//
// Collecting involves no Raft group, so it works without a quorum. Nothing is written to disk: a
// node that restarts has no history. All buffers have a fixed size, and drop their oldest entries.
package activity
