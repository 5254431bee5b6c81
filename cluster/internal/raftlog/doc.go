// Package raftlog stores the Raft logs, terms, votes and snapshot metadata of all shards of a node
// in one Pebble database, so that concurrent writes of different groups share a sync.
package raftlog
