// Package datadir holds a node's data directory: it locks it, knows by its identity file to
// which node and cluster it belongs, and replaces small files in it in one step.
package datadir
