// Package peercheck compares a node's clock and settings with those of its peers. Each node polls the
// others and judges only itself, so the result depends on no leader.
package peercheck
