package main

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/cluster/clustersim"
	internalnode "github.com/holdfast-dev/holdfast/internal/node"
	"github.com/holdfast-dev/holdfast/objects"
)

// testNode is a restartable in-process node with its disk and network.
type testNode struct {
	t   *testing.T
	cfg holdfast.Config // has no listeners; tryStart adds new ones

	network *clustersim.Network // nil if the node uses the real loopback network

	node     *holdfast.Node
	url      string
	adminURL string
}

const stopTimeout = 5 * time.Minute

// newTestNode returns an unstarted node that uses the loopback network and the real file system.
func newTestNode(t *testing.T) *testNode {
	t.Helper()
	m := &testNode{t: t, cfg: holdfast.Config{
		Dir: filepath.Join(t.TempDir(), "data"), Classes: objects.Classes(),
		Log:    slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn})),
		Limits: holdfast.Limits{StopTimeout: stopTimeout},
	}}
	t.Cleanup(m.stop)
	return m
}

// newMemNode returns an unstarted node with an in-memory network and disk, for use with synctest.
func newMemNode(t *testing.T) *testNode {
	t.Helper()
	m := newTestNode(t)
	m.network = clustersim.NewNetwork(0)
	m.cfg.Dir = "/data"
	m.cfg.Shards = 4 // for a quick start
	*internalnode.ExtrasOf(&m.cfg.Internal) = internalnode.Extras{
		FS: vfs.NewMem(), Control: cluster.NewMemoryControlStore(),
		// Make heartbeats rare. Otherwise, simulating days of virtual time would be slow.
		Cluster: func(c *cluster.Config) { c.Bootstrap.HeartbeatTimeout = time.Hour },
	}
	return m
}

func (m *testNode) start() {
	m.t.Helper()
	if err := m.tryStart(); err != nil {
		m.t.Fatalf("Start() = %v", err)
	}
}

func (m *testNode) tryStart() error {
	cfg := m.cfg
	on := &cfg.Platform
	if m.network != nil {
		on.HTTPListener, on.AdminListener = m.network.Listen("node:80"), m.network.Listen("node:81")
	} else {
		on.HTTPListener, on.AdminListener = loopback(m.t), loopback(m.t)
	}
	node, err := holdfast.Start(context.WithoutCancel(m.t.Context()), cfg)
	if err != nil {
		return err
	}
	m.node, m.url, m.adminURL = node, "http://"+node.HTTPAddr().String(), "http://"+node.AdminAddr().String()
	return nil
}

func loopback(t *testing.T) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// stop stops the node gracefully, if it is running.
func (m *testNode) stop() {
	m.t.Helper()
	if err := m.tryStop(); err != nil {
		m.t.Errorf("Close() = %v", err)
	}
}

func (m *testNode) tryStop() error {
	if m.node == nil {
		return nil
	}
	node := m.node
	m.node = nil
	ctx, cancel := context.WithTimeout(context.WithoutCancel(m.t.Context()), 2*stopTimeout)
	defer cancel()
	return node.Shutdown(ctx)
}

func (m *testNode) restart() {
	m.t.Helper()
	m.stop()
	m.start()
}

// dial returns the node's dial function, or nil for the real network.
func (m *testNode) dial() dialFunc {
	if m.network == nil {
		return nil
	}
	return m.network.Dial
}

// object returns the URL of an object.
func (m *testNode) object(class, name string) string {
	return fmt.Sprintf("%s/objects/%s/%s", m.url, class, name)
}

// faultyCommitter injects a bug into a Committer.
type faultyCommitter struct {
	host.Committer

	commit func(c host.Committer, object actor.ID, ownership uint64, batch []byte, done func(error))
}

func (c faultyCommitter) Commit(object actor.ID, ownership uint64, batch []byte, done func(error)) {
	c.commit(c.Committer, object, ownership, batch, done)
}
