// Package spool manages a node's temporary snapshot files. An outgoing snapshot is written to a
// file because Raft needs its size in advance. An incoming snapshot is written to a file so that it
// can be installed again after a crash.
package spool
