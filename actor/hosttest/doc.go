// Package hosttest runs a host in memory for Holdfast's own tests. It is not a stable API; test
// classes with package actortest.
//
// [New] starts a node, with a [Committer] that can delay, reject or lose writes and a [Gateway] for
// WebSocket clients. It uses no network and no files, so tests can run in virtual time.
package hosttest
