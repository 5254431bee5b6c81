package control

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/cluster/internal/datadir"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftnet"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
	"github.com/holdfast-dev/holdfast/cluster/internal/termhistory"
)

const leaderPollInterval = 10 * time.Millisecond

// trailingLogs is the number of entries retained after a snapshot for lagging followers.
const trailingLogs = 1024

// leaderWaitHeartbeats is how many heartbeat timeouts a restarting node waits for a control leader
// before it starts from its saved table.
const leaderWaitHeartbeats = 10

// A node that sees no peer waits isolatedWaitFactor times as long for a control leader.
const isolatedWaitFactor = 4

// commitTimeout is how soon an idle follower learns of a commit.
const commitTimeout = 200 * time.Millisecond

// A node logs why it is waiting, first after waitLogDelay and then every waitLogInterval.
const (
	waitLogDelay    = time.Second
	waitLogInterval = 5 * time.Second
)

// ErrDecommissioned means that this node was permanently removed from the cluster.
var ErrDecommissioned = errors.New("cluster: the node was decommissioned")

var errCommandRejected = errors.New("cluster: table update rejected")

// Group is this node's replica of the control group.
type Group struct {
	raft  *raftlib.Raft
	fsm   *fsm
	me    replica.ID
	saved *table.Table       // table saved by an earlier run, or nil
	port  *raftnet.Transport // nil on a standalone node
	close func() error       // closes the store if Open created it

	diverged atomic.Pointer[error] // how the replica has diverged from its group, or nil
}

// Config configures the local replica of the control group.
type Config struct {
	Dir       *datadir.Dir
	FS        vfs.FS
	Store     Store // not closed by the group; defaults to files in Dir
	Me        replica.ID
	Transport raft.Transport
	Timeout   time.Duration // heartbeat timeout
	// Bootstrap makes a new replica form a cluster. Shards is then the cluster's shard count, and
	// Zone is this node's zone.
	Bootstrap bool
	Shards    int
	Zone      string
	// IDSecret and MetadataRevision are set only to form a cluster from a backup.
	IDSecret         []byte
	MetadataRevision uint64

	FeatureLevel int                       // highest level that this node supports
	Changed      func()                    // called when the table has changed; must not block
	HasLivePeer  func() bool               // nil on a standalone node
	DescribeWait func(*table.Table) string // tells the log what the node is waiting for; may be nil
	Log          *slog.Logger
	Fatal        func(error) // see cluster.Config
	// Diverged is called if the replica turns out to have diverged from its group after Open has
	// returned. It must not block. Before that, Open fails with termhistory.ErrDiverged instead.
	Diverged func(error)
}

// Open starts the replica and returns once the table is known. A directory that already belongs to
// a cluster never forms a new one.
func Open(ctx context.Context, cfg Config) (*Group, error) {
	dir := cfg.Dir
	log := cfg.Log.With("group", "control")
	store := cfg.Store
	g := &Group{
		me: cfg.Me, close: func() error { return nil },
		fsm: &fsm{
			fatal: cfg.Fatal, node: dir.Name(), level: cfg.FeatureLevel, table: &table.Table{},
			changed: cfg.Changed, metadataChanged: make(chan struct{}),
		},
	}
	err := codec.RecoverCorrupt(dir.Join(datadir.ControlDir), func() error {
		if store == nil {
			file, err := openFileStore(cfg.FS, dir.Join(datadir.ControlDir), log)
			if err != nil {
				return err
			}
			store, g.close = file, file.Close
		}
		if err := verifyLog(store); err != nil {
			return err
		}
		var err error
		if g.saved, err = LoadTable(dir); err != nil {
			return err
		}
		return g.start(cfg, store, log)
	})
	if err != nil {
		return nil, fmt.Errorf("cluster: open control group in %s: %w", dir.Path(), errors.Join(err, g.close()))
	}
	if err := g.initTable(ctx, cfg); err != nil {
		return nil, fmt.Errorf("cluster: open control group in %s: %w", dir.Path(), errors.Join(err, g.Close()))
	}
	return g, nil
}

func (g *Group) start(cfg Config, store Store, log *slog.Logger) error {
	conf := raftlib.Config(cfg.Me.ServerID(), cfg.Timeout, 0, log)
	conf.NoSnapshotRestoreOnStart = false // the table is kept in memory, so each start must restore it
	conf.SnapshotInterval = raft.DefaultConfig().SnapshotInterval
	conf.SnapshotThreshold = raft.DefaultConfig().SnapshotThreshold
	conf.TrailingLogs = trailingLogs
	conf.CommitTimeout = max(commitTimeout, cfg.Timeout/4) // exceeds commitTimeout only in tests with long timeouts
	empty, err := raftlib.IsNew(store, store)
	if err != nil {
		return fmt.Errorf("%w: %w", codec.ErrCorrupt, err)
	}
	if empty && cfg.Dir.Identity().ClusterID != "" && cfg.Dir.Identity().Replaces == 0 {
		return fmt.Errorf("%w: the directory belongs to cluster %s but has no control group: "+
			"keep it, and see docs/operations/disaster-recovery.md",
			codec.ErrDataLoss, cfg.Dir.Identity().ClusterID)
	}
	if cfg.Bootstrap {
		if err := raftlib.Bootstrap(store, store, cfg.Me.Configuration()); err != nil {
			return fmt.Errorf("cluster: form control group: %w", err)
		}
	}
	history, err := g.openHistory(cfg, store)
	if err != nil {
		return err
	}
	g.raft, err = raftlib.Start(conf, g.fsm, history, store, store, cfg.Transport)
	if err != nil {
		return fmt.Errorf("cluster: start control group: %w", err)
	}
	history.Attach(g.raft.Raft)
	configuration := g.raft.GetConfiguration().Configuration()
	if port, ok := cfg.Transport.(*raftnet.Transport); ok {
		g.port = port
		port.Attach(g.raft.Raft)
	} else if len(configuration.Servers) > 1 {
		g.raft.Close()
		return errors.New("cluster: start control group: the cluster has other nodes: a network is needed")
	}
	if raftlib.NewMembership(configuration, 0, cfg.Me.ServerID()).Alone {
		if err := g.raft.Campaign(); err != nil {
			g.raft.Close()
			return fmt.Errorf("cluster: start control group: %w", err)
		}
	}
	return nil
}

func (g *Group) openHistory(cfg Config, store Store) (*termhistory.Log, error) {
	history, err := termhistory.Open(store, store, termhistory.Config{
		Committed: g.Table().Index,
		Diverged: func(err error) {
			if g.diverged.Store(&err); g.fsm.opened.Load() {
				cfg.Diverged(err)
			}
		},
	})
	if port, ok := cfg.Transport.(*raftnet.Transport); ok && err == nil {
		port.CheckHistory(history)
	}
	return history, err
}

// initTable waits for a usable table, forms the cluster if necessary, and checks the table against
// the directory's identity.
func (g *Group) initTable(ctx context.Context, cfg Config) error {
	dir := cfg.Dir
	leaderless, err := g.awaitLeader(ctx, cfg)
	if err != nil {
		return err
	}
	if err := g.fsm.failed(); err != nil {
		return err
	}
	if leaderless {
		cfg.Log.Warn("control group has no leader; starting from the saved cluster table", "table_index", g.saved.Index)
	}
	if !g.Table().Formed() {
		if err := g.form(cfg); err != nil {
			return err
		}
	}
	t := g.Table()
	if err := t.CheckLevel(dir.Name(), cfg.FeatureLevel); err != nil {
		return err
	}
	node, ok := t.Nodes[dir.Name()]
	switch {
	case !ok || node.State == table.Left:
		return fmt.Errorf("%w: node %q: to rejoin, empty its data directory", ErrDecommissioned, dir.Name())
	case node.DirectoryID != dir.Identity().DirectoryID:
		return fmt.Errorf("cluster: the table lists node %q with directory %q, not %q: %w", dir.Name(), node.DirectoryID,
			dir.Identity().DirectoryID, codec.ErrCorrupt)
	}
	g.fsm.opened.Store(true)
	if err := g.diverged.Load(); err != nil {
		return *err
	}
	// The data directory has no cluster ID yet if the node is new, or if it crashed just after
	// committing FormCluster. There is then nothing to compare with the table.
	if dir.Identity().ClusterID == "" {
		return nil // cluster.Open records the ID
	}
	if dir.Identity().ClusterID != t.ClusterID {
		return fmt.Errorf("cluster: directory of cluster %s has the control group of %s: %w", dir.Identity().ClusterID,
			t.ClusterID, codec.ErrCorrupt)
	}
	return nil
}

// awaitLeader waits until this node has a current table. If the node is the leader, it must have
// applied its log. Otherwise it must know the leader and be listed in the table. Shards work
// without a control leader, so a node with a saved table eventually stops waiting and returns true.
//
// A node that sees no peer waits longer, because only a peer can tell it that it has been removed.
// If the saved table shows that the node is decommissioned, the wait has no time limit.
func (g *Group) awaitLeader(ctx context.Context, cfg Config) (leaderless bool, err error) {
	dir := cfg.Dir
	usual := leaderWaitHeartbeats * cfg.Timeout
	deadline, met := time.Now().Add(isolatedWaitFactor*usual), false
	report := time.Now().Add(max(waitLogDelay, 2*cfg.Timeout))
	for {
		err := g.raft.WaitContext(ctx, g.raft.Barrier(0))
		if err == nil || g.isReadyFollower(dir) {
			return false, nil
		}
		if err := g.diverged.Load(); err != nil {
			return false, *err
		}
		if !met && cfg.HasLivePeer != nil && cfg.HasLivePeer() {
			deadline, met = time.Now().Add(usual), true
		}
		now := time.Now()
		if g.saved != nil && now.After(deadline) && !g.saved.Decommissioned(dir.Name()) {
			return true, nil
		}
		if cfg.DescribeWait != nil && !now.Before(report) {
			report = now.Add(max(waitLogInterval, cfg.Timeout))
			cfg.Log.Warn("waiting for the cluster", "waiting_for", cfg.DescribeWait(g.Table()))
		}
		timer := time.NewTimer(leaderPollInterval)
		select {
		case <-g.raft.LeaderCh():
			timer.Stop()
		case <-timer.C:
		case <-ctx.Done():
			timer.Stop()
			return false, fmt.Errorf("cluster: wait for the control group: %w: %w", context.Cause(ctx), err)
		}
	}
}

// isReadyFollower reports whether this replica has heard from a leader and has a table that lists
// this node with this replica. The table may be slightly stale, but it is no older than the node's
// latest join.
func (g *Group) isReadyFollower(dir *datadir.Dir) bool {
	if _, leader := g.raft.LeaderWithID(); leader == "" || g.raft.CommitIndex() == 0 {
		return false
	}
	node, ok := g.Table().Nodes[dir.Name()]
	return ok && node.DirectoryID == dir.Identity().DirectoryID && node.Control == g.me.Number
}

func (g *Group) form(cfg Config) error {
	var clusterID [16]byte
	secret := make([]byte, table.IDSecretBytes)
	for _, random := range [][]byte{clusterID[:], secret} {
		if _, err := rand.Read(random); err != nil {
			return fmt.Errorf("cluster: form cluster: %w", err)
		}
	}
	if cfg.IDSecret != nil {
		secret = cfg.IDSecret
	}
	form := &table.FormCluster{
		FeatureLevel: cfg.FeatureLevel,
		ClusterID:    table.NewClusterID(clusterID),
		IDSecret:     secret,
		Shards:       cfg.Shards,
		HeartbeatMS:  cfg.Timeout.Milliseconds(),
		Node:         cfg.Dir.Name(),
		DirectoryID:  cfg.Dir.Identity().DirectoryID,
		Zone:         cfg.Zone,

		Control:          cfg.Dir.Identity().Control,
		MetadataRevision: cfg.MetadataRevision,
	}
	if err := g.propose(table.Command{Form: form}); err != nil {
		return fmt.Errorf("cluster: form cluster: %w", err)
	}
	return nil
}

// barrier waits until all earlier entries are applied. It fails unless this replica is the leader.
func (g *Group) barrier() error { return g.raft.Wait(g.raft.Barrier(0)) }

// propose commits cmd and waits until it is applied locally.
func (g *Group) propose(cmd table.Command) error {
	data, err := table.EncodeCommand(cmd)
	if err != nil {
		return err
	}
	future := g.raft.Apply(data, 0)
	if err := g.raft.Wait(future); err != nil {
		return fmt.Errorf("cluster: update table: %w", err)
	}
	if reason, ok := future.Response().(string); !ok || reason != "" {
		return fmt.Errorf("%w: %v", errCommandRejected, future.Response())
	}
	return nil
}

// Leader returns the known control leader, or "", and whether it is this node.
func (g *Group) Leader() (node string, isLeader bool) {
	_, id := g.raft.LeaderWithID()
	leader, err := replica.Parse(id)
	if err != nil {
		return "", false
	}
	return leader.Node, id == g.me.ServerID() && g.raft.State() == raft.Leader
}

// Table returns the newest table that this node knows.
func (g *Group) Table() *table.Table {
	t := g.fsm.current()
	if g.saved != nil && t.Index < g.saved.Index {
		return g.saved
	}
	return t
}

// configuration returns the log index of the latest committed configuration. The second result is
// false while a newer configuration is pending.
func (g *Group) configuration() (index uint64, committed bool) {
	now := g.Table().Configuration
	return now.Index, slices.Equal(now.Servers, raftlib.StoredServers(g.raft.GetConfiguration().Configuration()))
}

// Abort interrupts every call that is waiting for the replica. Close must still be called.
func (g *Group) Abort() { g.raft.Abort() }

// Close stops the replica.
func (g *Group) Close() error {
	g.raft.Close()
	if err := g.close(); err != nil {
		return fmt.Errorf("cluster: close control group: %w", err)
	}
	return nil
}

// RaiseLevelStandalone raises the feature level on a standalone node, which has no rebalancer.
func (g *Group) RaiseLevelStandalone(node string, level int) error {
	t := g.Table()
	if t.FeatureLevel >= level {
		return nil
	}
	return g.propose(table.Command{Raise: &table.RaiseFeatureLevel{Level: level, Directories: []string{t.Nodes[node].DirectoryID}}})
}

// Resign transfers leadership if this replica is the leader and has peers.
func (g *Group) Resign(ctx context.Context) error {
	if _, isLeader := g.Leader(); !isLeader || len(g.raft.GetConfiguration().Configuration().Servers) < 2 {
		return nil
	}
	return g.transferLeadership(ctx, "")
}

// transferLeadership transfers leadership to the given voter, or to any voter if the ID is empty.
func (g *Group) transferLeadership(ctx context.Context, to raft.ServerID) error {
	next, err := g.port.FindSuccessor(ctx, to, g.raft.LastIndex())
	if err == nil {
		err = g.raft.WaitContext(ctx, g.raft.LeadershipTransferToServer(next.ID, next.Address))
	}
	if _, isLeader := g.Leader(); err == nil || !isLeader {
		return nil // the new leader can be elected before the transfer returns
	}
	return fmt.Errorf("cluster: transfer control group leadership: %w", err)
}
