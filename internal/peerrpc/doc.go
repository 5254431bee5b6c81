// Package peerrpc sends requests between nodes, as HTTP/1.1 with JSON bodies over connections that the
// caller has authenticated.
//
// A node has two endpoints. That of the cluster serves from before the bootstrap until the node has left,
// and uses only direct connections. That of the admin API serves only while objects do, and may reach a
// peer through a third node.
package peerrpc
