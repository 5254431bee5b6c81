// Package datadir manages a node's data directory: its lock, its identity file, and atomic
// replacement of small files.
package datadir
