package cluster

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/cluster/internal/control"
	"github.com/holdfast-dev/holdfast/cluster/internal/datadir"
	"github.com/holdfast-dev/holdfast/cluster/internal/gossip"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlog"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/setaside"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
	"github.com/holdfast-dev/holdfast/placement"
)

// ErrStaleEpoch means that the cluster has been recovered without this node.
var ErrStaleEpoch = errors.New("cluster: the cluster was recovered without this node")

func (n *Node) onNewerEpoch(m gossip.Member) {
	n.fail(fmt.Errorf("%w: %s is in cluster epoch %d, and this node in epoch %d: %s may hold writes that the cluster lacks; "+
		"move it aside and start the node with an empty directory", ErrStaleEpoch, m.Node, m.Epoch.Number,
		n.dir.Identity().Epoch.Number, n.cfg.Dir))
}

// RecoveryPlan describes a recovery of the cluster from one survivor's point of view. The JSON
// encoding is stable.
type RecoveryPlan struct {
	ClusterID string `json:"cluster_id"`
	Node      string `json:"node"`
	Epoch     uint32 `json:"epoch"` // the new cluster epoch
	// Survivors lists the nodes that continue. The first provides the cluster table.
	Survivors []string        `json:"survivors"`
	Removed   []string        `json:"removed"`
	Shards    []ShardRecovery `json:"shards"` // indexed by shard
}

// ShardRecovery describes what a recovery of the cluster means for a shard.
type ShardRecovery struct {
	Shard   placement.ShardID `json:"shard"`
	Outcome RecoveryOutcome   `json:"outcome"`
	// Survivors lists the surviving nodes that have a replica.
	Survivors []string `json:"survivors"`
	// Last is the end of this node's replica, or nil if it has none.
	Last *group.LastEntry `json:"last_entry"`
}

// RecoveryOutcome is the state in which a recovery of the cluster leaves a shard.
type RecoveryOutcome string

const (
	// RecoveryIntact means that a quorum of replicas has survived, and no write is lost.
	RecoveryIntact RecoveryOutcome = "intact"
	// RecoveryRestarted means that the shard restarts from the first survivor's replica.
	RecoveryRestarted RecoveryOutcome = "restarted"
	// RecoveryPending means that the shard needs Node.RecoverShard once the cluster is running.
	RecoveryPending RecoveryOutcome = "pending"
	// RecoveryNoReplica means that no survivor has the shard's data.
	RecoveryNoReplica RecoveryOutcome = "no_replica"
)

// Recovery recovers the cluster in the data directory of a stopped node, after the control group
// has lost its quorum for good. RECOVERY.md describes the protocol.
type Recovery struct {
	Plan RecoveryPlan

	cfg   Config
	dir   *datadir.Dir
	table *table.Table
	epoch replica.Epoch
}

// PlanRecovery locks the directory until Close, and plans a recovery without changing any data. It
// uses Dir, FS, Control and Log of cfg. survivors names the nodes that continue, and must be the
// same on each of them. If it is empty, only this node continues.
func PlanRecovery(cfg Config, survivors []string) (*Recovery, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	if _, err := cfg.FS.Stat(cfg.FS.PathJoin(cfg.Dir, datadir.IdentityFile)); err != nil {
		return nil, fmt.Errorf("%w: %s: %w", datadir.ErrForeignDirectory, cfg.Dir, err)
	}
	dir, err := datadir.Open(cfg.FS, cfg.Dir, "", "")
	if err != nil {
		return nil, err
	}
	if len(survivors) == 0 {
		survivors = []string{dir.Name()}
	}
	r := &Recovery{cfg: cfg, dir: dir, Plan: RecoveryPlan{Node: dir.Name(), Survivors: survivors, Removed: []string{}}}
	if err := r.plan(); err != nil {
		return nil, errors.Join(err, dir.Close())
	}
	return r, nil
}

func (r *Recovery) control() control.Offline {
	return control.Offline{Dir: r.dir, FS: r.cfg.FS, Store: r.cfg.Control, Log: r.cfg.Log}
}

func (r *Recovery) plan() (err error) {
	identity, p := r.dir.Identity(), &r.Plan
	if identity.ClusterID == "" {
		return fmt.Errorf("cluster: recover: %s does not belong to a cluster: use the directory of a node that kept its data", r.cfg.Dir)
	}
	if r.table, err = r.control().NewestTable(); err != nil {
		return err
	}
	members := slices.Sorted(maps.Keys(r.table.Nodes))
	for _, name := range p.Survivors {
		if !slices.Contains(members, name) {
			return fmt.Errorf("cluster: recover: the cluster has no node %q, only %s", name, strings.Join(members, ", "))
		}
	}
	if !slices.Contains(p.Survivors, p.Node) || r.table.Nodes[p.Node].DirectoryID != identity.DirectoryID {
		return fmt.Errorf("cluster: recover: %s belongs to node %q, which is not among the survivors", r.cfg.Dir, p.Node)
	}
	r.epoch = replica.Epoch{Number: identity.Epoch.Number + 1, Directory: r.table.Nodes[p.Survivors[0]].DirectoryID}
	if identity.Recovery == datadir.RecoveryDone { // a repetition must lead to the same epoch
		r.epoch.Number--
	}
	p.ClusterID, p.Epoch = identity.ClusterID, r.epoch.Number
	p.Removed = slices.DeleteFunc(members, func(name string) bool { return slices.Contains(p.Survivors, name) })
	db, err := openLogOffline(r.cfg, r.dir, false)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	// The node may have applied splits that its table lacks.
	for shard := r.table.NextChild(); shard < placement.MaxShards; shard++ {
		numbers, err := db.Replicas(shard)
		if err != nil {
			return err
		}
		if len(numbers) > 0 {
			r.table = r.table.WithShards(int(shard) + 1)
		}
	}
	for i := range r.table.Shards {
		shard, err := r.planShard(db, placement.ShardID(i))
		if err != nil {
			return err
		}
		p.Shards = append(p.Shards, shard)
	}
	return nil
}

func openLogOffline(cfg Config, dir *datadir.Dir, create bool) (*raftlog.DB, error) {
	return raftlog.Open(raftlog.Config{
		FS: cfg.FS, Path: dir.Join(datadir.LogDir), Directory: dir.ID(), Create: create, Log: cfg.Log, Fatal: cfg.Fatal,
	})
}

func (r *Recovery) planShard(db *raftlog.DB, id placement.ShardID) (ShardRecovery, error) {
	shard, s := r.table.Shards[id], ShardRecovery{Shard: id, Survivors: []string{}}
	for _, replica := range shard.Replicas {
		if !slices.Contains(r.Plan.Survivors, replica.Node) || r.table.DirectoryGone(replica) {
			continue
		}
		if replica.Node == r.Plan.Node {
			last, err := lastEntry(db, id, shard, replica.Number)
			if err != nil {
				return s, fmt.Errorf("cluster: read the log of shard %d: %w", id, err)
			}
			if last.Index == 0 && r.inParent(db, id, replica.Number) {
				last.Index = 1
			}
			if last.Index == 0 {
				continue // the replica was about to be added
			}
			s.Last = &last
		}
		s.Survivors = append(s.Survivors, replica.Node)
	}
	switch {
	case len(s.Survivors) > len(shard.Replicas)/2:
		s.Outcome = RecoveryIntact
	case len(s.Survivors) == 0:
		s.Outcome = RecoveryNoReplica
	case slices.Equal(s.Survivors, r.Plan.Survivors[:1]):
		s.Outcome = RecoveryRestarted
	default:
		s.Outcome = RecoveryPending
	}
	return s, nil
}

// inParent reports whether a replica's objects are still in the local replica of the shard's parent.
func (r *Recovery) inParent(db *raftlog.DB, id placement.ShardID, number uint64) bool {
	numbers, err := db.Replicas(id)
	return number < r.table.Shards[id].Inherited && err == nil && len(numbers) == 0 && r.Plan.Shards[placement.Parent(id)].Last != nil
}

// lastEntry returns the end of a local replica's log. The founder of a recovered shard has the log
// of its source until the node has started.
func lastEntry(db *raftlog.DB, id placement.ShardID, shard table.Shard, number uint64) (group.LastEntry, error) {
	log, err := db.OpenLog(id, number)
	if err != nil {
		return group.LastEntry{}, err
	}
	last, err := group.LastEntryOf(log)
	if err == nil && last.Index == 0 && number == shard.Founder && shard.Source != 0 {
		return lastEntry(db, id, shard, shard.Source)
	}
	return last, err
}

// Apply carries out the plan. It changes only the control group; the shards follow when the node
// starts. If Apply is interrupted, the node refuses to start until the recovery is repeated.
func (r *Recovery) Apply() error {
	copies := setaside.New(r.cfg.FS, r.dir.Join(setaside.Name), nil)
	if _, err := copies.KeepTable("the cluster was recovered", r.table); err != nil {
		return err
	}
	if r.Plan.Node != r.Plan.Survivors[0] {
		if err := r.dir.BeginRejoin(table.ControlReplica(r.dir).Number); err != nil {
			return err
		}
		return r.dir.SetRecovered(r.epoch, table.ControlReplica(r.dir).Number)
	}
	var restarted []placement.ShardID
	for _, shard := range r.Plan.Shards {
		if shard.Outcome == RecoveryRestarted {
			restarted = append(restarted, shard.Shard)
		}
	}
	t, err := r.table.Recovered(r.epoch, r.Plan.Survivors, restarted)
	if err != nil {
		return err
	}
	me, err := t.Nodes[r.Plan.Node].Replica(r.Plan.Node)
	if err != nil {
		return err
	}
	if err := r.dir.BeginRecovery(r.epoch); err != nil {
		return err
	}
	// Without the cached addresses, a copy that is recovered as a drill cannot reach the original.
	if err := errors.Join(gossip.SaveAddrs(r.dir, nil), r.control().Found(t, me)); err != nil {
		return err
	}
	return r.dir.SetRecovered(r.epoch, me.Number)
}

// Close unlocks the directory.
func (r *Recovery) Close() error { return r.dir.Close() }
