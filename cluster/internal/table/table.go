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

// Versions of what the control group stores.
const (
	tableVersion      = 2 // from feature level 2 on
	firstTableVersion = 1
	commandVersion    = 1
)

// MinHeartbeatTimeout is below what a disk or a scheduler lets a node keep.
const MinHeartbeatTimeout = 100 * time.Millisecond

// MaxHeartbeatTimeout is far beyond what anybody could want.
const MaxHeartbeatTimeout = 24 * time.Hour

// IDSecretBytes is the size of the secret behind object IDs.
const IDSecretBytes = 32

// Table is the state of the control group: what all nodes must agree on. It is
// the wish; the truth about a shard is its group's own Raft configuration.
type Table struct {
	Version int `json:"version"`
	// FeatureLevel is that of the forms that nodes may write: all can read them.
	FeatureLevel int    `json:"feature_level"`
	ClusterID    string `json:"cluster_id"`
	IDSecret     []byte `json:"id_secret"`
	// HeartbeatMS is the heartbeat time-out of all shards' groups.
	HeartbeatMS int64 `json:"heartbeat_ms"`
	// Nodes by name.
	Nodes map[string]Node `json:"nodes"`
	// Shards, one for each; their number never changes.
	Shards []Shard `json:"shards"`
	// NextReplica is the number that the next replica gets, of any group.
	NextReplica uint64 `json:"next_replica"`
	// Index is that of the last entry of the control group's log that the table
	// contains. Of two tables of a cluster the one with the higher index is newer.
	Index uint64 `json:"index"`
	// Configuration is the newest one of the control group that is committed. The
	// library does not tell its index: GetConfiguration leaves it 0.
	Configuration Configuration `json:"configuration"`
	// Documents are what nodes agree on besides.
	Documents Documents `json:"documents,omitzero"`
}

// Configuration is that of the control group, as its log had it at an index.
type Configuration struct {
	Index   uint64                 `json:"index"`
	Servers []raftlib.StoredServer `json:"servers,omitempty"`
}

// Node is a node of the cluster.
type Node struct {
	DirectoryID string `json:"directory_id"`
	// Control is the number of the node's replica of the control group.
	Control uint64 `json:"control"`
	// Zone is what may fail at once.
	Zone  string `json:"zone,omitempty"`
	State State  `json:"state,omitempty"`
}

// State says what shall become of a node.
type State string

const (
	// In is a node that holds its share.
	In State = ""
	// Gone is one that has not been seen for longer than the grace period:
	// others take its replicas until it comes back.
	Gone State = "gone"
	// Leaving is being decommissioned: its replicas move away.
	Leaving State = "leaving"
	// Left holds nothing any more and is about to be forgotten.
	Left State = "left"
)

// Shard is the wanted replica set of one shard. Version grows with each
// change, so that a command can say for which wish it was chosen.
type Shard struct {
	Version uint64 `json:"version"`
	// Wanted nodes, the home first.
	Wanted []string `json:"wanted"`
	// Replicas that exist or are to be made. One that is not among them any more
	// throws its data away.
	Replicas []Replica `json:"replicas"`
	// Founder is the number of the replica that bootstraps the group, alone. No
	// other ever does.
	Founder uint64 `json:"founder"`
}

// Replica is one copy of a shard.
type Replica struct {
	Node        string `json:"node"`
	DirectoryID string `json:"directory_id"`
	Number      uint64 `json:"number"`
}

// Command is an entry of the control group's log: a version byte, a CRC-32C of
// what follows, 4 bytes big endian, and JSON. bolt has no checksums of its own,
// and a flipped bit in the ID secret would lose every named object.
type Command struct {
	Form   *Form   `json:"form,omitempty"`
	Join   *Join   `json:"join,omitempty"`
	Mark   *Mark   `json:"mark,omitempty"`
	Forget *Forget `json:"forget,omitempty"`
	Place  *Place  `json:"place,omitempty"`
	Add    *Add    `json:"add,omitempty"`
	Drop   *Drop   `json:"drop,omitempty"`
	Raise  *Raise  `json:"raise,omitempty"`
	Write  *Write  `json:"write,omitempty"`
}

// commandHeadBytes come before the JSON.
const commandHeadBytes = 5

// Form is the first command of every cluster.
type Form struct {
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

// ControlReplica returns the replica of the control group that a node with that directory has.
func ControlReplica(d *datadir.Dir) replica.ID {
	return replica.ID{Node: d.Name(), Directory: d.ID(), Number: cmp.Or(d.Identity().Control, firstControlReplica)}
}

// Formed reports whether the cluster exists.
func (t *Table) Formed() bool { return t.ClusterID != "" }

// Apply executes a command. The returned reason says why it changed nothing; an
// error says that this program cannot know what the command means.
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
	case c.Mark != nil:
		return c.Mark.apply(t), nil
	case c.Forget != nil:
		return c.Forget.apply(t), nil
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
	if len(data) < commandHeadBytes {
		return Command{}, fmt.Errorf("cluster: decode control command of %d bytes: %w", len(data), codec.ErrCorrupt)
	}
	if data[0] != commandVersion {
		return Command{}, fmt.Errorf("cluster: decode control command of version %d: %w", data[0], codec.ErrUnknownVersion)
	}
	payload := data[commandHeadBytes:]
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

// apply makes the table of a new cluster of one node, which gets a replica of
// every shard. Numbers are given in the order of the shards, on every replica alike.
func (c *Form) apply(t *Table) (reason string) {
	if t.Formed() {
		return "the cluster is formed already"
	}
	if err := placement.ValidateShards(c.Shards); err != nil {
		return err.Error()
	}
	if c.ClusterID == "" || len(c.IDSecret) != IDSecretBytes || replica.ValidateName(c.Node) != nil || !ValidHeartbeat(c.HeartbeatMS) {
		return "the command lacks a cluster ID, an ID secret, a heartbeat time-out or a node"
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

// ValidHeartbeat keeps the time-out where durations do not overflow.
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

// Decode reads a table and checks all that the rest of the program relies on.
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

// ID returns the name that the replica has in its Raft group.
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
