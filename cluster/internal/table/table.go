package table

import (
	"cmp"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/cluster/internal/datadir"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/placement"
)

// Format versions.
const (
	tableVersion   = 1
	commandVersion = 1
)

// MinHeartbeatTimeout is the shortest valid heartbeat timeout.
const MinHeartbeatTimeout = 100 * time.Millisecond

// MaxHeartbeatTimeout is the longest valid heartbeat timeout.
const MaxHeartbeatTimeout = 24 * time.Hour

// IDSecretBytes is the size of the secret from which object IDs are derived.
const IDSecretBytes = 32

// Table is the replicated state of the control group.
type Table struct {
	Version int `json:"version"`
	// FeatureLevel is the highest data format version that nodes may write.
	FeatureLevel int    `json:"feature_level"`
	ClusterID    string `json:"cluster_id"`
	IDSecret     []byte `json:"id_secret"`
	// Epoch changes when the cluster is recovered from the loss of the control group's quorum.
	Epoch replica.Epoch `json:"epoch,omitzero"`
	// HeartbeatMS is the heartbeat timeout of all Raft groups, in milliseconds.
	HeartbeatMS int64 `json:"heartbeat_ms"`
	// Nodes by name.
	Nodes map[string]Node `json:"nodes"`
	// Shards is indexed by shard ID. It starts with InitialShards, and grows by one with each split until it has
	// WantedShards.
	Shards        []Shard `json:"shards"`
	InitialShards int     `json:"initial_shards"`
	WantedShards  int     `json:"wanted_shards"`
	// NextReplica is the next unused replica number. A number is assigned once, but a shard that is split off
	// inherits the numbers of its parent's replicas.
	NextReplica uint64 `json:"next_replica"`
	// Index is the index of the last applied entry of the control group's log.
	Index uint64 `json:"index"`
	// Configuration is the control group's latest committed configuration. It is tracked here
	// because raft's GetConfiguration does not return the index.
	Configuration ControlGroupMembership `json:"configuration"`
	Metadata      MetadataSet            `json:"metadata,omitzero"`
}

// ControlGroupMembership is a Raft configuration of the control group with its log index.
type ControlGroupMembership struct {
	Index   uint64                 `json:"index"`
	Servers []raftlib.StoredServer `json:"servers,omitempty"`
}

// Node is a member of the cluster.
type Node struct {
	DirectoryID string `json:"directory_id"`
	// Control is the node's replica number in the control group.
	Control uint64 `json:"control"`
	// Zone is the node's failure domain.
	Zone  string    `json:"zone,omitempty"`
	State NodeState `json:"state,omitempty"`
}

// NodeState is a node's membership state.
type NodeState string

const (
	// In is the state of a regular member.
	In NodeState = ""
	// Gone means that the node has been down for longer than the grace period. Other nodes hold its
	// shards until it returns.
	Gone NodeState = "gone"
	// Leaving means that the node is being decommissioned.
	Leaving NodeState = "leaving"
	// Left means that the node holds no replicas and is about to be removed.
	Left NodeState = "left"
)

// Shard is the placement of one shard. Version increases with each change, so that stale commands
// can be rejected.
type Shard struct {
	Version uint64 `json:"version"`
	// Wanted lists the nodes that should hold a replica, preferred owner first.
	Wanted []string `json:"wanted"`
	// Replicas lists the replicas that exist or are being created. A node deletes the data of any
	// replica that is not listed.
	Replicas []Replica `json:"replicas"`
	// Founder is the number of the only replica that may bootstrap the Raft group, or 0.
	Founder uint64 `json:"founder"`
	// Inherited is above the numbers of all replicas that the shard got from its parent, and of no others.
	Inherited uint64 `json:"inherited,omitempty"`
	// Recoveries counts how often the shard has been restarted with a new founder. Source is the
	// replica whose data the latest founder took over, or 0.
	Recoveries uint64 `json:"recoveries,omitempty"`
	Source     uint64 `json:"source,omitempty"`
}

// Replica is one copy of a shard.
type Replica struct {
	Node        string `json:"node"`
	DirectoryID string `json:"directory_id"`
	Number      uint64 `json:"number"`
}

// firstControlReplica is the number of the control replica that forms a cluster.
const firstControlReplica = 1

// ControlReplica returns the ID of the control group replica in d.
func ControlReplica(d *datadir.Dir) replica.ID {
	return replica.ID{Node: d.Name(), Directory: d.ID(), Number: cmp.Or(d.Identity().Control, firstControlReplica)}
}

// Formed reports whether the cluster exists.
func (t *Table) Formed() bool { return t.ClusterID != "" }

// ValidHeartbeat reports whether ms is a valid heartbeat timeout.
func ValidHeartbeat(ms int64) bool {
	return ms >= MinHeartbeatTimeout.Milliseconds() && ms <= MaxHeartbeatTimeout.Milliseconds()
}

// Encode returns the table as the control group's snapshot stores it.
func (t *Table) Encode() ([]byte, error) {
	data, err := json.Marshal(t)
	if err != nil {
		return nil, fmt.Errorf("cluster: encode table: %w", err)
	}
	return data, nil
}

// Decode parses and validates a table.
func Decode(data []byte) (*Table, error) {
	t := &Table{}
	if err := json.Unmarshal(data, t); err != nil {
		return nil, fmt.Errorf("cluster: decode table: %w: %w", codec.ErrCorrupt, err)
	}
	if !t.Formed() { // a snapshot may be taken before the first command
		return &Table{Index: t.Index, Configuration: t.Configuration}, nil
	}
	if t.Version != tableVersion {
		return nil, fmt.Errorf("cluster: decode table of version %d: %w", t.Version, codec.ErrUnknownVersion)
	}
	if placement.ValidateShards(t.InitialShards) != nil || len(t.Shards) < t.InitialShards || t.WantedShards < len(t.Shards) ||
		t.WantedShards > placement.MaxShards {
		return nil, fmt.Errorf("cluster: decode table with %d shards, from %d to %d: %w", len(t.Shards), t.InitialShards, t.WantedShards,
			codec.ErrCorrupt)
	}
	if len(t.IDSecret) != IDSecretBytes || !ValidHeartbeat(t.HeartbeatMS) {
		return nil, fmt.Errorf("cluster: decode table: ID secret of %d bytes, heartbeat of %d ms: %w", len(t.IDSecret),
			t.HeartbeatMS, codec.ErrCorrupt)
	}
	for name, node := range t.Nodes {
		if _, err := node.Replica(name); err != nil {
			return nil, fmt.Errorf("cluster: decode table: %w: %w", codec.ErrCorrupt, err)
		}
	}
	for i, shard := range t.Shards {
		for _, r := range shard.Replicas {
			if _, err := r.ID(); err != nil {
				return nil, fmt.Errorf("cluster: decode table: shard %d: %w: %w", i, codec.ErrCorrupt, err)
			}
		}
	}
	return t, nil
}

// ID returns the replica's identity in its Raft group.
func (r Replica) ID() (replica.ID, error) {
	directory, err := replica.ParseDirectoryID(r.DirectoryID)
	if err != nil {
		return replica.ID{}, err
	}
	if err := replica.ValidateName(r.Node); err != nil {
		return replica.ID{}, err
	}
	if r.Number == 0 {
		return replica.ID{}, fmt.Errorf("cluster: replica of node %q has no number", r.Node)
	}
	return replica.ID{Node: r.Node, Directory: directory, Number: r.Number}, nil
}

// NewClusterID turns 16 random bytes into the text form of a cluster ID.
func NewClusterID(random [16]byte) string { return hex.EncodeToString(random[:]) }

// Replica returns the node's replica of the control group.
func (n Node) Replica(name string) (replica.ID, error) {
	return Replica{Node: name, DirectoryID: n.DirectoryID, Number: n.Control}.ID()
}

// ReplicaOn returns the replica assigned to the given node and directory.
func (s Shard) ReplicaOn(node, directory string) (Replica, bool) {
	for _, r := range s.Replicas {
		if r.Node == node && r.DirectoryID == directory {
			return r, true
		}
	}
	return Replica{}, false
}

// Members returns the nodes that are eligible to hold shards, sorted by name.
func (t *Table) Members() []placement.Member {
	var members []placement.Member
	for name, node := range t.Nodes {
		if node.State == In {
			members = append(members, placement.Member{ID: placement.NodeID(name), Zone: node.Zone})
		}
	}
	slices.SortFunc(members, func(a, b placement.Member) int { return cmp.Compare(a.ID, b.ID) })
	return members
}

// Wanted returns, for each shard, the nodes that should hold it.
func (t *Table) Wanted() [][]placement.NodeID {
	wanted := make([][]placement.NodeID, len(t.Shards))
	for i, shard := range t.Shards {
		for _, name := range shard.Wanted {
			wanted[i] = append(wanted[i], placement.NodeID(name))
		}
	}
	return wanted
}

// Decommissioned reports whether a node has left, or is leaving and holds no more replicas.
func (t *Table) Decommissioned(name string) bool {
	state := t.Nodes[name].State
	return state == Left || state == Leaving && t.HoldsNothing(name)
}

// ReplicaLost reports whether a replica's data is permanently gone: its node left or has a new
// directory, or the replica was dropped.
func (t *Table) ReplicaLost(shard placement.ShardID, id replica.ID) bool {
	node, ok := t.Nodes[id.Node]
	if !ok || node.DirectoryID != id.Directory.String() {
		return true
	}
	replica, ok := t.Shards[shard].ReplicaOn(id.Node, node.DirectoryID)
	return !ok || replica.Number != id.Number
}

// DirectoryGone reports whether r's node was removed or now has a different data directory.
func (t *Table) DirectoryGone(r Replica) bool {
	node, ok := t.Nodes[r.Node]
	return !ok || node.DirectoryID != r.DirectoryID
}

// NodeByControlReplica returns the name and data directory of the node with the given control
// replica number.
func (t *Table) NodeByControlReplica(number uint64) (node placement.NodeID, directory replica.DirectoryID, ok bool) {
	for name, node := range t.Nodes {
		if node.Control == number {
			directory, err := replica.ParseDirectoryID(node.DirectoryID)
			return placement.NodeID(name), directory, err == nil
		}
	}
	return "", replica.DirectoryID{}, false
}

// HoldsNothing reports whether a node has no shard replica and is in no shard's Wanted list.
func (t *Table) HoldsNothing(name string) bool {
	for _, shard := range t.Shards {
		if slices.Contains(shard.Wanted, name) || slices.ContainsFunc(shard.Replicas, func(r Replica) bool { return r.Node == name }) {
			return false
		}
	}
	return true
}
