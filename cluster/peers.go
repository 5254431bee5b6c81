package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/gossip"
	"github.com/holdfast-dev/holdfast/cluster/internal/datadir"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
	"github.com/holdfast-dev/holdfast/cluster/raftnet"
	"github.com/holdfast-dev/holdfast/placement"
)

var errNoAddress = errors.New("cluster: peer address unknown")

// peerNetwork combines gossip with the connections for Raft and RPCs.
type peers struct {
	// Immutable after openPeers.
	cfg     peersConfig
	members *gossip.Members
	seeds   *gossip.Seeds
	cancel  context.CancelFunc
	moved   chan struct{} // capacity 1: gossip addresses may have changed
	doubted chan struct{} // capacity 1: a dead member is reported alive
	left    sync.Once
	running sync.WaitGroup

	mux atomic.Pointer[raftnet.Mux]
}

type peersConfig struct {
	network *Network
	dir     *datadir.Dir
	start   uint64
	hints   *gossip.Hints
	timeout time.Duration // heartbeat timeout
	clock   func() time.Duration
	changed func() // called when membership changes; must not block
	silent  func(wire.GroupID) bool
	calls   *calls
	events  *Events
	log     *slog.Logger
	faults  fault.Set
}

// openPeers starts gossip and peer discovery and accepts peer connections.
func openPeers(cfg peersConfig) (*peers, error) {
	p := &peers{cfg: cfg, moved: make(chan struct{}, 1), doubted: make(chan struct{}, 1)}
	if err := p.gossip(); err != nil {
		return nil, err
	}
	p.mux.Store(p.newMux(cfg.timeout))
	cfg.network.Handle(func(conn net.Conn) { p.mux.Load().Serve(conn) })
	ctx, cancel := context.WithCancel(context.Background())
	p.cancel = cancel
	p.seeds = &gossip.Seeds{
		Targets: append(gossip.Recall(cfg.dir), cfg.network.Join...), Port: DefaultGossipPort, Resolver: cfg.network.resolver,
		Quiet: len(cfg.network.Join) == 0, Log: cfg.log,
	}
	if len(p.seeds.Targets) > 0 {
		p.running.Go(func() { p.seeds.KeepJoining(ctx, p.members) })
	}
	p.running.Go(func() { p.remember(ctx) })
	p.running.Go(func() { p.hear(ctx) })
	return p, nil
}

func (p *peers) gossip() (err error) {
	identity, network := p.cfg.dir.Identity(), p.cfg.network
	p.members, err = gossip.New(gossip.Config{
		Node: placement.NodeID(identity.Name), Start: p.cfg.start,
		Meta: gossip.Meta{Cluster: identity.ClusterID, Directory: p.cfg.dir.ID(), Zone: network.Zone, Internal: network.Internal},
		Bind: network.GossipBind, Advertise: network.GossipAdvertise, Keys: network.GossipKeys, Transport: network.GossipTransport,
		Changed: p.changed, Doubted: p.doubt, Hints: p.cfg.hints, Log: p.cfg.log, Pace: int(p.cfg.timeout / DefaultHeartbeatTimeout),
	})
	return err
}

// onMembersChanged must not block.
func (p *peers) changed() {
	select {
	case p.moved <- struct{}{}:
	default:
	}
	p.cfg.changed()
}

// onUnverified must not block.
func (p *peers) doubt() {
	select {
	case p.doubted <- struct{}{}:
	default:
	}
}

const doubtPause = time.Second

// verifyLoop pings dead members that gossip reports alive again. Gossip packets can be replayed by
// an attacker; a response on an authenticated connection cannot.
func (p *peers) hear(ctx context.Context) {
	again := time.NewTimer(0)
	defer again.Stop()
	for {
		select {
		case <-p.doubted:
		case <-again.C:
		case <-ctx.Done():
			return
		}
		for _, m := range p.members.Returning() {
			if p.answers(ctx, m) {
				p.members.Believe(m)
			}
		}
		if len(p.members.Returning()) > 0 {
			again.Reset(p.members.Paced(doubtPause))
		}
	}
}

// ping reports whether a member responds at its peer address.
func (p *peers) answers(ctx context.Context, m gossip.Member) bool {
	ctx, cancel := context.WithTimeout(ctx, 2*p.cfg.timeout)
	defer cancel()
	conn, err := p.cfg.network.Dial(ctx, m.Internal)
	if err != nil {
		return false
	}
	// The peer rejects the empty request, which shows that it is alive.
	_, err = askPeer(string(m.Node), peerRequest{}, func(question []byte) ([]byte, error) {
		return p.mux.Load().CallOver(ctx, conn, string(m.Node), question)
	})
	return err == nil || errors.Is(err, errPeerRefused)
}

// saveAddressesLoop updates the cache of gossip addresses whenever they change.
func (p *peers) remember(ctx context.Context) {
	last := gossip.Recall(p.cfg.dir)
	for {
		select {
		case <-p.moved:
		case <-ctx.Done():
			return
		}
		now := p.members.Others()
		if len(now) == 0 || slices.Equal(now, last) {
			continue // an isolated node keeps the last known addresses
		}
		if err := gossip.Remember(p.cfg.dir, now); err != nil {
			p.cfg.log.Warn("failed to save peer addresses", "error", err)
		}
		last = now
	}
}

func (p *peers) newMux(timeout time.Duration) *raftnet.Mux {
	return raftnet.New(raftnet.Config{
		Node: p.cfg.dir.Name(), Directory: p.cfg.dir.ID(), Timeout: timeout, Dial: p.dial, Clock: p.cfg.clock,
		Silent: p.cfg.silent, Declines: p.cfg.calls.draining.Load, Answer: answerPeer(p.answer),
		SnapshotSent: p.cfg.events.SnapshotSent, Log: p.cfg.log, Faults: p.cfg.faults,
	})
}

// setTimeout replaces the mux if the cluster's heartbeat timeout differs from the configured one.
// No group may be open.
func (p *peers) setTimeout(timeout time.Duration) error {
	old := p.mux.Load()
	if old.Timeout() == timeout {
		return nil
	}
	p.mux.Store(p.newMux(timeout))
	return old.Close()
}

func (p *peers) dial(ctx context.Context, node string) (net.Conn, error) {
	address, ok := p.members.Address(placement.NodeID(node))
	if !ok {
		return nil, fmt.Errorf("%w: %s", errNoAddress, node)
	}
	return p.cfg.network.Dial(ctx, address)
}

func (p *peers) answer(ctx context.Context, q peerRequest) peerAnswer {
	return p.cfg.calls.answer(ctx, q, p.members.Living)
}

// transport returns the Raft transport for a local replica. p is nil on a standalone node.
func (p *peers) transport(group wire.GroupID, me replica.ID) (raft.Transport, error) {
	if p == nil {
		return raftnet.Solo{Address: me.Address()}, nil
	}
	return p.mux.Load().Open(group, me.Number)
}

func (p *peers) call(ctx context.Context, node string, q peerRequest) (peerAnswer, error) {
	ask := p.mux.Load().Call
	if q.View != nil || q.Owned != nil { // frequent and idempotent
		ask = p.mux.Load().Poll
	}
	return askPeer(node, q, func(question []byte) ([]byte, error) { return ask(ctx, node, question) })
}

// leave announces the node's departure. It is idempotent.
func (p *peers) leave() {
	p.left.Do(func() {
		if err := p.members.Leave(); err != nil {
			// Harmless: any remaining peers will detect the departure.
			p.cfg.log.Info("could not announce departure to peers", "error", err)
		}
	})
}

// close leaves gossip and closes all connections. All groups must be closed first.
func (p *peers) close() error {
	if p.cancel != nil {
		p.cancel()
	}
	p.leave()
	var err error
	if mux := p.mux.Load(); mux != nil {
		err = mux.Close()
	}
	p.running.Wait()
	return errors.Join(err, p.members.Close())
}
