// Package host runs the durable objects of one node, and implements the interfaces of package actor.
// It is not a stable API.
//
// The package knows neither the network nor Raft. A [Committer] makes batches durable, and gateways
// ([record.Gateway]) hold the clients' connections. DESIGN.md describes the protocols.
package host
