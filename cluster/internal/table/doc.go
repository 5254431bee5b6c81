// Package table defines the cluster table, which is the replicated state of the control group, and
// the commands that change it. The table holds the members, the wanted placement of each shard, the
// feature level and the cluster's metadata. A shard's actual replicas are defined only by its own
// Raft configuration.
package table
