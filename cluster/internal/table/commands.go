package table

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"

	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/placement"
)

// Command is an entry of the control group's log. It is encoded as a version byte, a big-endian
// CRC-32C of the payload, and a JSON payload. The CRC is needed because bbolt does not checksum
// data, and one flipped bit in the ID secret would make every named object unreachable.
type Command struct {
	Form     *FormCluster       `json:"form,omitempty"`
	Join     *JoinNode          `json:"join,omitempty"`
	SetState *SetNodeState      `json:"set_state,omitempty"`
	Remove   *RemoveNode        `json:"remove,omitempty"`
	Place    *PlaceShards       `json:"place,omitempty"`
	Add      *AddReplica        `json:"add,omitempty"`
	Drop     *DropReplica       `json:"drop,omitempty"`
	Raise    *RaiseFeatureLevel `json:"raise,omitempty"`
	Write    *WriteMetadata     `json:"write,omitempty"`
	Recover  *RecoverShard      `json:"recover,omitempty"`
	Grow     *GrowShards        `json:"grow,omitempty"`
	Split    *RecordSplit       `json:"split,omitempty"`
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
	// A restored cluster continues two counters of the original, whose values its objects store.
	// Control is the first replica number; 0 means 1. Revisions of metadata exceed MetadataRevision.
	Control          uint64 `json:"control,omitempty"`
	MetadataRevision uint64 `json:"metadata_revision,omitempty"`
}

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
	case c.Recover != nil:
		return c.Recover.apply(t), nil
	case c.Grow != nil:
		return c.Grow.apply(t), nil
	case c.Split != nil:
		return c.Split.apply(t), nil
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
	t.Version, t.FeatureLevel = tableVersion, c.FeatureLevel
	t.ClusterID = c.ClusterID
	t.IDSecret = c.IDSecret
	t.HeartbeatMS = c.HeartbeatMS
	control := max(c.Control, firstControlReplica)
	t.Nodes = map[string]Node{c.Node: {DirectoryID: c.DirectoryID, Control: control, Zone: c.Zone}}
	t.NextReplica = control + 1
	t.Metadata.Revision = c.MetadataRevision
	t.Shards, t.InitialShards, t.WantedShards = make([]Shard, c.Shards), c.Shards, c.Shards
	for i := range t.Shards {
		t.Shards[i] = Shard{
			Version: 1, Wanted: []string{c.Node}, Founder: t.NextReplica,
			Replicas: []Replica{{Node: c.Node, DirectoryID: c.DirectoryID, Number: t.NextReplica}},
		}
		t.NextReplica++
	}
	return ""
}

// JoinNode adds a node to the cluster. If the name is known but the directory ID is new, the node
// has lost its disk. It then joins as a new node, and its old replicas stay in the table until
// their Raft groups have removed them.
type JoinNode struct {
	Node        string `json:"node"`
	DirectoryID string `json:"directory_id"`
	Zone        string `json:"zone,omitempty"`
	// FeatureLevel is the highest level that the node supports.
	FeatureLevel int `json:"feature_level"`
	// Replaces is the number of a control replica that the node has discarded. The node keeps its
	// shard replicas and gets a new control replica.
	Replaces uint64 `json:"replaces,omitempty"`
}

// SetNodeState changes a node's state. The directory ID prevents a delayed command from affecting a
// replacement node with the same name.
type SetNodeState struct {
	Node        string    `json:"node"`
	DirectoryID string    `json:"directory_id"`
	State       NodeState `json:"state"`
}

// RemoveNode deletes a node in state Left from the table.
type RemoveNode struct {
	Node        string `json:"node"`
	DirectoryID string `json:"directory_id"`
}

// PlaceShards sets which nodes should hold the listed shards.
type PlaceShards struct {
	Shards []ShardPlacement `json:"shards"`
}

// ShardPlacement lists the nodes that should hold a shard, starting with the preferred owner.
type ShardPlacement struct {
	Shard  placement.ShardID `json:"shard"`
	Wanted []string          `json:"wanted"`
}

// AddReplica assigns a number to a new replica. It is rejected unless Version equals Shard.Version.
type AddReplica struct {
	Shard   placement.ShardID `json:"shard"`
	Version uint64            `json:"version"`
	Node    string            `json:"node"`
}

// DropReplica deletes a replica that has permanently left its Raft group.
type DropReplica struct {
	Shard  placement.ShardID `json:"shard"`
	Number uint64            `json:"number"`
}

// The apply methods modify the Table struct in place but copy its maps and slices, which are shared
// with concurrent readers.

func (c *JoinNode) apply(t *Table) (reason string) {
	node := Node{DirectoryID: c.DirectoryID, Zone: c.Zone, Control: t.NextReplica}
	if _, err := node.Replica(c.Node); err != nil {
		return err.Error()
	}
	if err := t.CheckLevel(c.Node, c.FeatureLevel); err != nil {
		return err.Error()
	}
	old, known := t.Nodes[c.Node]
	if known && old.DirectoryID == c.DirectoryID {
		if old.State == Left {
			return fmt.Sprintf("node %q was decommissioned: empty its data directory to rejoin", c.Node)
		}
		node = old
		node.Zone = c.Zone
		if node.State == Gone {
			node.State = In
		}
		if node.Control == c.Replaces {
			node.Control = t.NextReplica
			t.NextReplica++
		}
	} else {
		t.NextReplica++
	}
	t.setNode(c.Node, node)
	return ""
}

func (c *SetNodeState) apply(t *Table) (reason string) {
	node, ok := t.Nodes[c.Node]
	if !ok || node.DirectoryID != c.DirectoryID {
		return fmt.Sprintf("the cluster has no node %q with directory %q", c.Node, c.DirectoryID)
	}
	switch c.State {
	case In, Gone, Leaving, Left:
	default:
		return fmt.Sprintf("unknown node state %q", c.State)
	}
	node.State = c.State
	t.setNode(c.Node, node)
	return ""
}

func (c *RemoveNode) apply(t *Table) (reason string) {
	node, ok := t.Nodes[c.Node]
	if !ok || node.DirectoryID != c.DirectoryID {
		return ""
	}
	if node.State != Left {
		return fmt.Sprintf("node %q has not left", c.Node)
	}
	t.Nodes = maps.Clone(t.Nodes)
	delete(t.Nodes, c.Node)
	return ""
}

func (c *PlaceShards) apply(t *Table) (reason string) {
	for _, p := range c.Shards {
		if int64(p.Shard) >= int64(len(t.Shards)) || len(p.Wanted) == 0 {
			return fmt.Sprintf("shard %d with %d wanted nodes", p.Shard, len(p.Wanted))
		}
		for _, name := range p.Wanted {
			if _, ok := t.Nodes[name]; !ok {
				return fmt.Sprintf("shard %d is placed on unknown node %q", p.Shard, name)
			}
		}
	}
	for _, p := range c.Shards {
		shard := t.Shards[p.Shard]
		shard.Wanted = p.Wanted
		t.setShard(p.Shard, shard)
	}
	return ""
}

func (c *AddReplica) apply(t *Table) (reason string) {
	node, ok := t.Nodes[c.Node]
	if !ok {
		return fmt.Sprintf("unknown node %q", c.Node)
	}
	if int64(c.Shard) >= int64(len(t.Shards)) || t.Shards[c.Shard].Version != c.Version {
		return fmt.Sprintf("shard %d is not at version %d", c.Shard, c.Version)
	}
	shard := t.Shards[c.Shard]
	if slices.ContainsFunc(shard.Replicas, func(r Replica) bool { return r.Node == c.Node && r.DirectoryID == node.DirectoryID }) {
		return fmt.Sprintf("node %q already has a replica of shard %d", c.Node, c.Shard)
	}
	added := Replica{Node: c.Node, DirectoryID: node.DirectoryID, Number: t.NextReplica}
	shard.Replicas = append(slices.Clone(shard.Replicas), added)
	t.NextReplica++
	t.setShard(c.Shard, shard)
	return ""
}

func (c *DropReplica) apply(t *Table) (reason string) {
	if int64(c.Shard) >= int64(len(t.Shards)) {
		return fmt.Sprintf("there is no shard %d", c.Shard)
	}
	shard := t.Shards[c.Shard]
	rest := slices.DeleteFunc(slices.Clone(shard.Replicas), func(r Replica) bool { return r.Number == c.Number })
	if len(rest) == 0 {
		return fmt.Sprintf("shard %d would have no replica", c.Shard)
	}
	if len(rest) < len(shard.Replicas) {
		shard.Replicas = rest
		t.setShard(c.Shard, shard)
	}
	return ""
}

func (t *Table) setNode(name string, node Node) {
	t.Nodes = maps.Clone(t.Nodes)
	t.Nodes[name] = node
}

func (t *Table) setShard(id placement.ShardID, shard Shard) {
	shard.Version++
	t.Shards = slices.Clone(t.Shards)
	t.Shards[id] = shard
}
