package table

import (
	"cmp"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/cluster/internal/datadir"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/placement"
)

// Format versions.
const (
	tableVersion      = 2 // from feature level 2 on
	firstTableVersion = 1
	commandVersion    = 1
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
	// HeartbeatMS is the heartbeat timeout of all Raft groups, in milliseconds.
	HeartbeatMS int64 `json:"heartbeat_ms"`
	// Nodes by name.
	Nodes map[string]Node `json:"nodes"`
	// Shards is indexed by shard ID. Its length never changes.
	Shards []Shard `json:"shards"`
	// NextReplica is the next unused replica number. Numbers are unique across all groups.
	NextReplica uint64 `json:"next_replica"`
	// Index is the index of the last applied entry of the control group's log.
	Index uint64 `json:"index"`
	// Configuration is the control group's latest committed configuration. It is tracked here
	// because raft's GetConfiguration does not return the index.
	Configuration Configuration `json:"configuration"`
	Metadata      MetadataSet   `json:"documents,omitzero"`
}

// Configuration is a Raft configuration of the control group with its log index.
type Configuration struct {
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
	// Gone means down for longer than the grace period. The node's replicas move elsewhere until it
	// returns.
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
	// Founder is the number of the only replica that may bootstrap the Raft group.
	Founder uint64 `json:"founder"`
}

// Replica is one copy of a shard.
type Replica struct {
	Node        string `json:"node"`
	DirectoryID string `json:"directory_id"`
	Number      uint64 `json:"number"`
}

// Command is an entry of the control group's log. It is encoded as a version byte, a big-endian
// CRC-32C of the payload, and a JSON payload. bbolt does not checksum data, and one flipped bit in
// the ID secret would make every named object unreachable.
type Command struct {
	Form     *FormCluster   `json:"form,omitempty"`
	Join     *JoinNode      `json:"join,omitempty"`
	SetState *SetNodeState  `json:"mark,omitempty"`
	Remove   *RemoveNode    `json:"forget,omitempty"`
	Place    *PlaceShards   `json:"place,omitempty"`
	Add      *AddReplica    `json:"add,omitempty"`
	Drop     *DropReplica   `json:"drop,omitempty"`
	Raise    *RaiseLevel    `json:"raise,omitempty"`
	Write    *WriteMetadata `json:"write,omitempty"`
}

const commandHeaderBytes = 5

// FormCluster is the first command of every cluster.
type FormCluster struct {
	FeatureLevel int    `json:"feature_level"`
	ClusterID    string `json:"cluster_id"`
	IDSecret     []byte `json:"id_secret"`
	HeartbeatMS  int64  `json:"heartbeat_ms"`
	Shards       int    `json:"shards"`
	Node         string `json:"node"`
	DirectoryID  string `json:"directory_id"`
	Zone         string `json:"zone,omitempty"`
}

// firstControlReplica is the number of the control replica that forms a cluster.
const firstControlReplica = 1

// ControlReplica returns the ID of the control group replica in d.
func ControlReplica(d *datadir.Dir) replica.ID {
	return replica.ID{Node: d.Name(), Directory: d.ID(), Number: cmp.Or(d.Identity().Control, firstControlReplica)}
}

// Formed reports whether the cluster exists.
func (t *Table) Formed() bool { return t.ClusterID != "" }

// Apply executes an encoded command. A non-empty reason means that the command was rejected. An
// error means that it could not be decoded.
func (t *Table) Apply(data []byte) (reason string, err error) {
	c, err := DecodeCommand(data)
	if err != nil {
		return "", err
	}
	switch {
	case c.Form != nil:
		return c.Form.apply(t), nil
	case !t.Formed():
		return "the cluster is not formed yet", nil
	case c.Join != nil:
		return c.Join.apply(t), nil
	case c.SetState != nil:
		return c.SetState.apply(t), nil
	case c.Remove != nil:
		return c.Remove.apply(t), nil
	case c.Place != nil:
		return c.Place.apply(t), nil
	case c.Add != nil:
		return c.Add.apply(t), nil
	case c.Raise != nil:
		return c.Raise.apply(t), nil
	case c.Write != nil:
		return c.Write.apply(t), nil
	default:
		return c.Drop.apply(t), nil
	}
}

// DecodeCommand reads a control command.
func DecodeCommand(data []byte) (Command, error) {
	if len(data) < commandHeaderBytes {
		return Command{}, fmt.Errorf("cluster: decode control command of %d bytes: %w", len(data), codec.ErrCorrupt)
	}
	if data[0] != commandVersion {
		return Command{}, fmt.Errorf("cluster: decode control command of version %d: %w", data[0], codec.ErrUnknownVersion)
	}
	payload := data[commandHeaderBytes:]
	if binary.BigEndian.Uint32(data[1:]) != crc32.Checksum(payload, crc32.MakeTable(crc32.Castagnoli)) {
		return Command{}, fmt.Errorf("cluster: decode control command: checksum: %w", codec.ErrCorrupt)
	}
	var c Command
	if err := json.Unmarshal(payload, &c); err != nil {
		return Command{}, fmt.Errorf("cluster: decode control command: %w: %w", codec.ErrCorrupt, err)
	}
	if c == (Command{}) {
		return Command{}, fmt.Errorf("cluster: decode control command of an unknown kind: %w", codec.ErrUnknownVersion)
	}
	return c, nil
}

// EncodeCommand returns a control command as the log stores it.
func EncodeCommand(c Command) ([]byte, error) {
	payload, err := json.Marshal(c)
	if err != nil {
		return nil, fmt.Errorf("cluster: encode control command: %w", err)
	}
	data := binary.BigEndian.AppendUint32([]byte{commandVersion}, crc32.Checksum(payload, crc32.MakeTable(crc32.Castagnoli)))
	return append(data, payload...), nil
}

// apply initializes a single-node cluster whose node has a replica of every shard.
func (c *FormCluster) apply(t *Table) (reason string) {
	if t.Formed() {
		return "the cluster is formed already"
	}
	if err := placement.ValidateShards(c.Shards); err != nil {
		return err.Error()
	}
	if c.ClusterID == "" || len(c.IDSecret) != IDSecretBytes || replica.ValidateName(c.Node) != nil || !ValidHeartbeat(c.HeartbeatMS) {
		return "the command lacks a cluster ID, an ID secret, a heartbeat timeout or a node"
	}
	t.setLevel(c.FeatureLevel)
	t.ClusterID = c.ClusterID
	t.IDSecret = c.IDSecret
	t.HeartbeatMS = c.HeartbeatMS
	t.Nodes = map[string]Node{c.Node: {DirectoryID: c.DirectoryID, Control: firstControlReplica, Zone: c.Zone}}
	t.NextReplica = firstControlReplica + 1
	t.Shards = make([]Shard, c.Shards)
	for i := range t.Shards {
		t.Shards[i] = Shard{
			Version: 1, Wanted: []string{c.Node}, Founder: t.NextReplica,
			Replicas: []Replica{{Node: c.Node, DirectoryID: c.DirectoryID, Number: t.NextReplica}},
		}
		t.NextReplica++
	}
	return ""
}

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
	if t.Version != firstTableVersion && t.Version != tableVersion {
		return nil, fmt.Errorf("cluster: decode table of version %d: %w", t.Version, codec.ErrUnknownVersion)
	}
	if err := placement.ValidateShards(len(t.Shards)); err != nil {
		return nil, fmt.Errorf("cluster: decode table: %w: %w", codec.ErrCorrupt, err)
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
