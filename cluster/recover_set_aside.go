package cluster

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/cluster/internal/control"
	"github.com/holdfast-dev/holdfast/cluster/internal/datadir"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlog"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/setaside"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
	"github.com/holdfast-dev/holdfast/placement"
)

// SetAsideCopy describes the copy of a replica that was set aside.
type SetAsideCopy = setaside.Info

// SetAside is the content of a node's set-aside directory. Of several copies of the same objects it has
// the newest.
type SetAside struct {
	Copies []SetAsideCopy // sorted by shard

	cfg   Config
	dir   *setaside.Dir
	names map[placement.ShardID]string
	table *table.Table
}

// ReadSetAside lists the copies in a set-aside directory, whose node may be running. cfg describes
// the data directory that Extract creates; only Dir, FS, Control and Log are used.
func ReadSetAside(cfg Config, path string) (*SetAside, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	if names, _ := cfg.FS.List(cfg.Dir); len(names) > 0 {
		return nil, fmt.Errorf("cluster: %s is not empty: choose a new directory for the copies", cfg.Dir)
	}
	s := &SetAside{cfg: cfg, dir: setaside.New(cfg.FS, path, nil), names: make(map[placement.ShardID]string)}
	names, err := s.dir.Replicas()
	if err != nil {
		return nil, err
	}
	newest, shards := make(map[placement.ShardID]SetAsideCopy), 0
	for _, name := range names {
		info, t, err := s.dir.Describe(name)
		if err != nil {
			return nil, err
		}
		if s.table != nil && (t.InitialShards != s.table.InitialShards || !bytes.Equal(t.IDSecret, s.table.IDSecret)) {
			return nil, fmt.Errorf("cluster: %s holds copies from several clusters", path)
		}
		if s.table == nil || t.FeatureLevel > s.table.FeatureLevel || t.NextReplica > s.table.NextReplica {
			s.table = t
		}
		newest[info.Shard], s.names[info.Shard] = info, name
		shards = max(shards, len(t.Shards), info.Coverage().Shards())
	}
	if len(newest) == 0 {
		return nil, fmt.Errorf("cluster: %s holds no copy of a replica: want the directory %s of a node", path, setaside.Name)
	}
	s.table = s.table.WithShards(shards)
	for _, c := range slices.SortedFunc(maps.Values(newest), func(a, b SetAsideCopy) int { return b.Time.Compare(a.Time) }) {
		if !slices.ContainsFunc(s.Copies, func(newer SetAsideCopy) bool { return newer.Coverage().Overlaps(c.Coverage()) }) {
			s.Copies = append(s.Copies, c)
		}
	}
	slices.SortFunc(s.Copies, func(a, b SetAsideCopy) int { return cmp.Compare(a.Shard, b.Shard) })
	return s, nil
}

// InitialShards returns the number of shards with which the cluster of the copies was created.
func (s *SetAside) InitialShards() int { return s.table.InitialShards }

// extractedNode is the name of the node that Extract creates.
const extractedNode = "set-aside"

// Extract creates the data directory of a new single-node cluster that serves the copies. Shards
// without a copy are empty. openState opens the state machine in the given directory.
func (s *SetAside) Extract(openState func(dir string) (group.StateMachine, io.Closer, error)) (err error) {
	dir, err := datadir.Open(s.cfg.FS, s.cfg.Dir, extractedNode, "")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, dir.Close()) }()
	if err := dir.BeginRecovery(replica.Epoch{Number: 1}); err != nil {
		return err
	}
	db, err := openLogOffline(s.cfg, dir, true)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	state, closer, err := openState(dir.Join(datadir.StateDir))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, closer.Close()) }()
	for _, c := range s.Copies {
		if err := s.extractReplica(c, db, state); err != nil {
			return err
		}
	}
	t, err := s.newTable(dir)
	if err != nil {
		return err
	}
	me := replica.ID{Node: extractedNode, Directory: dir.ID(), Number: t.Nodes[extractedNode].Control}
	if err := (control.Offline{Dir: dir, FS: s.cfg.FS, Store: s.cfg.Control, Log: s.cfg.Log}).Found(t, me); err != nil {
		return err
	}
	if err := dir.SetClusterID(t.ClusterID, t.HeartbeatMS, t.Epoch); err != nil {
		return err
	}
	return dir.SetRecovered(t.Epoch, me.Number)
}

func (s *SetAside) extractReplica(c SetAsideCopy, db *raftlog.DB, state group.StateMachine) error {
	if c.Applied > 0 {
		err := s.dir.ReadState(s.names[c.Shard], func(content io.Reader) error { return state.Restore(uint32(c.Shard), content) })
		if err != nil {
			return err
		}
	}
	log, err := db.OpenLog(c.Shard, c.Replica)
	if err != nil {
		return err
	}
	// The key makes the replica exist even if its log has no entries.
	if err := log.Set([]byte("Extracted"), nil); err != nil {
		return err
	}
	return s.dir.ReadLog(s.names[c.Shard], log.StoreLog)
}

// newTable returns the table of a cluster that is about to recover every shard from its copy. The
// cluster has a new ID, so that it cannot disturb the original.
func (s *SetAside) newTable(dir *datadir.Dir) (*table.Table, error) {
	var id [16]byte
	if _, err := rand.Read(id[:]); err != nil {
		return nil, fmt.Errorf("cluster: create a cluster ID: %w", err)
	}
	t := *s.table
	t.ClusterID = table.NewClusterID(id)
	t.Nodes = map[string]table.Node{extractedNode: {DirectoryID: dir.ID().String()}}
	t.Shards = make([]table.Shard, len(s.table.Shards))
	for _, c := range s.Copies {
		for i := range t.Shards { // a copy from before a split is also the source of the children
			if id := placement.ShardID(i); id == c.Shard || c.Applied > 0 && c.Coverage().Overlaps(placement.CoverageOf(id, len(t.Shards))) {
				t.Shards[i].Replicas = []table.Replica{{Node: extractedNode, DirectoryID: dir.ID().String(), Number: c.Replica}}
			}
		}
	}
	all := make([]placement.ShardID, len(t.Shards))
	for i := range all {
		all[i] = placement.ShardID(i)
	}
	return t.Recovered(replica.Epoch{}, []string{extractedNode}, all)
}
