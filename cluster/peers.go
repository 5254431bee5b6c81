package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/internal/control"
	"github.com/holdfast-dev/holdfast/cluster/internal/datadir"
	"github.com/holdfast-dev/holdfast/cluster/internal/gossip"
	"github.com/holdfast-dev/holdfast/cluster/internal/overload"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftnet"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
	"github.com/holdfast-dev/holdfast/internal/peerrpc"
	"github.com/holdfast-dev/holdfast/internal/retry"
	"github.com/holdfast-dev/holdfast/placement"
)

var errNoAddress = errors.New("cluster: peer address unknown")

// peerNetwork combines gossip with the connections for Raft and RPCs.
type peerNetwork struct {
	// Immutable after openPeers.
	cfg          peersConfig
	members      *gossip.MemberTracker
	seeds        *gossip.SeedDiscovery
	rpc          *peerrpc.Endpoint
	cancel       context.CancelFunc
	addrsChanged chan struct{} // capacity 1; signaled when gossip addresses may have changed
	unverified   chan struct{} // capacity 1; signaled when gossip reports a dead member alive
	leaveOnce    sync.Once
	running      sync.WaitGroup

	mux atomic.Pointer[raftnet.Mux]
}

type peersConfig struct {
	network *Network
	dir     *datadir.Dir
	start   uint64
	hints   *gossip.OwnerHintCache
	timeout time.Duration // heartbeat timeout
	clock   func() time.Duration
	changed func() // called when membership changes; must not block
	stalled func(wire.GroupID) bool
	load    *overload.Monitor
	rpc     *rpcHandler
	events  *Events
	log     *slog.Logger
	faults  fault.Set

	newerEpoch func(gossip.Member) // see gossip.Config.OnNewerEpoch
}

// openPeers starts gossip and peer discovery and accepts peer connections.
func openPeers(cfg peersConfig) (*peerNetwork, error) {
	p := &peerNetwork{cfg: cfg, addrsChanged: make(chan struct{}, 1), unverified: make(chan struct{}, 1)}
	if err := p.startGossip(); err != nil {
		return nil, err
	}
	p.rpc = peerrpc.New(func(ctx context.Context, node string) (net.Conn, error) {
		return p.mux.Load().DialRequests(ctx, node, nil)
	}, rpcIdleTimeout, cfg.log)
	p.rpc.Handle("POST "+rpcPath, http.HandlerFunc(p.serve))
	p.running.Go(func() { _ = p.rpc.Serve() }) // its listener cannot fail
	p.mux.Store(p.newMux(cfg.timeout))
	cfg.network.Handle(func(conn net.Conn) { p.mux.Load().Serve(conn) })
	ctx, cancel := context.WithCancel(context.Background())
	p.cancel = cancel
	p.seeds = &gossip.SeedDiscovery{
		Targets: append(gossip.LoadAddrs(cfg.dir), cfg.network.Join...), Port: DefaultGossipPort, Resolver: cfg.network.resolver,
		Quiet: len(cfg.network.Join) == 0, Log: cfg.log,
	}
	if len(p.seeds.Targets) > 0 {
		p.running.Go(func() { p.seeds.Run(ctx, p.members) })
	}
	p.running.Go(func() { p.saveAddressesLoop(ctx) })
	p.running.Go(func() { p.verifyLoop(ctx) })
	return p, nil
}

func (p *peerNetwork) startGossip() (err error) {
	identity, network := p.cfg.dir.Identity(), p.cfg.network
	p.members, err = gossip.New(gossip.Config{
		Node: placement.NodeID(identity.Name), Start: p.cfg.start,
		Meta: gossip.Meta{
			Cluster: identity.ClusterID, Epoch: identity.Epoch, Directory: p.cfg.dir.ID(), Zone: network.Zone, PeerAddr: network.PeerAddr,
		},
		Bind: network.GossipBind, Advertise: network.GossipAdvertise, Keys: network.GossipKeys, Transport: network.GossipTransport,
		Changed: p.onMembersChanged, OnUnverified: p.onUnverified, OnNewerEpoch: p.cfg.newerEpoch, Hints: p.cfg.hints, Log: p.cfg.log,
		Slowdown: int(p.cfg.timeout / DefaultHeartbeatTimeout),
	})
	return err
}

// onMembersChanged must not block.
func (p *peerNetwork) onMembersChanged() {
	select {
	case p.addrsChanged <- struct{}{}:
	default:
	}
	p.cfg.changed()
}

// onUnverified must not block.
func (p *peerNetwork) onUnverified() {
	select {
	case p.unverified <- struct{}{}:
	default:
	}
}

const verifyInterval = time.Second

// verifyLoop pings dead members that gossip reports alive again. Gossip packets can be replayed by
// an attacker; a response on an authenticated connection cannot.
func (p *peerNetwork) verifyLoop(ctx context.Context) {
	again := time.NewTimer(0)
	defer again.Stop()
	for {
		select {
		case <-p.unverified:
		case <-again.C:
		case <-ctx.Done():
			return
		}
		for _, m := range p.members.Unverified() {
			if p.ping(ctx, m) {
				p.members.MarkVerified(m)
			}
		}
		if len(p.members.Unverified()) > 0 {
			again.Reset(p.members.Scale(verifyInterval))
		}
	}
}

// ping reports whether a member responds at its peer address.
func (p *peerNetwork) ping(ctx context.Context, m gossip.Member) bool {
	ctx, cancel := context.WithTimeout(ctx, 2*p.cfg.timeout)
	defer cancel()
	atAddress := func(ctx context.Context, _ string) (net.Conn, error) { return p.cfg.network.Dial(ctx, m.PeerAddr) }
	// A live peer rejects the empty request, so a rejection counts as success.
	_, err := p.callOver(ctx, string(m.Node), peerRequest{}, func(ctx context.Context, node string) (net.Conn, error) {
		return p.mux.Load().DialRequests(ctx, node, atAddress)
	})
	return err == nil || errors.Is(err, errRPCRejected)
}

// saveAddressesLoop updates the cache of gossip addresses whenever they change.
func (p *peerNetwork) saveAddressesLoop(ctx context.Context) {
	last := gossip.LoadAddrs(p.cfg.dir)
	for {
		select {
		case <-p.addrsChanged:
		case <-ctx.Done():
			return
		}
		now := p.members.GossipAddrs()
		if len(now) == 0 || slices.Equal(now, last) {
			continue // an isolated node keeps the last known addresses
		}
		if err := gossip.SaveAddrs(p.cfg.dir, now); err != nil {
			p.cfg.log.Warn("failed to save peer addresses", "error", err)
		}
		last = now
	}
}

func (p *peerNetwork) newMux(timeout time.Duration) *raftnet.Mux {
	return raftnet.New(raftnet.Config{
		Node: p.cfg.dir.Name(), Directory: p.cfg.dir.ID(), Timeout: timeout, Dial: p.dial, Clock: p.cfg.clock,
		Stalled: p.cfg.stalled, Load: p.cfg.load, Declines: p.cfg.rpc.declines, Requests: p.rpc.Accept,
		SnapshotRate: p.cfg.network.RebalanceRate, SnapshotSent: p.cfg.events.SnapshotSent, Log: p.cfg.log, Faults: p.cfg.faults,
	})
}

// setTimeout replaces the mux if the cluster's heartbeat timeout differs from the configured one.
// It must be called before any Raft group is opened.
func (p *peerNetwork) setTimeout(timeout time.Duration) error {
	old := p.mux.Load()
	if old.Timeout() == timeout {
		return nil
	}
	p.mux.Store(p.newMux(timeout))
	return old.Close()
}

func (p *peerNetwork) dial(ctx context.Context, node string) (net.Conn, error) {
	address, ok := p.members.Address(placement.NodeID(node))
	if !ok {
		return nil, fmt.Errorf("%w: %s", errNoAddress, node)
	}
	return p.cfg.network.Dial(ctx, address)
}

func (p *peerNetwork) serve(w http.ResponseWriter, r *http.Request) {
	var req peerRequest
	if err := peerrpc.Decode(r.Body, &req); err != nil {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), rpcTimeout)
	defer cancel()
	peerrpc.Respond(w, p.cfg.rpc.handle(ctx, req, p.members.IsAlive))
}

// transport returns the Raft transport for a local replica. p is nil on a standalone node.
func (p *peerNetwork) transport(group wire.GroupID, me replica.ID) (raft.Transport, error) {
	if p == nil {
		return raftnet.SoloTransport{Address: me.Address()}, nil
	}
	return p.mux.Load().Open(group, me.Number)
}

// call sends an RPC. After an error other than errRPCRejected, the outcome is unknown.
func (p *peerNetwork) call(ctx context.Context, node string, req peerRequest) (peerResponse, error) {
	return p.callOver(ctx, node, req, nil)
}

// callOver is like call, but connects with dial unless that is nil.
func (p *peerNetwork) callOver(ctx context.Context, node string, req peerRequest, dial peerrpc.DialFunc) (peerResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, rpcTimeout)
	defer cancel()
	var resp peerResponse
	err := p.rpc.Call(ctx, peerrpc.Request{Node: node, Method: http.MethodPost, Path: rpcPath, Body: req, Poll: req.poll(), Dial: dial}, &resp)
	switch {
	case err != nil:
		return peerResponse{}, fmt.Errorf("cluster: %w", err)
	case resp.Rejected != "":
		return resp, fmt.Errorf("%w by %s: %s", errRPCRejected, node, resp.Rejected)
	}
	return resp, nil
}

func (p *peerNetwork) leave() {
	p.leaveOnce.Do(func() {
		if err := p.members.Leave(); err != nil {
			// Harmless: any remaining peers will detect the departure.
			p.cfg.log.Info("could not announce departure to peers", "error", err)
		}
	})
}

// close leaves gossip and closes all connections. All groups must be closed first.
func (p *peerNetwork) close() error {
	if p.cancel != nil {
		p.cancel()
	}
	p.leave()
	var err error
	if mux := p.mux.Load(); mux != nil {
		err = errors.Join(mux.Close(), p.rpc.Shutdown(context.Background())) // the mux has closed the connections
	}
	p.running.Wait()
	return errors.Join(err, p.members.Close())
}

const membershipPollInterval = 2 * time.Second

// pollMembership periodically asks the control leader whether this node is still a member. It
// returns ErrDecommissioned if not, and nil when ctx ends.
func (p *peerNetwork) pollMembership(ctx context.Context) error {
	req := peerRequest{Membership: &control.MembershipRequest{Node: p.cfg.dir.Name(), Directory: p.cfg.dir.Identity().DirectoryID}}
	for {
		if !retry.Sleep(ctx, membershipPollInterval) {
			return nil
		}
		for _, m := range p.members.All() {
			if !m.Alive || m.Cluster != p.cfg.dir.Identity().ClusterID || string(m.Node) == p.cfg.dir.Name() {
				continue
			}
			resp, err := p.call(ctx, string(m.Node), req)
			if err == nil && resp.Leader != "" {
				resp, err = p.call(ctx, resp.Leader, req)
			}
			known := resp.Membership
			if err != nil || known == nil || known.ClusterID != p.cfg.dir.Identity().ClusterID {
				continue
			}
			if !known.IsMember {
				return fmt.Errorf("%w: node %q with directory %s: to rejoin, empty %s",
					control.ErrDecommissioned, p.cfg.dir.Name(), p.cfg.dir.Identity().DirectoryID, p.cfg.dir.Path())
			}
			break
		}
	}
}

// watchMembership runs pollMembership in the background and cancels the returned context if the
// node is no longer a member. The returned function ends the polling and returns its error.
func (p *peerNetwork) watchMembership(ctx context.Context) (watched context.Context, stop func() error) {
	if p == nil || p.cfg.dir.Identity().ClusterID == "" {
		return ctx, func() error { return nil }
	}
	watched, cancel := context.WithCancelCause(ctx)
	done := make(chan error, 1)
	go func() {
		err := p.pollMembership(watched)
		cancel(err)
		done <- err
	}()
	return watched, func() error {
		cancel(errors.New("cluster: control group is open"))
		return <-done
	}
}

// hasLivePeer reports whether gossip sees another live node of this cluster.
func (p *peerNetwork) hasLivePeer() bool {
	return slices.ContainsFunc(p.members.All(), func(m gossip.Member) bool {
		return m.Alive && m.Cluster == p.cfg.dir.Identity().ClusterID && string(m.Node) != p.cfg.dir.Name()
	})
}

// describeWait returns a log message that lists the unreachable nodes and the last join error.
func (p *peerNetwork) describeWait(t *table.Table) string {
	var missing []string
	for _, name := range slices.Sorted(maps.Keys(t.Nodes)) {
		directory, err := replica.ParseDirectoryID(t.Nodes[name].DirectoryID)
		if name != p.cfg.dir.Name() && t.Nodes[name].State != table.Left && (err != nil || !p.members.IsAlive(directory)) {
			missing = append(missing, name)
		}
	}
	msg := "a leader of the control group"
	if len(missing) > 0 {
		msg += "; unreachable nodes: " + strings.Join(missing, ", ")
	}
	if joinErr := p.seeds.LastError(); joinErr != "" {
		msg += "; " + joinErr
	}
	return msg
}
