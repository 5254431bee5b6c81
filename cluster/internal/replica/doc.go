// Package replica defines the identity of a Raft replica: node name, data directory ID and replica
// number.
package replica
