package cluster

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/holdfast-dev/holdfast/cluster/control"
	"github.com/holdfast-dev/holdfast/cluster/internal/batchlist"
	"github.com/holdfast-dev/holdfast/placement"
)

// testDir is the data directory on memory file systems.
const testDir = "/data/node"

const startTimeout = 60 * time.Second

// testNode is a Node with a batchlist state machine.
type testNode struct {
	*Node

	state *batchlist.State
}

func testConfig(fs vfs.FS, control control.Store) Config {
	return Config{Dir: testDir, Name: "a", New: NewCluster{Shards: 4}, FS: fs, Control: control, Log: slog.New(slog.DiscardHandler)}
}

// startNode opens and starts a node and its state.
func startNode(tb testing.TB, cfg Config) *testNode {
	tb.Helper()
	n, err := tryStart(tb, cfg)
	if err != nil {
		tb.Fatalf("start node: %v", err)
	}
	return n
}

// tryStart is like startNode but returns the error.
func tryStart(tb testing.TB, cfg Config) (*testNode, error) {
	tb.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
	defer cancel()
	node, err := Open(ctx, cfg)
	if err != nil {
		return nil, err
	}
	n := &testNode{Node: node, state: batchlist.Open(tb, cfg.FS, node.StateDir())}
	if err := node.Start(ctx, n.state); err != nil {
		n.stop(tb)
		return nil, err
	}
	return n, nil
}

// stop closes the node and its state.
func (n *testNode) stop(tb testing.TB) {
	tb.Helper()
	if err := n.Close(); err != nil {
		tb.Errorf("close node: %v", err)
	}
	n.state.Close(tb)
}

// write proposes a batch in the current epoch and waits for the result.
func (n *testNode) write(shard placement.ShardID, batch string) error {
	number, err := n.Ownership(shard)
	if err != nil {
		return err
	}
	return n.writeAs(shard, number, batch)
}

func (n *testNode) writeAs(shard placement.ShardID, ownership uint64, batch string) error {
	resp := make(chan error, 1)
	n.Propose(shard, ownership, []byte(batch), func(err error) { resp <- err })
	return <-resp
}
