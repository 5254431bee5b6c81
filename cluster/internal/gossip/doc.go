// Package gossip provides peer discovery, failure detection and shard owner hints on top of
// hashicorp/memberlist. Its information is advisory: no safety property depends on it.
package gossip
