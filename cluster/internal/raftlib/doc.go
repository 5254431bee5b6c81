// Package raftlib adapts hashicorp/raft for a node with many mostly idle groups. It provides
// configuration, crash-safe bootstrap, interruptible futures, membership helpers and logging.
//
// Holdfast relies on implementation details of that library. TestRaftVersionWasReviewed lists them
// and fails when the version changes.
package raftlib
