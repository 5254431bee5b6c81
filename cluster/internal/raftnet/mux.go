package raftnet

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/internal/overload"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
	"github.com/holdfast-dev/holdfast/placement"
)

const (
	// Range of the backoff between dials.
	minDialPause = 10 * time.Millisecond
	maxDialPause = 500 * time.Millisecond

	ticksPerTimeout = 10
)

// Mux multiplexes the Raft traffic of all groups of a node. It dials two connections to each peer,
// so that appends never delay heartbeats and votes, plus one connection per snapshot.
type Mux struct {
	// Immutable after New.
	cfg    Config
	log    *slog.Logger
	ctx    context.Context // canceled by Close
	cancel context.CancelFunc

	sending, receiving snapshotLimiter

	transports [wire.GroupCount]atomic.Pointer[Transport] // nil for groups without a local replica
	ticking    atomic.Bool                                // a tick is scheduled
	heard      atomic.Pointer[time.Time]                  // time of the last heartbeat frame from any peer
	busy       chan struct{}                              // capacity 1; schedules a tick
	accepted   *inboundConnSet
	snapshots  *outgoingSnapshotSet
	running    sync.WaitGroup

	mu     sync.Mutex // guards the following fields
	peers  map[string]*peerLinkPair
	closed bool
}

// Config configures a Mux.
type Config struct {
	Node      string
	Directory replica.DirectoryID
	// Timeout is the heartbeat timeout. It must be the same on all nodes.
	Timeout time.Duration
	// Dial resolves a node name and returns an authenticated connection.
	Dial func(ctx context.Context, node string) (net.Conn, error)
	// Clock must advance while the machine is suspended. The default is LeaseClock.
	Clock func() time.Duration
	// Stalled, if set, reports whether a group must stop sending heartbeats and appends and stop
	// voting. It is called with locks held and must not block.
	Stalled func(wire.GroupID) bool
	// Load measures the CPU overload of this process. The Mux runs its probes. The default is a
	// monitor of the Mux's own.
	Load *overload.Monitor
	// Declines, if set, reports whether this node declines leadership transfers.
	Declines func() bool
	// Requests, if set, takes over the connections of Mux.DialRequests. Close waits until it has closed them.
	Requests func(net.Conn)
	// SnapshotRate limits the bytes per second of all shard snapshots that the node sends, and
	// likewise of those that it receives. 0 means no limit.
	SnapshotRate int64
	// SnapshotSent, if set, reports an attempt to install a shard's snapshot on a follower.
	SnapshotSent func(shard placement.ShardID, bytes int64, latency time.Duration, err error)
	Log          *slog.Logger
	Faults       fault.Set
}

// New starts a Mux. The caller must close it.
func New(cfg Config) *Mux {
	if cfg.Clock == nil {
		cfg.Clock = LeaseClock
	}
	if cfg.Stalled == nil {
		cfg.Stalled = func(wire.GroupID) bool { return false }
	}
	if cfg.Load == nil {
		cfg.Load = new(overload.Monitor)
	}
	if cfg.Declines == nil {
		cfg.Declines = func() bool { return false }
	}
	if cfg.SnapshotSent == nil {
		cfg.SnapshotSent = func(placement.ShardID, int64, time.Duration, error) {}
	}
	m := &Mux{
		cfg: cfg, log: cfg.Log, busy: make(chan struct{}, 1), peers: make(map[string]*peerLinkPair),
		accepted: newInboundConns(), snapshots: newSnapshotStreams(),
		sending: newSnapshotLimiter(maxSnapshotsSent, cfg.SnapshotRate), receiving: newSnapshotLimiter(maxSnapshotsReceived, cfg.SnapshotRate),
	}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	m.running.Go(m.run)
	return m
}

// Timeout returns the heartbeat timeout.
func (m *Mux) Timeout() time.Duration { return m.cfg.Timeout }

// Open returns the transport for a local replica. Each group can have only one open at a time.
func (m *Mux) Open(group wire.GroupID, number uint64) (*Transport, error) {
	p := newTransport(m, group, replica.ID{Node: m.cfg.Node, Directory: m.cfg.Directory, Number: number})
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return nil, errMuxClosed
	}
	if !m.transports[group].CompareAndSwap(nil, p) {
		return nil, fmt.Errorf("cluster: open raft transport of group %d: already in use", group)
	}
	return p, nil
}

// receiver returns the receiver of the addressed replica, or nil if that replica is not running.
func (m *Mux) receiver(a wire.ReplicaRoute) *rpcReceiver {
	p := m.transports[a.Group].Load()
	if p == nil || p.me.Directory != a.Directory || p.me.Number != a.To || p.accessors.Load() == nil {
		return nil
	}
	return p.rpcReceiver
}

// peer returns the links to a node, creating them on first use.
func (m *Mux) peer(node string) (*peerLinkPair, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return nil, errMuxClosed
	}
	p := m.peers[node]
	if p == nil {
		p = newPeerLinkPair(m, node)
		m.peers[node] = p
	}
	return p, nil
}

// tickSoon schedules a tick unless one is pending. It does not block.
func (m *Mux) tickSoon() {
	if m.ticking.CompareAndSwap(false, true) {
		select {
		case m.busy <- struct{}{}:
		default:
		}
	}
}

// run calls tick as long as RPCs or snapshots are outstanding or heartbeats arrive: ten times per
// heartbeat timeout, or once per heartbeat while the node sends heartbeats.
func (m *Mux) run() {
	timer := time.NewTimer(time.Hour)
	timer.Stop()
	defer timer.Stop()
	usual := m.cfg.Timeout / ticksPerTimeout
	for pause := usual; ; {
		select {
		case <-m.busy:
			timer.Reset(pause)
			pause = usual
		case <-timer.C:
			m.ticking.Store(false)
			again, heartbeats := m.tick(time.Now())
			if heartbeats {
				pause = m.cfg.Timeout / heartbeatsPerTimeout
			}
			if again {
				m.tickSoon()
			}
		case <-m.ctx.Done():
			return
		}
	}
}

// tick does the periodic work of all links. It reports whether another tick is needed, and whether
// heartbeats were due.
func (m *Mux) tick(now time.Time) (again, heartbeats bool) {
	m.mu.Lock()
	peers := slices.Collect(maps.Values(m.peers))
	m.mu.Unlock()
	m.cfg.Load.Probe(m.running.Go)
	m.announceOverload()
	again = m.snapshots.tick()
	if heard := m.heard.Load(); heard != nil && now.Sub(*heard) < m.cfg.Timeout+m.cfg.Load.Grace() {
		again = true
	}
	for _, p := range peers {
		p.control.excuseSilence(now)
		for _, l := range []*peerLink{p.control, p.appends} {
			left, due := l.tick(now)
			again, heartbeats = again || left, heartbeats || due
		}
		// Only the control link can detect a dead peer. A slow append may just mean a slow disk.
		if conn := p.control.dead(now); conn != nil {
			m.log.Warn("peer unresponsive; closing its raft connections", "peer", p.control.node)
			conn.close()
			// Close the append connection too, even if it is idle. TCP's retransmission backoff
			// could otherwise keep it blocked long after the outage has ended.
			if conn := p.appends.connection(); conn != nil {
				conn.close()
			}
		}
	}
	return again, heartbeats
}

// dialPeer connects to a node and writes the hello frame.
func (m *Mux) dialPeer(ctx context.Context, dial func(context.Context, string) (net.Conn, error), node string, kind wire.ConnKind,
) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*m.cfg.Timeout)
	defer cancel()
	conn, err := dial(ctx, node)
	if err != nil {
		return nil, fmt.Errorf("cluster: raft connection to %s: %w", node, err)
	}
	deadline, _ := ctx.Deadline()
	err = conn.SetDeadline(deadline)
	if err == nil {
		_, err = conn.Write(wire.AppendHello(nil, wire.Hello{Kind: kind, Node: m.cfg.Node, Directory: m.cfg.Directory, Target: node}))
	}
	if err == nil {
		err = conn.SetDeadline(time.Time{})
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("cluster: raft connection to %s: %w", node, err), conn.Close())
	}
	return conn, nil
}

// Close closes all connections, fails all RPCs and waits for all goroutines.
func (m *Mux) Close() error {
	m.mu.Lock()
	m.closed = true
	m.cancel()
	links := make([]*peerLink, 0, 2*len(m.peers))
	for _, p := range m.peers {
		links = append(links, p.control, p.appends)
	}
	m.mu.Unlock()
	m.accepted.close()
	m.snapshots.close()
	for _, l := range links {
		l.close()
	}
	var errs []error
	for i := range m.transports {
		if p := m.transports[i].Load(); p != nil {
			errs = append(errs, p.Close())
		}
	}
	m.accepted.wait()
	m.running.Wait()
	return errors.Join(errs...)
}
