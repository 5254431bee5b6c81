// Package spool manages a node's temporary snapshot files. An outgoing snapshot is spooled because
// Raft needs its size in advance. An incoming snapshot is spooled so that its install can be
// repeated after a crash.
package spool
