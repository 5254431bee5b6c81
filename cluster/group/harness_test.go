package group

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
	"go.uber.org/goleak"

	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/internal/batchlist"
	"github.com/holdfast-dev/holdfast/cluster/internal/datadir"
	"github.com/holdfast-dev/holdfast/cluster/internal/memnet"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlog"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftnet"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/spool"
	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
	"github.com/holdfast-dev/holdfast/placement"
)

// testShard is one shard replicated over an in-memory network. Each node has its own disk.
type testShard struct {
	t      *testing.T
	net    *memnet.StreamNetwork
	faults fault.Set
	nodes  []*testNode
	start  time.Time

	snapshotEntries int64
	wrap            func(proposer) proposer // may be nil
}

// testNode is a node of a testShard. Its file system survives restarts.
type testNode struct {
	id        replica.ID
	fs        vfs.FS
	mux       *raftnet.Mux
	transport *raftnet.Transport
	db        *raftlog.DB
	state     *batchlist.State
	group     atomic.Pointer[Group] // from the latest start; closed while the node is stopped

	rounds    *RoundScheduler
	snapshots *Snapshotter
	elections *ElectionTrigger
	running   atomic.Bool
	opened    bool // the node has resources that must be closed
}

type unlimitedSpace struct{}

func (unlimitedSpace) Admit(int) bool { return true }

// startShard creates the nodes and starts the given number of them as voters. The rest can be added
// later.
func startShard(t *testing.T, nodes, voters int, f fault.Set) *testShard {
	t.Helper()
	q := newTestShard(t, nodes, f)
	for i := range voters {
		q.run(i, q.configuration(voters))
	}
	return q
}

// newTestShard creates the nodes without starting them.
func newTestShard(t *testing.T, nodes int, f fault.Set) *testShard {
	t.Helper()
	q := &testShard{t: t, net: memnet.NewStreamNetwork(), faults: f, start: time.Now()}
	for i := range nodes {
		q.nodes = append(q.nodes, &testNode{
			id: replica.ID{Node: fmt.Sprint("n", i), Directory: replica.DirectoryID{byte(i + 1)}, Number: uint64(i + 1)},
			fs: vfs.NewCrashableMem(),
		})
	}
	return q
}

func (q *testShard) configuration(voters int) (c raft.Configuration) {
	for _, n := range q.nodes[:voters] {
		c.Servers = append(c.Servers, n.id.Configuration().Servers...)
	}
	return c
}

func (q *testShard) clock() time.Duration { return time.Since(q.start) }

// run starts a node, or starts it again.
func (q *testShard) run(i int, first raft.Configuration) {
	q.t.Helper()
	if err := q.tryRun(i, first); err != nil {
		q.t.Fatalf("start node %d: %v", i, err)
	}
}

func (q *testShard) tryRun(i int, first raft.Configuration) (err error) {
	n := q.nodes[i]
	log := slog.New(slog.DiscardHandler)
	for _, dir := range []string{"log", "snapshots"} {
		if err := n.fs.MkdirAll(dir, 0o700); err != nil {
			return err
		}
	}
	if err := datadir.Sync(n.fs, "/"); err != nil {
		return err
	}
	n.db, err = raftlog.Open(raftlog.Config{
		FS: n.fs, Path: "log", Directory: n.id.Directory, Create: true, Log: log,
		Fatal: func(err error) { panic(err) }, Faults: q.faults,
	})
	if err != nil {
		return err
	}
	n.state = batchlist.Open(q.t, n.fs, "state")
	n.mux = raftnet.New(raftnet.Config{
		Node: n.id.Node, Directory: n.id.Directory, Timeout: raftlib.DefaultHeartbeatTimeout, Dial: q.net.DialFrom(n.id.Node),
		Clock: q.clock, Stalled: n.stalled, Log: log, Faults: q.faults,
	})
	n.group.Store(nil)
	n.rounds = NewRoundScheduler()
	n.snapshots = NewSnapshotter()
	n.elections = NewElectionTrigger(raftlib.DefaultHeartbeatTimeout, n.groups)
	n.opened = true
	if err := n.open(q, first); err != nil {
		q.stop(i)
		return err
	}
	q.net.Handle(n.id.Node, n.mux.Serve)
	n.running.Store(true)
	return nil
}

func (n *testNode) open(q *testShard, first raft.Configuration) (err error) {
	if n.transport, err = n.mux.Open(wire.ShardGroup(0), n.id.Number); err != nil {
		return err
	}
	host := &SharedResources{
		DB: n.db, Spool: spool.New(n.fs, "snapshots", nil), State: n.state, Space: unlimitedSpace{}, Budget: NewInflightBudget(256 << 20),
		Snapshots: n.snapshots, Elections: n.elections, Timeout: raftlib.DefaultHeartbeatTimeout, SnapshotEntries: q.snapshotEntries,
		Rounds: n.rounds, Log: slog.New(slog.DiscardHandler), Faults: q.faults,
	}
	_, err = host.Open(Config{Me: n.id, Transport: n.transport, Bootstrap: first, Opened: n.group.Store, wrap: q.wrap})
	return err
}

func (n *testNode) groups() []*Group {
	if g := n.group.Load(); g != nil {
		return []*Group{g}
	}
	return nil
}

func (n *testNode) stalled(wire.GroupID) bool {
	if n.db.Stalled() {
		return true
	}
	groups := n.groups()
	return len(groups) > 0 && groups[0].Stalled()
}

// stop stops a node. It closes the mux first, so peers see a crash.
func (q *testShard) stop(i int) {
	q.t.Helper()
	n := q.nodes[i]
	if !n.opened {
		return
	}
	n.opened = false
	n.running.Store(false)
	q.net.Handle(n.id.Node, nil)
	n.elections.Close()
	n.snapshots.Close()
	errs := []error{n.mux.Close()}
	if g := n.group.Load(); g != nil {
		g.Close()
	}
	n.rounds.Close()
	if err := errors.Join(append(errs, n.db.Close())...); err != nil {
		q.t.Error(err)
	}
	n.state.Close(q.t)
}

func (q *testShard) close() {
	for i := range q.nodes {
		q.stop(i)
	}
}

// owner waits until a replica owns the shard and holds a lease. It ignores the replica with the
// given index.
func (q *testShard) owner(except int) (int, uint64) {
	q.t.Helper()
	for deadline := time.Now().Add(20 * time.Second); time.Now().Before(deadline); time.Sleep(time.Millisecond) {
		for i, n := range q.nodes {
			if i == except || !n.running.Load() {
				continue
			}
			if epoch, err := n.group.Load().Ownership(); err == nil && n.group.Load().Confirm(epoch) == nil {
				return i, epoch
			}
		}
	}
	q.t.Fatal("no owner with a lease after 20 s")
	return 0, 0
}

// write proposes a batch to the current owner, and retries as long as the batch is rejected.
func (q *testShard) write(h *batchlist.ProposalHistory, batch string) error {
	q.t.Helper()
	for deadline := time.Now().Add(20 * time.Second); time.Now().Before(deadline); {
		at, epoch := q.owner(-1)
		result := make(chan error, 1)
		note := h.Record(epoch, batch)
		q.nodes[at].group.Load().Propose(epoch, []byte(batch), func(err error) { note(err); result <- err })
		if err := <-result; !errors.Is(err, ErrRejected) {
			return err
		}
		batch += "'"
		time.Sleep(10 * time.Millisecond)
	}
	q.t.Fatal("no write for 20 s")
	return nil
}

// settled waits until all running replicas have applied the same index, and returns their batches.
func (q *testShard) settled() []string {
	q.t.Helper()
	for deadline := time.Now().Add(30 * time.Second); time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
		if list, ok := q.same(); ok {
			return list
		}
	}
	for i, n := range q.nodes {
		if n.running.Load() {
			q.t.Logf("node %d: %+v", i, n.group.Load().Status())
		}
	}
	q.t.Fatal("replicas differ for 30 s")
	return nil
}

func (q *testShard) same() (list []string, ok bool) {
	first := true
	var position uint64
	for _, n := range q.nodes {
		if !n.running.Load() {
			continue
		}
		at := n.group.Load().fsm.position.Load()
		if !first && at != position {
			return nil, false
		}
		first, position = false, at
	}
	first = true
	for _, n := range q.nodes {
		if !n.running.Load() {
			continue
		}
		now, err := n.state.List(0)
		if err != nil {
			q.t.Fatal(err)
		}
		if !first && fmt.Sprint(now) != fmt.Sprint(list) {
			q.t.Errorf("replicas at position %d have %d and %d batches that differ", position, len(list), len(now))
			return nil, false
		}
		first, list = false, now
	}
	return list, true
}

const (
	stepAdd     = placement.StepAddNonvoter
	stepPromote = placement.StepPromote
	stepDemote  = placement.StepDemote
	stepRemove  = placement.StepRemove
)

// noBootstrap is the initial configuration of a replica that joins an existing group.
var noBootstrap raft.Configuration

// step performs a membership change at the owner.
func (q *testShard) step(kind placement.StepKind, i int) {
	q.t.Helper()
	var err error
	for range 50 {
		at, _ := q.owner(-1)
		g := q.nodes[at].group.Load()
		report, _ := g.Report(context.Background(), RebalanceRound{})
		err = g.Change(context.Background(), MembershipChange{
			Kind: kind, Replica: q.nodes[i].id.ServerID(), Ownership: report.Ownership, Configuration: report.Configuration,
		})
		if err == nil {
			return
		}
		time.Sleep(50 * time.Millisecond)
	}
	q.t.Fatalf("step %v of node %d: %v", kind, i, err)
}

// caughtUp waits until the owner reports that replica i has caught up.
func (q *testShard) caughtUp(i int) {
	q.t.Helper()
	for range 2000 {
		at, _ := q.owner(-1)
		report, ok := q.nodes[at].group.Load().Report(context.Background(), RebalanceRound{})
		for _, r := range report.Replicas {
			if ok && r.ID == q.nodes[i].id.ServerID() && r.CaughtUp {
				return
			}
		}
		time.Sleep(5 * time.Millisecond)
	}
	q.t.Fatalf("node %d has not caught up after 10 s", i)
}

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// seedCount returns the number of seeds to test: all of them, or a sixth under -short.
func seedCount(all uint64) uint64 {
	if testing.Short() {
		return (all + 5) / 6
	}
	return all
}

func needsFaults(t *testing.T) {
	t.Helper()
	if !fault.Enabled {
		t.Skip("injected bugs need -tags=faults")
	}
}

// openLog opens the log database of a node.
func openLog(t *testing.T, fs vfs.FS) *raftlog.DB {
	t.Helper()
	if err := fs.MkdirAll("log", 0o700); err != nil {
		t.Fatal(err)
	}
	db, err := raftlog.Open(raftlog.Config{
		FS: fs, Path: "log", Directory: replica.DirectoryID{1}, Create: true, Log: slog.New(slog.DiscardHandler),
		Fatal: func(err error) { panic(err) },
	})
	if err != nil {
		t.Fatal(err)
	}
	return db
}
