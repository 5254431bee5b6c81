package holdfast

import (
	"context"
	"errors"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/cluster/gossip"
	"github.com/holdfast-dev/holdfast/placement"
	"github.com/holdfast-dev/holdfast/transport"
	"github.com/holdfast-dev/holdfast/transport/admin"
	"github.com/holdfast-dev/holdfast/transport/forward"
	"github.com/holdfast-dev/holdfast/transport/gateway"
	"github.com/holdfast-dev/holdfast/transport/inspect"
	"github.com/holdfast-dev/holdfast/transport/link"
	"github.com/holdfast-dev/holdfast/transport/peers"
	"github.com/holdfast-dev/holdfast/transport/relay"
)

// opening is a node on its way from nothing to one that serves clients. What fails on the way
// leaves the node with the parts that it has by then, and Shutdown closes them.
type opening struct {
	*Node

	cfg    *settings
	meters *meters
}

func (n *opening) run(ctx context.Context) error {
	cfg, m := n.cfg, n.meters
	n.forget = m.leave
	registerEarlyGauges(n.Node, m, cfg)
	// Operators come first: a node may have to wait long for its peers.
	n.admin = admin.New(admin.Config{
		Health:  admin.Health{Live: n.Live, Ready: n.Ready, Started: func(context.Context) error { return n.health.hasStarted() }},
		Metrics: m.registry, Operations: operations(n.Node, cfg.AdminHandlers), Token: cfg.AdminToken,
		Refused: func() { m.strangers("admin") },
	}, n.log)
	n.servers.serve(n.servers.ports.operators, n.admin.Serve)
	if err := n.openCluster(ctx); err != nil {
		return err
	}
	if err := n.openStore(); err != nil {
		return err
	}
	if err := n.openHost(); err != nil {
		return err
	}
	if err := n.openServer(); err != nil {
		return err
	}
	registerGauges(n.Node, m, cfg)
	n.health.open(n.cluster, func(ctx context.Context) error { return errors.Join(n.host.Pulse(ctx), n.cluster.Pulse(ctx)) })
	if opened := cfg.Platform.Hooks.Opened; opened != nil {
		opened(n.cluster, n.host, n.store)
	}
	if err := n.cluster.Start(ctx, n.store); err != nil {
		return err
	}
	if cfg.Cluster != nil && cfg.Cluster.BootstrapExpect > 1 && n.cluster.Status().StartNumber == 1 {
		if err := awaitCopies(ctx, n.cluster.Overview, n.log); err != nil {
			return err
		}
	}
	n.health.start(cfg, n.memoryUse, n.log)
	n.log.Info("what clients may take", "connections", cfg.share.connections, "requests", cfg.share.requests, "memory_mib",
		cfg.Limits.MemoryBytes>>20)
	n.servers.serve(n.servers.ports.clients, n.server.Serve)
	return nil
}

func (n *opening) openCluster(ctx context.Context) (err error) {
	cfg := n.cfg
	events := clusterEvents(n.meters)
	// The host exists before the first shard starts, and hence before this is called.
	count := events.OwnershipChanged
	events.OwnershipChanged = func(shard placement.ShardID, ownership uint64) {
		count(shard, ownership)
		n.host.Shards().SetOwnership(uint32(shard), ownership)
	}
	events.Leaving = func(ctx context.Context, shard placement.ShardID) { n.host.Shards().Leave(ctx, uint32(shard)) }
	events.LeavingOver = func(shard placement.ShardID) { n.host.Shards().Stay(uint32(shard)) }
	events.HandingOver = func(shard placement.ShardID) { n.host.Shards().Yield(uint32(shard)) }
	network, err := n.openLink()
	if err != nil {
		return err
	}
	platform := &cfg.Platform
	clusterConfig := changed(cluster.Config{
		Dir:          cfg.Dir,
		Name:         cfg.Name,
		DefaultName:  hostNodeName(),
		New:          cluster.NewCluster{Shards: cfg.Shards},
		FeatureLevel: cfg.FeatureLevel,
		Network:      network,
		Clock:        platform.Clock,
		Limits:       cluster.Limits{InFlightBytes: cfg.share.inFlight, LogFiles: cfg.share.logFiles},
		Log:          n.log,
		FS:           platform.FS,
		Control:      platform.Control,
		Events:       events,
		Fatal:        platform.Fatal,
	}, platform.Hooks.Cluster)
	n.cluster, err = cluster.Open(ctx, clusterConfig)
	if err != nil {
		return err
	}
	if n.peers != nil {
		n.peers.address = n.cluster.Address
	}
	if shards := n.cluster.Shards(); shards != cfg.Shards {
		n.log.Warn("the number of shards was fixed when the data directory was first used", "wanted", cfg.Shards, "shards", shards)
	}
	return nil
}

// openLink begins to serve peers, which forming a cluster needs.
func (n *opening) openLink() (*cluster.Network, error) {
	cfg := n.cfg
	if cfg.Cluster == nil {
		return nil, nil
	}
	gossipKeys, err := cfg.Cluster.gossipKeys()
	if err != nil {
		return nil, err
	}
	key := cfg.Cluster.certificate()
	peerLink := link.New(key, cfg.Platform.Dial, n.log)
	n.peers = &peerNetwork{link: peerLink}
	peerLink.CountRefusals(n.meters.strangers)
	if cfg.Cluster.Key != key {
		peerLink.Follow(cfg.Cluster.Key)
	}
	n.servers.serve(n.servers.ports.internal, n.peers.link.Serve)
	members := cfg.Platform.Gossip
	if members == nil {
		if n.peers.gossip, err = gossip.Listen(cfg.Cluster.GossipAddr, peerLink.GuardGossip()); err != nil {
			return nil, cannotListen("Cluster.GossipAddr", err)
		}
		members = n.peers.gossip
	}
	return clusterNetwork(cfg.Cluster, peerLink, n.servers.ports.internal.Addr(), members, gossipKeys)
}

func (n *opening) openStore() (err error) {
	cfg := n.cfg
	n.store, err = store.Open(store.Config{
		Dir:      n.cluster.StateDir(),
		FS:       cfg.Platform.FS,
		Files:    cfg.share.stateFiles,
		ShardOf:  n.shardOf,
		AlarmSet: func(shard uint32, due int64) { n.host.Shards().AlarmSet(shard, due) },
		Log:      n.log,
		Fatal:    func(message string) { cfg.Platform.fatal(errors.New(message)) },
	})
	return err
}

func (n *opening) openHost() (err error) {
	cfg := n.cfg
	var network record.Network
	if n.peers != nil {
		network = others{n.Node}
	}
	n.host, err = actor.NewHost(changed(actor.Config{
		Classes:        cfg.Classes,
		Secret:         n.cluster.IDSecret(),
		Store:          n.store,
		Committer:      committer{node: n.cluster, shards: n.cluster.Shards()},
		ShardOf:        n.shardOf,
		Start:          n.cluster.StartID(),
		Network:        network,
		FeatureLevel:   n.cluster.FeatureLevel,
		Log:            n.log,
		IdleTimeout:    cfg.Limits.IdleTimeout,
		KeyTTL:         cfg.Limits.IdempotencyTTL,
		MaxActivations: cfg.Limits.Objects,
		Ledger:         n.ledger,
		Events:         actorEvents(n.meters),
		Ailing:         n.health.ailing.begin,
	}, cfg.Platform.Hooks.Host))
	return err
}

func (n *opening) openServer() (err error) {
	cfg, m := n.cfg, n.meters
	start := record.ClientGateway(n.cluster.StartID())
	sockets, door := cfg.gateway(), cfg.server()
	sockets.Ledger, door.Ledger = n.ledger, n.ledger
	sockets.Events, door.Events = gatewayEvents(m), doorEvents(m)
	n.gateway, err = gateway.New(start, sockets, n.log)
	if err != nil {
		return err
	}
	owners := newResolver(n.cluster)
	gateways := map[uint64]record.Gateway{start: n.gateway}
	if cfg.Cluster != nil {
		loop, dialled := n.host.Sockets().Loop()
		gateways[loop] = dialled
	}
	relaying := changed(relay.Config{Gateways: gateways, Events: relayEvents(m), Ledger: n.ledger}, cfg.Platform.Hooks.Relay)
	n.relay, err = relay.New(relaying, n.host.Sockets(), owners, n.peers.dial(link.UseSockets), n.log)
	if err != nil {
		return err
	}
	router := forward.Config{Local: n.host, Resolver: owners, Relay: n.relay, Ledger: n.ledger, Events: forwardEvents(m)}
	var asks *peers.Link
	if n.peers != nil {
		n.peers.open(n.host, n.relay, owners, n.log)
		router.Client, router.Hints, asks = n.peers.calls, owners, n.peers.asks
	}
	n.classes = peers.NewClasses(asks, n.host.Classes(), fleet(n.cluster))
	n.sql = inspect.New(inspect.Config{
		Host: n.host, Store: n.store, Shards: n.cluster.Shards(), Owners: owners, Peers: asks, Log: n.log, Context: n.calls.context,
	})
	if n.peers != nil { // now that all questions have their answers
		n.servers.run(n.peers.owner.Serve)
		n.servers.run(asks.Serve)
		n.peers.link.Handle(link.UseOperators, asks.Accept)
	}
	n.router = forward.NewRouter(router)
	door.Home, door.Classes = home(cfg, n.servers.ports.operators), n.classes
	n.server, err = transport.NewServer(door, n.router, n.gateway, n.log)
	return err
}

func (n *opening) shardOf(id actor.ID) uint32 {
	return uint32(placement.ShardOf(id, n.cluster.Shards()))
}
