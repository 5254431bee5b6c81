package adminapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"

	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/placement"
	"github.com/holdfast-dev/holdfast/transport/admin"
)

// Status describes this node. It also works while the node is waiting for its peers.
func (a *API) Status(ctx context.Context) admin.NodeStatus {
	v := admin.NodeStatus{
		Version: a.Version, Ready: probeResult(a.Health.Ready()), Live: probeResult(a.Health.Live(ctx)), Replicas: []admin.ReplicaStatus{},
	}
	if !a.Health.IsOpen() {
		return v
	}
	s := a.Cluster.Status()
	v.Name = s.Name
	v.ClusterID, v.HistoryID = s.ClusterID, a.Cluster.HistoryID()
	v.Start = s.StartNumber
	v.Draining = a.Cluster.Draining()
	v.SelfDrainReason = a.Health.SelfDrainReason()
	v.StorageFull = s.StorageFull
	v.LogStalled = s.LogStalled
	v.InFlightBytes = s.InFlightBytes
	v.Objects = a.Host.Stats().Activations
	for _, shard := range s.Shards {
		replica := admin.ReplicaStatus{
			Shard: shard.Shard, Raft: shard.State, Ownership: shard.Ownership, Term: shard.Term,
			Applied: shard.AppliedIndex, Snapshot: shard.SnapshotIndex, FirstLog: shard.FirstIndex, LastLog: shard.LastIndex, Stalled: shard.Stalled,
		}
		if shard.Stopped != nil {
			replica.Stopped = shard.Stopped.Error()
		}
		v.Replicas = append(v.Replicas, replica)
	}
	return v
}

func probeResult(err error) string {
	if err != nil {
		return err.Error()
	}
	return "ok"
}

func (a *API) handleMembership(r *http.Request) (cluster.Membership, error) {
	m, err := a.Cluster.Membership(r.Context())
	if err != nil {
		return m, &admin.Error{
			Status: http.StatusServiceUnavailable, Code: "no_control_leader",
			Message: "The control leader did not respond in time. Check that the control group has quorum.", Err: err,
		}
	}
	return m, nil
}

func (a *API) handleDecommission(r *http.Request) (admin.DecommissionStatus, error) {
	force := false
	if text := r.URL.Query().Get("force"); text != "" {
		var err error
		if force, err = strconv.ParseBool(text); err != nil {
			return admin.DecommissionStatus{}, &admin.Error{
				Status: http.StatusBadRequest, Code: "bad_force", Message: "force must be true or false.",
			}
		}
	}
	return a.Decommission(r.Context(), r.PathValue("name"), force)
}

// Decommission starts moving all replicas off a node.
func (a *API) Decommission(ctx context.Context, node string, force bool) (admin.DecommissionStatus, error) {
	id := placement.NodeID(node)
	return a.changeMembership(id, "leaving", func() error { return a.Cluster.Decommission(ctx, id, force) })
}

// Recommission cancels a decommission in progress.
func (a *API) Recommission(ctx context.Context, node string) (admin.DecommissionStatus, error) {
	id := placement.NodeID(node)
	return a.changeMembership(id, "in", func() error { return a.Cluster.Recommission(ctx, id) })
}

// changeMembership calls change, which puts the node into the given state, and returns its decommission status.
func (a *API) changeMembership(node placement.NodeID, state string, change func() error) (admin.DecommissionStatus, error) {
	if _, known := a.decommissionStatus(node); !known {
		return admin.DecommissionStatus{}, &admin.Error{
			Status: http.StatusNotFound, Code: "unknown_node",
			Message: fmt.Sprintf("The cluster has no node %q. Run 'holdfast members' to list the nodes.", node),
		}
	}
	err := change()
	if rejected, ok := errors.AsType[*cluster.DecommissionError](err); ok {
		return admin.DecommissionStatus{}, &admin.Error{
			Status: http.StatusConflict, Code: "rejected",
			Message: "Rejected: " + rejected.Reason + ".", Err: err,
		}
	}
	if err != nil {
		return admin.DecommissionStatus{}, noControlLeader(err)
	}
	status, _ := a.decommissionStatus(node)
	if status.State == "in" || status.State == "leaving" { // the local table may not have the change yet
		status.State = state
	}
	return status, nil
}

func noControlLeader(err error) error {
	return &admin.Error{
		Status: http.StatusServiceUnavailable, Code: "no_control_leader",
		Message: "The control leader did not respond in time. Check that the control group has quorum. " +
			"The change may have been applied; it is safe to retry.", Err: err,
	}
}

func (a *API) decommissionStatus(node placement.NodeID) (status admin.DecommissionStatus, known bool) {
	for _, s := range a.Cluster.Status().Nodes {
		if s.Node == node {
			return admin.DecommissionStatus{Node: node, State: cmp.Or(s.State, "in"), Replicas: s.Replicas}, true
		}
	}
	return admin.DecommissionStatus{Node: node, State: "left"}, false
}

// Drain hands this node's shards over to its peers. It fails if the node still owns any afterwards.
func (a *API) Drain(ctx context.Context) error {
	err := a.HandOver(ctx)
	owned := 0
	for _, shard := range a.Cluster.Status().Shards {
		if shard.Ownership != 0 {
			owned++
		}
	}
	if owned == 0 && err == nil {
		return nil
	}
	return &admin.Error{
		Status: http.StatusServiceUnavailable, Code: "not_drained",
		Message: fmt.Sprintf("The node is draining but still owns %d shards that no peer took over. Retry. If no peer can "+
			"take them, you can still stop the node; those shards are then unavailable until it restarts.", owned), Err: err,
	}
}
