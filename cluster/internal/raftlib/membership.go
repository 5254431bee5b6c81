package raftlib

import (
	"errors"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/placement"
)

// Membership is a Raft configuration from the perspective of one replica.
type Membership struct {
	Index     uint64 // log index of the committed configuration
	Servers   []raft.Server
	Alone     bool // this replica is the only voter
	Followers bool // there are other replicas
	Peers     bool // there are other voters
}

// NewMembership summarizes c for the replica me.
func NewMembership(c raft.Configuration, index uint64, me raft.ServerID) *Membership {
	m := &Membership{Index: index, Servers: c.Servers}
	voters := 0
	for _, server := range c.Servers {
		if server.ID != me {
			m.Followers = true
		}
		if server.Suffrage == raft.Voter {
			voters++
			m.Peers = m.Peers || server.ID != me
			m.Alone = m.Alone || server.ID == me
		}
	}
	m.Alone = m.Alone && voters == 1
	return m
}

// StoredServer is the JSON encoding of a raft.Server on disk.
type StoredServer struct {
	ID       string `json:"id"`
	Address  string `json:"address"`
	Suffrage int    `json:"suffrage"`
}

// StoredServers converts a configuration for storage.
func StoredServers(c raft.Configuration) (servers []StoredServer) {
	for _, server := range c.Servers {
		servers = append(servers, StoredServer{ID: string(server.ID), Address: string(server.Address), Suffrage: int(server.Suffrage)})
	}
	return servers
}

// ConfigurationOf is the inverse of StoredServers.
func ConfigurationOf(servers []StoredServer) (c raft.Configuration) {
	for _, server := range servers {
		c.Servers = append(c.Servers, raft.Server{
			ID: raft.ServerID(server.ID), Address: raft.ServerAddress(server.Address), Suffrage: raft.ServerSuffrage(server.Suffrage),
		})
	}
	return c
}

var errUnknownChange = errors.New("cluster: change replicas: unknown kind of change")

// Change makes one membership change and waits until it is applied. The last argument is the log
// index that the latest configuration must have, or 0 to skip that check.
func (r *Raft) Change(kind placement.StepKind, id raft.ServerID, previous uint64) error {
	replica, err := replica.Parse(id)
	if err != nil {
		return err
	}
	switch kind {
	case placement.StepAddNonvoter:
		return r.Wait(r.AddNonvoter(id, replica.Address(), previous, 0))
	case placement.StepPromote:
		return r.Wait(r.AddVoter(id, replica.Address(), previous, 0))
	case placement.StepDemote:
		return r.Wait(r.DemoteVoter(id, previous, 0))
	case placement.StepRemove:
		return r.Wait(r.RemoveServer(id, previous, 0))
	default:
		return errUnknownChange
	}
}

// ReplicaReport is one replica of a group, as its leader sees it.
type ReplicaReport struct {
	ID       raft.ServerID `json:"id"`
	Voter    bool          `json:"voter"`
	Healthy  bool          `json:"healthy"`
	CaughtUp bool          `json:"caught_up"`
	// Receiving is set while a snapshot is under way to the replica. Sent counts its bytes so far.
	Receiving bool  `json:"receiving,omitempty"`
	Sent      int64 `json:"sent,omitempty"`
}

// caughtUpEntries is how many entries a replica may lag and still count as caught up. It exceeds
// the number of entries in flight, so that the status does not flap under load.
const caughtUpEntries = 1024

// Replicas reports on each member of the group. The progress callback returns whether a follower is
// healthy, and the last log index that the follower has acknowledged.
func (r *Raft) Replicas(me raft.ServerID, progress func(raft.ServerID) (healthy bool, last uint64)) (replicas []ReplicaReport) {
	last := r.LastIndex()
	for _, server := range r.GetConfiguration().Configuration().Servers {
		report := ReplicaReport{ID: server.ID, Voter: server.Suffrage == raft.Voter, Healthy: true, CaughtUp: true}
		if server.ID != me {
			var at uint64
			report.Healthy, at = progress(server.ID)
			report.CaughtUp = report.Healthy && at+caughtUpEntries >= last
		}
		replicas = append(replicas, report)
	}
	return replicas
}
