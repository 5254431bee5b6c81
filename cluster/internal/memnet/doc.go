// Package memnet is an in-memory network with fault injection, for tests in synctest bubbles.
// Whole nodes run on a [Network]. [StreamNetwork] and [GossipNetwork] adapt it to the tests of
// single components.
package memnet
