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

// errNoAddress means that gossip has not told yet where a node is.
var errNoAddress = errors.New("cluster: the node's address is not known")

// peers is how a node finds and reaches the others: gossip, and the connections
// of Raft groups and calls.
type peers struct {
	// Fixed after openPeers.
	cfg     peersConfig
	members *gossip.Members
	seeds   *gossip.Seeds
	cancel  context.CancelFunc
	moved   chan struct{} // one slot: others may gossip elsewhere
	doubted chan struct{} // one slot: somebody who was gone is said to be back
	left    sync.Once
	running sync.WaitGroup

	mux atomic.Pointer[raftnet.Mux]
}

// peersConfig is what openPeers needs.
type peersConfig struct {
	network *Network
	dir     *datadir.Dir
	start   uint64
	hints   *gossip.Hints
	timeout time.Duration // of heartbeats
	clock   func() time.Duration
	changed func() // members have changed; must not block
	silent  func(wire.GroupID) bool
	calls   *calls // what this node answers others, and whether it drains
	events  *Events
	log     *slog.Logger
	faults  fault.Set
}

// openPeers begins to gossip, to look for others and to take connections.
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

// changed is called when gossip has news of members. It does not block.
func (p *peers) changed() {
	select {
	case p.moved <- struct{}{}:
	default:
	}
	p.cfg.changed()
}

// doubt is called when somebody who was held for dead is said to be alive. It does not block.
func (p *peers) doubt() {
	select {
	case p.doubted <- struct{}{}:
	default:
	}
}

// doubtPause is the time between two questions to those who are said to be back.
const doubtPause = time.Second

// hear asks those who were held for dead and are said to be back, until ctx ends.
// Gossip can be recorded and sent again, an answer over the link cannot.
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

// answers reports whether a member answers at the address that gossip has for it.
func (p *peers) answers(ctx context.Context, m gossip.Member) bool {
	ctx, cancel := context.WithTimeout(ctx, 2*p.cfg.timeout)
	defer cancel()
	conn, err := p.cfg.network.Dial(ctx, m.Internal)
	if err != nil {
		return false
	}
	// It asks for nothing, and is refused.
	_, err = askPeer(string(m.Node), peerRequest{}, func(question []byte) ([]byte, error) {
		return p.mux.Load().CallOver(ctx, conn, string(m.Node), question)
	})
	return err == nil || errors.Is(err, errPeerRefused)
}

// remember writes down where others gossip, whenever that changes, until ctx ends.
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
			continue // who is alone does not forget where the others were
		}
		if err := gossip.Remember(p.cfg.dir, now); err != nil {
			p.cfg.log.Warn("addresses of other nodes not written down", "error", err)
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

// setTimeout makes the connections again for a cluster that has another heartbeat
// time-out than this node was started with. No group may be open.
func (p *peers) setTimeout(timeout time.Duration) error {
	old := p.mux.Load()
	if old.Timeout() == timeout {
		return nil
	}
	p.mux.Store(p.newMux(timeout))
	return old.Close()
}

// dial connects to a node, wherever gossip says that it is now.
func (p *peers) dial(ctx context.Context, node string) (net.Conn, error) {
	address, ok := p.members.Address(placement.NodeID(node))
	if !ok {
		return nil, fmt.Errorf("%w: %s", errNoAddress, node)
	}
	return p.cfg.network.Dial(ctx, address)
}

// answer serves a call of another node.
func (p *peers) answer(ctx context.Context, q peerRequest) peerAnswer {
	return p.cfg.calls.answer(ctx, q, p.members.Living)
}

// transport returns how a replica of this node reaches the others. Without peers there are none.
func (p *peers) transport(group wire.GroupID, me replica.ID) (raft.Transport, error) {
	if p == nil {
		return raftnet.Solo{Address: me.Address()}, nil
	}
	return p.mux.Load().Open(group, me.Number)
}

// call asks a node.
func (p *peers) call(ctx context.Context, node string, q peerRequest) (peerAnswer, error) {
	ask := p.mux.Load().Call
	if q.View != nil || q.Owned != nil { // asked often, and harmless when repeated
		ask = p.mux.Load().Poll
	}
	return askPeer(node, q, func(question []byte) ([]byte, error) { return ask(ctx, node, question) })
}

// leave says good-bye, once.
func (p *peers) leave() {
	p.left.Do(func() {
		if err := p.members.Leave(); err != nil {
			// There may be nobody to hear it; who is there finds out.
			p.cfg.log.Info("left without a good-bye", "error", err)
		}
	})
}

// close says good-bye and ends all connections. The groups must be closed.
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
