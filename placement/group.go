package placement

// ReplicaID is a replica's Raft server ID. It is never reused: a node that lost its data directory
// gets new IDs.
type ReplicaID string

// Replica is a member of a Raft group and its observed state.
type Replica struct {
	ID    ReplicaID
	Node  NodeID
	Voter bool
	// Healthy reports whether the replica responds to the leader.
	Healthy bool
	// CaughtUp reports whether the replica has all entries except those in flight. Rebalancing
	// waits for this flag, so it must not flap under load.
	CaughtUp bool
	// DiskLost reports that the replica's data is permanently gone.
	DiskLost bool
}

// Group is the observed state of a shard's Raft group.
type Group struct {
	// Replicas is the newest configuration, committed or not.
	Replicas []Replica
	// Leader is empty while there is none.
	Leader ReplicaID
	// Busy reports that a configuration change or leadership transfer is in progress.
	Busy bool
	// DeferAdds keeps Next from adding a replica, for example while other copies have priority.
	DeferAdds bool
}

// ready reports whether r may be promoted or made leader.
func (r Replica) ready() bool { return r.Healthy && r.CaughtUp && !r.DiskLost }

func (g Group) voters() []Replica {
	var voters []Replica
	for _, r := range g.Replicas {
		if r.Voter {
			voters = append(voters, r)
		}
	}
	return voters
}

// replicaOn returns the node's usable replica, preferring a voter.
func (g Group) replicaOn(node NodeID) (found Replica, ok bool) {
	for _, r := range g.Replicas {
		if r.Node != node || r.DiskLost {
			continue
		}
		better := btoi(r.Voter) - btoi(found.Voter)
		if !ok || better > 0 || better == 0 && r.ID < found.ID {
			found, ok = r, true
		}
	}
	return found, ok
}

// hasQuorum reports whether ok holds for a majority of voters.
func hasQuorum(voters []Replica, ok func(Replica) bool) bool {
	count := 0
	for _, r := range voters {
		count += btoi(ok(r))
	}
	return count > len(voters)/2
}
