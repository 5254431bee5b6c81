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
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
	"github.com/holdfast-dev/holdfast/cluster/raftnet"
)

// leaderRetry is the pause before the control group is asked again while it has
// no leader.
const leaderRetry = 10 * time.Millisecond

// trailing is how many entries stay behind a snapshot, for followers that
// are a little behind.
const trailing = 1024

// patience is for how many heartbeat time-outs a starting node waits for a
// leader of the control group, if it can do without.
const patience = 10

// lonelyPatience is how many times as long it waits while it meets nobody.
const lonelyPatience = 4

// commitTime is how soon an idle follower learns that the table has changed.
const commitTime = 200 * time.Millisecond

// A node that waits for its cluster says so after firstReport, since most wait for no more than
// a moment, and then every reportPeriod.
const (
	firstReport  = time.Second
	reportPeriod = 5 * time.Second
)

// ErrDecommissioned means that the cluster has let this node go for good.
var ErrDecommissioned = errors.New("cluster: the node was decommissioned")

// errTableRefused means that a command changed nothing, and says why.
var errTableRefused = errors.New("cluster: change the table: refused")

// Group is this node's replica of the control group.
type Group struct {
	raft  *raftlib.Raft
	fsm   *fsm
	me    replica.ID
	acted *table.Table  // the newest table by which an earlier start has acted; may be nil
	port  *raftnet.Port // nil: the node is alone
	close func() error  // of the store, if it is the node's own

	newest atomic.Bool // the cluster's feature level is this node's
}

// Config says which replica of the control group to open, and in which directory.
type Config struct {
	Dir       *datadir.Dir
	FS        vfs.FS
	Store     Store // outlives the replica; nil: files in Dir
	Me        replica.ID
	Transport raft.Transport
	Timeout   time.Duration // of heartbeats
	// Founds says that this replica begins the group, if the directory is new. The cluster
	// gets so many shards then, and the node is in that zone.
	Founds bool
	Shards int
	Zone   string

	FeatureLevel int                       // the newest that this node can read
	Changed      func()                    // called when the table has changed; must not block
	Met          func() bool               // reports whether gossip has found another living node of the cluster; nil: there are none
	Missing      func(*table.Table) string // what the node waits for, in words; nil with Met
	Log          *slog.Logger
	Fatal        func(error) // see cluster.Config
}

// Open starts the replica and returns when it knows the table. A
// directory that has a cluster never forms one.
func Open(ctx context.Context, cfg Config) (*Group, error) {
	dir := cfg.Dir
	log := cfg.Log.With("group", "control")
	store := cfg.Store
	g := &Group{
		me: cfg.Me, close: func() error { return nil },
		fsm: &fsm{
			fatal: cfg.Fatal, node: dir.Name(), level: cfg.FeatureLevel, table: &table.Table{}, changed: cfg.Changed, news: make(chan struct{}),
		},
	}
	err := codec.Guard(dir.Join(datadir.ControlDir), func() error {
		if store == nil {
			file, err := openFiles(cfg.FS, dir.Join(datadir.ControlDir), log)
			if err != nil {
				return err
			}
			store, g.close = file, file.Close
		}
		if err := readThrough(store); err != nil {
			return err
		}
		var err error
		if g.acted, err = recall(dir); err != nil {
			return err
		}
		return g.start(cfg, store, log)
	})
	if err != nil {
		return nil, fmt.Errorf("cluster: open control group in %s: %w", dir.Path(), errors.Join(err, g.close()))
	}
	if err := g.known(ctx, cfg); err != nil {
		return nil, fmt.Errorf("cluster: open control group in %s: %w", dir.Path(), errors.Join(err, g.Close()))
	}
	return g, nil
}

func (g *Group) start(cfg Config, store Store, log *slog.Logger) error {
	conf := raftlib.Config(cfg.Me.ServerID(), cfg.Timeout, 0, log)
	conf.NoSnapshotRestoreOnStart = false // the table lives nowhere else
	conf.SnapshotInterval = raft.DefaultConfig().SnapshotInterval
	conf.SnapshotThreshold = raft.DefaultConfig().SnapshotThreshold
	conf.TrailingLogs = trailing
	conf.CommitTimeout = max(commitTime, cfg.Timeout/4) // a quarter only in virtual time
	empty, err := raftlib.IsNew(store, store)
	if err != nil {
		return fmt.Errorf("%w: %w", codec.ErrCorrupt, err)
	}
	if empty && cfg.Dir.Identity().ClusterID != "" {
		return fmt.Errorf("%w: the directory belongs to cluster %s but has no control group: restore it from a backup",
			codec.ErrDataLoss, cfg.Dir.Identity().ClusterID)
	}
	if cfg.Founds {
		if err := raftlib.Bootstrap(store, store, cfg.Me.Configuration()); err != nil {
			return fmt.Errorf("cluster: form control group: %w", err)
		}
	}
	g.raft, err = raftlib.Start(conf, g.fsm, store, store, store, cfg.Transport)
	if err != nil {
		return fmt.Errorf("cluster: start control group: %w", err)
	}
	configuration := g.raft.GetConfiguration().Configuration()
	if port, ok := cfg.Transport.(*raftnet.Port); ok {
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

// known waits until there is a table to act by, forms the cluster if there is none
// yet, and checks that table and directory agree.
func (g *Group) known(ctx context.Context, cfg Config) error {
	dir := cfg.Dir
	alone, err := g.settle(ctx, cfg)
	if err != nil {
		return err
	}
	if err := g.fsm.failed(); err != nil {
		return err
	}
	if alone {
		cfg.Log.Warn("the control group has no leader: this node starts with what it knew before", "table_index", g.acted.Index)
	}
	if !g.Table().Formed() {
		if err := g.form(cfg); err != nil {
			return err
		}
	}
	t := g.Table()
	if err := t.Readable(dir.Name(), cfg.FeatureLevel); err != nil {
		return err
	}
	node, ok := t.Nodes[dir.Name()]
	switch {
	case !ok || node.State == table.Left:
		return fmt.Errorf("%w: node %q: to let it join again, empty its data directory", ErrDecommissioned, dir.Name())
	case node.DirectoryID != dir.Identity().DirectoryID:
		return fmt.Errorf("cluster: the table knows node %q with directory %q, not %q: %w", dir.Name(), node.DirectoryID,
			dir.Identity().DirectoryID, codec.ErrCorrupt)
	}
	g.fsm.opened.Store(true)
	// Crash window: between the first command and this the directory has a control
	// group and no cluster ID. The next start finds the table formed and comes here.
	if dir.Identity().ClusterID == "" {
		return nil // Open records the ID once the log database exists, too
	}
	if dir.Identity().ClusterID != t.ClusterID {
		return fmt.Errorf("cluster: directory of cluster %s has the control group of %s: %w", dir.Identity().ClusterID,
			t.ClusterID, codec.ErrCorrupt)
	}
	return nil
}

// settle waits until this node leads the group and has applied its log, or
// follows a leader and knows a table in which it stands. Shards go on without a
// control leader: a node that has a table of an earlier start does not wait for
// ever, and alone says that this is the case.
//
// While gossip has not found a living node of the cluster it waits longer: a node that
// is found is asked whether this node still belongs to them. If what it knew last is
// that it was let go, it never starts by that: it waits until somebody is found.
func (g *Group) settle(ctx context.Context, cfg Config) (alone bool, err error) {
	dir := cfg.Dir
	usual := patience * cfg.Timeout
	deadline, met := time.Now().Add(lonelyPatience*usual), false
	report := time.Now().Add(max(firstReport, 2*cfg.Timeout))
	for {
		err := g.raft.WaitContext(ctx, g.raft.Barrier(0))
		if err == nil || g.follows(dir) {
			return false, nil
		}
		if !met && cfg.Met != nil && cfg.Met() {
			deadline, met = time.Now().Add(usual), true
		}
		now := time.Now()
		if g.acted != nil && now.After(deadline) && !g.acted.Dismissed(dir.Name()) {
			return true, nil
		}
		if cfg.Missing != nil && !now.Before(report) {
			report = now.Add(max(reportPeriod, cfg.Timeout))
			cfg.Log.Warn("this node waits for its cluster", "waits_for", cfg.Missing(g.Table()))
		}
		timer := time.NewTimer(leaderRetry)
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

// follows reports whether a leader has told what this replica needs to begin. What
// is newer will come; until then the node does what was right a moment ago.
func (g *Group) follows(dir *datadir.Dir) bool {
	if _, leader := g.raft.LeaderWithID(); leader == "" || g.raft.CommitIndex() == 0 {
		return false
	}
	node, ok := g.Table().Nodes[dir.Name()]
	return ok && node.DirectoryID == dir.Identity().DirectoryID
}

func (g *Group) form(cfg Config) error {
	var clusterID [16]byte
	secret := make([]byte, table.IDSecretBytes)
	for _, random := range [][]byte{clusterID[:], secret} {
		if _, err := rand.Read(random); err != nil {
			return fmt.Errorf("cluster: form cluster: %w", err)
		}
	}
	form := &table.Form{
		FeatureLevel: cfg.FeatureLevel,
		ClusterID:    table.NewClusterID(clusterID),
		IDSecret:     secret,
		Shards:       cfg.Shards,
		HeartbeatMS:  cfg.Timeout.Milliseconds(),
		Node:         cfg.Dir.Name(),
		DirectoryID:  cfg.Dir.Identity().DirectoryID,
		Zone:         cfg.Zone,
	}
	if err := g.propose(table.Command{Form: form}); err != nil {
		return fmt.Errorf("cluster: form cluster: %w", err)
	}
	return nil
}

// barrier waits until all earlier entries are applied. It fails unless this replica is the leader.
func (g *Group) barrier() error { return g.raft.Wait(g.raft.Barrier(0)) }

// propose puts a command into the group's log and returns when the table has it.
func (g *Group) propose(cmd table.Command) error {
	data, err := table.EncodeCommand(cmd)
	if err != nil {
		return err
	}
	future := g.raft.Apply(data, 0)
	if err := g.raft.Wait(future); err != nil {
		return fmt.Errorf("cluster: change the table: %w", err)
	}
	if reason, ok := future.Response().(string); !ok || reason != "" {
		return fmt.Errorf("%w: %v", errTableRefused, future.Response())
	}
	return nil
}

// Leader returns the node that leads the control group, as far as this one knows.
func (g *Group) Leader() (node string, mine bool) {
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
	if g.acted != nil && t.Index < g.acted.Index {
		return g.acted
	}
	return t
}

// configuration returns the index of the group's newest committed configuration, and
// whether there is no newer one on its way.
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
