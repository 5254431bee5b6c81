package raftnet

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
	"github.com/holdfast-dev/holdfast/placement"
)

const (
	// minDialPause and maxDialPause bound the time between two dials of a peer.
	minDialPause = 10 * time.Millisecond
	maxDialPause = 500 * time.Millisecond
)

// Mux carries what the Raft groups of this node and those of its peers say to
// each other. To each peer it has two connections, on which answers come back: one
// for heartbeats and votes, one for appends, so that no append delays a heartbeat;
// and one for each snapshot.
type Mux struct {
	// Fixed after New.
	cfg    Config
	log    *slog.Logger
	ctx    context.Context // ends with Close
	cancel context.CancelFunc

	ports     [wire.GroupCount]atomic.Pointer[Port] // of the groups that have a replica here
	ticking   atomic.Bool                           // run will tick
	busy      chan struct{}                         // one slot: run should tick
	accepted  *acceptedConns
	idle      idleConns
	snapshots *snapshotStreams
	running   sync.WaitGroup

	mu     sync.Mutex // guards the following fields
	peers  map[string]*muxPeer
	closed bool
}

// Config is what the mux needs.
type Config struct {
	Node      string
	Directory replica.DirectoryID
	// timeout of heartbeats, the same on all nodes.
	Timeout time.Duration
	// dial connects to a node by name, authenticated, looking up its address again.
	Dial func(ctx context.Context, node string) (net.Conn, error)
	// clock counts on while the machine sleeps. nil: LeaseClock.
	Clock func() time.Duration
	// silent says of which groups no heartbeat and no append is sent and no vote is
	// answered now. It is called with locks held: it may read atomics, no more.
	// nil: of none.
	Silent func(wire.GroupID) bool
	// declines says that this node takes no leadership that others hand over. nil:
	// it takes all.
	Declines func() bool
	// answer serves the calls of other nodes. After an error they get none. nil: no call is answered.
	Answer func(ctx context.Context, question []byte) ([]byte, error)
	// SnapshotSent reports that a follower has got a snapshot of a shard, and restored
	// it, or why not. nil: nobody wants to know.
	SnapshotSent func(shard placement.ShardID, bytes int64, latency time.Duration, err error)
	Log          *slog.Logger
	Faults       fault.Set
}

// errNoAnswers is the error of a mux that was given nothing to answer calls with.
var errNoAnswers = errors.New("cluster: this node answers no calls")

// muxPeer is another node, as the one that is dialled.
type muxPeer struct {
	control *lane
	appends *lane
}

// New starts the transport. Close ends it.
func New(cfg Config) *Mux {
	if cfg.Clock == nil {
		cfg.Clock = LeaseClock
	}
	if cfg.Silent == nil {
		cfg.Silent = func(wire.GroupID) bool { return false }
	}
	if cfg.Declines == nil {
		cfg.Declines = func() bool { return false }
	}
	if cfg.Answer == nil {
		cfg.Answer = func(context.Context, []byte) ([]byte, error) { return nil, errNoAnswers }
	}
	if cfg.SnapshotSent == nil {
		cfg.SnapshotSent = func(placement.ShardID, int64, time.Duration, error) {}
	}
	m := &Mux{
		cfg: cfg, log: cfg.Log, busy: make(chan struct{}, 1), peers: make(map[string]*muxPeer),
		accepted: newAcceptedConns(), snapshots: newSnapshotStreams(),
	}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	m.running.Go(m.run)
	return m
}

// Timeout returns the time-out of heartbeats with which the mux was made.
func (m *Mux) Timeout() time.Duration { return m.cfg.Timeout }

// Open returns the group's replica with that number its transport. A group has one
// replica on a node at a time.
func (m *Mux) Open(group wire.GroupID, number uint64) (*Port, error) {
	p := newPort(m, group, replica.ID{Node: m.cfg.Node, Directory: m.cfg.Directory, Number: number})
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return nil, errMuxClosed
	}
	if !m.ports[group].CompareAndSwap(nil, p) {
		return nil, fmt.Errorf("cluster: open raft transport of group %d: another replica has it", group)
	}
	return p, nil
}

// receiver returns what takes the frames for a replica, or nil.
func (m *Mux) receiver(a wire.Address) *receiver {
	p := m.ports[a.Group].Load()
	if p == nil || p.me.Directory != a.Directory || p.me.Number != a.To || p.hooks.Load() == nil {
		return nil
	}
	return p.receiver
}

// peer returns the lanes to a node.
func (m *Mux) peer(node string) (*muxPeer, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return nil, errMuxClosed
	}
	p := m.peers[node]
	if p == nil {
		p = &muxPeer{control: newLane(m, node, wire.LaneControl), appends: newLane(m, node, wire.LaneAppends)}
		m.peers[node] = p
	}
	return p, nil
}

// tickSoon makes run tick, if it does not already. It does not block.
func (m *Mux) tickSoon() {
	if m.ticking.CompareAndSwap(false, true) {
		select {
		case m.busy <- struct{}{}:
		default:
		}
	}
}

// run ticks while there are calls or snapshots on their way. An idle mux has no timer.
func (m *Mux) run() {
	timer := time.NewTimer(time.Hour)
	timer.Stop()
	defer timer.Stop()
	for {
		select {
		case <-m.busy:
			timer.Reset(m.cfg.Timeout / 10)
		case now := <-timer.C:
			m.ticking.Store(false)
			if m.tick(now) {
				m.tickSoon()
			}
		case <-m.ctx.Done():
			return
		}
	}
}

// tick looks after all lanes and reports whether it has to again.
func (m *Mux) tick(now time.Time) bool {
	m.mu.Lock()
	peers := make([]*muxPeer, 0, len(m.peers))
	for _, p := range m.peers {
		peers = append(peers, p)
	}
	m.mu.Unlock()
	again := m.snapshots.tick()
	for _, p := range peers {
		// Not again || tick: each lane has to be looked after.
		again = p.control.tick(now) || again
		again = p.appends.tick(now) || again
		// An append may lawfully wait for a slow disk, so it is the heartbeats that
		// say whether the peer is there.
		if conn := p.control.dead(now); conn != nil {
			m.log.Warn("peer does not answer, connections closed", "peer", p.control.node)
			conn.close()
			// Also if nobody waits for its answers any more: what was written to it is
			// still on its way, and TCP, which has tried in vain for as long as the peer was
			// not reached, may wait as long again before it tries once more.
			if conn := p.appends.connection(); conn != nil {
				conn.close()
			}
		}
	}
	return again
}

// dialPeer connects to a node and says hello.
func (m *Mux) dialPeer(ctx context.Context, node string, use wire.LaneUse) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*m.cfg.Timeout)
	defer cancel()
	conn, err := m.cfg.Dial(ctx, node)
	if err != nil {
		return nil, fmt.Errorf("cluster: raft connection to %s: %w", node, err)
	}
	return m.greet(ctx, conn, node, use)
}

// greet says hello on a new connection, whose deadline is that of ctx until then.
func (m *Mux) greet(ctx context.Context, conn net.Conn, node string, use wire.LaneUse) (net.Conn, error) {
	deadline, _ := ctx.Deadline()
	err := conn.SetDeadline(deadline)
	if err == nil {
		_, err = conn.Write(wire.AppendHello(nil, wire.Hello{Use: use, Node: m.cfg.Node, Directory: m.cfg.Directory, Means: node}))
	}
	if err == nil {
		err = conn.SetDeadline(time.Time{})
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("cluster: raft connection to %s: %w", node, err), conn.Close())
	}
	return conn, nil
}

// Close ends all connections, fails all calls and returns when no goroutine is left.
func (m *Mux) Close() error {
	m.mu.Lock()
	m.closed = true
	m.cancel()
	lanes := make([]*lane, 0, 2*len(m.peers))
	for _, p := range m.peers {
		lanes = append(lanes, p.control, p.appends)
	}
	m.mu.Unlock()
	m.accepted.close()
	m.idle.close()
	m.snapshots.close()
	for _, l := range lanes {
		l.close()
	}
	var errs []error
	for i := range m.ports {
		if p := m.ports[i].Load(); p != nil {
			errs = append(errs, p.Close())
		}
	}
	m.accepted.wait()
	m.running.Wait()
	return errors.Join(errs...)
}

// backoff is the pause before the next try, which gets longer and longer.
type backoff struct {
	pause time.Duration
}

func (b *backoff) longer() { b.pause = min(max(2*b.pause, minDialPause), maxDialPause) }

func (b *backoff) reset() { b.pause = 0 }

func (b *backoff) wait(ctx context.Context) error {
	if b.pause == 0 {
		return ctx.Err()
	}
	timer := time.NewTimer(b.pause)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
