package admin

import (
	"time"

	"github.com/holdfast-dev/holdfast/placement"
)

// NodeStatus is the response to GET /node.
type NodeStatus struct {
	Name            string          `json:"name"` // empty until the data directory is open
	ClusterID       string          `json:"cluster_id"`
	HistoryID       string          `json:"history_id"` // names the cluster's backups; changes with each recovery
	Version         string          `json:"version"`
	Start           uint64          `json:"start"` // number of times that the node has started
	Ready           string          `json:"ready"` // "ok", or the reason for the failure
	Live            string          `json:"live"`  // "ok", or the reason for the failure
	Draining        bool            `json:"draining"`
	SelfDrainReason string          `json:"self_drain_reason"`
	StorageFull     bool            `json:"storage_full"`
	LogStalled      bool            `json:"log_stalled"` // the Raft log's disk is unresponsive
	Objects         int             `json:"objects"`     // number of objects in memory
	InFlightBytes   int64           `json:"in_flight_bytes"`
	Replicas        []ReplicaStatus `json:"replicas"`
}

// ReplicaStatus describes one of a node's shard replicas.
type ReplicaStatus struct {
	Shard     placement.ShardID `json:"shard"`
	Raft      string            `json:"raft"`      // Follower, Candidate, Leader or Shutdown
	Ownership uint64            `json:"ownership"` // ownership epoch; 0 unless this node is the owner
	Term      uint64            `json:"term"`
	Applied   uint64            `json:"applied"`  // last applied log index
	Snapshot  uint64            `json:"snapshot"` // log index of the last snapshot
	FirstLog  uint64            `json:"first_log"`
	LastLog   uint64            `json:"last_log"`
	Stopped   string            `json:"stopped"` // the error that stopped the replica, if any
	Stalled   bool              `json:"stalled"` // committed entries are not being applied
}

// DecommissionStatus reports the progress of removing a node from the cluster.
type DecommissionStatus struct {
	Node     placement.NodeID `json:"node"`
	State    string           `json:"state"`    // in, leaving, left or gone; an unknown node is "left"
	Replicas int              `json:"replicas"` // number of replicas held by or assigned to the node
}

// DrainStatus is the response to POST /drain.
type DrainStatus struct {
	Draining bool `json:"draining"`
	Owned    int  `json:"owned"` // shards that the node still owns
}

// ObjectRef identifies an object.
type ObjectRef struct {
	Class string `json:"class"`
	Name  string `json:"name"` // empty if the object was addressed by ID
	ID    string `json:"id"`
}

// ObjectLocation reports an object's shard and owner.
type ObjectLocation struct {
	ObjectRef
	Shard int    `json:"shard"`
	Owner string `json:"owner"` // empty while the shard has no owner
}

// QuarantineList lists the quarantined objects in the shards that a node owns.
type QuarantineList struct {
	Objects []QuarantinedObject `json:"objects"`
}

// QuarantinedObject is an object that is temporarily not run because it crashed or blocked a node.
type QuarantinedObject struct {
	Class   string    `json:"class"`
	Name    string    `json:"name"` // empty for an object with a unique ID
	ID      string    `json:"id"`
	Strikes int       `json:"strikes"`
	Until   time.Time `json:"until,omitzero"`
	Damaged bool      `json:"damaged,omitempty"` // requests are rejected until an operator repairs the object
}
