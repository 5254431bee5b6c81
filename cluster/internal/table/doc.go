// Package table is what all nodes of a cluster must agree on: the nodes, the wanted replicas of
// each shard, and the feature level. It is the state of the control group, and the commands
// that change it. It says where replicas shall be; where they are, only the configuration of
// the shard's own Raft group says.
package table
