// Package memnet provides in-memory stream and gossip networks for synctest-based tests of the
// cluster packages, which cannot import clustertest.
package memnet
