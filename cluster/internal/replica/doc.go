// Package replica names the copies of Raft groups: a node, its data directory, and a number.
// It is for all packages of the cluster.
package replica
