package health

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"

	"github.com/holdfast-dev/holdfast/cluster"
)

// Monitor tracks the health of a node. The node calls Opened, Started, Stopping and Close in that
// order, from one goroutine; the other methods are safe for concurrent use at any time.
type Monitor struct {
	// ReadyCheck, if not nil, is an additional condition for Ready. Set it before the first use.
	ReadyCheck func() error

	log      *slog.Logger
	liveness livenessChecker
	drainer  selfDrainer

	member MonitoredNode // immutable once opened is true

	// Immutable once started is true.
	catchUp *catchUpTracker // nil on a standalone node
	memory  *memoryWatcher  // nil without a memory limit

	opened, started, stopping atomic.Bool
}

// MonitoredNode is the subset of cluster.Node that a Monitor uses.
type MonitoredNode interface {
	Name() string
	Status() cluster.Status
	Draining() bool
	Overview(ctx context.Context) cluster.Overview
}

// NewMonitor returns the monitor of a starting node. drain hands the node's shards over to its
// peers, and is nil on a standalone node.
func NewMonitor(drain func(context.Context) error, log *slog.Logger) *Monitor {
	return &Monitor{log: log, drainer: selfDrainer{log: log, drain: drain}}
}

// Opened records that all of the node's components exist. Liveness checks call probe, which must
// block until each of the node's main loops has made progress.
func (m *Monitor) Opened(member MonitoredNode, probe func(context.Context) error) {
	m.member, m.liveness.probe = member, probe
	m.opened.Store(true)
}

// IsOpen reports whether Opened has been called.
func (m *Monitor) IsOpen() bool { return m.opened.Load() }

// Started records that the node has joined its cluster, and begins to watch replica catch-up and
// memory usage. A memoryLimit of 0 means no limit.
func (m *Monitor) Started(memoryLimit uint64, memoryUsage func() uint64) {
	if clustered := m.drainer.drain != nil; clustered {
		m.catchUp = startCatchUp(m.member.Overview, m.log)
	}
	if memoryLimit > 0 {
		m.memory = watchMemory(memoryLimit, memoryUsage, m.SelfDrain)
	}
	m.started.Store(true)
}

// Stopping makes the node unready and stops the watchers. Liveness probes continue until Close.
func (m *Monitor) Stopping() {
	m.stopping.Store(true)
	if m.catchUp != nil {
		m.catchUp.close()
	}
	if m.memory != nil {
		m.memory.close()
	}
	m.drainer.close()
}

// Close waits for a liveness probe in progress.
func (m *Monitor) Close() { m.liveness.close() }

// SelfDrain marks the node as unhealthy and drains it in the background. Only the first call has
// an effect.
func (m *Monitor) SelfDrain(reason string) { m.drainer.trigger(reason) }

// SelfDrainReason returns the reason given to SelfDrain, or "" while the node is healthy.
func (m *Monitor) SelfDrainReason() string { return m.drainer.cause() }

// Startup returns an error until Started has been called.
func (m *Monitor) Startup() error {
	if !m.started.Load() {
		return errors.New("starting: waiting for peers or for shard owners")
	}
	return nil
}

// Live returns an error if a main loop hangs. A node that is waiting for peers is live.
func (m *Monitor) Live(ctx context.Context) error {
	if !m.opened.Load() {
		return nil
	}
	return m.liveness.check(ctx)
}

// Ready returns the reason why the node should not receive client traffic, or nil.
func (m *Monitor) Ready() error {
	if m.stopping.Load() {
		return errors.New("stopping")
	}
	if err := m.Startup(); err != nil {
		return err
	}
	status := m.member.Status()
	if status.LostShards > 0 && status.LostShards == status.Total {
		return errors.New("every shard has lost its quorum: run 'holdfast status'")
	}
	// A decommissioned node no longer receives table updates, so it may see itself as "leaving" forever.
	for _, node := range status.Nodes {
		if string(node.Node) == m.member.Name() && (node.State == "left" || node.State == "leaving" && node.Replicas == 0) {
			return errors.New("decommissioned: the node may be stopped")
		}
	}
	if m.member.Draining() {
		if reason := m.SelfDrainReason(); reason != "" {
			return errors.New("drained itself, restart the node: " + reason)
		}
		return errors.New("draining: restart the node to return it to service")
	}
	if m.ReadyCheck != nil {
		if err := m.ReadyCheck(); err != nil {
			return err
		}
	}
	if m.catchUp != nil {
		return m.catchUp.check()
	}
	return nil
}
