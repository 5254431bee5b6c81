// Package raftnet multiplexes the Raft traffic of all groups of a node over two connections per
// peer: one for heartbeats and votes, and one for appends. It also carries snapshots and
// node-to-node requests.
//
// Only the transport knows when an append was sent, so it also implements leader leases and the
// rules that keep them safe: restrictions on voting, and single-use tickets for leadership
// transfers. See DESIGN.md.
package raftnet
