// Package control is the cluster's control plane. [Group] is the Raft group of all nodes that
// replicates the cluster table (package table). [Rebalancer] runs on its leader and moves replicas
// and shard ownership toward the wanted placement.
//
// The control plane never grants ownership. Wrong information about liveness or placement can
// misplace a shard but cannot lose an acknowledged write. See DESIGN.md.
package control
