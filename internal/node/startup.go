package node

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/objectadmin"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
	"github.com/holdfast-dev/holdfast/actor/tracing"
	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/internal/activity"
	"github.com/holdfast-dev/holdfast/internal/backup"
	"github.com/holdfast-dev/holdfast/internal/health"
	"github.com/holdfast-dev/holdfast/internal/metrics"
	"github.com/holdfast-dev/holdfast/internal/objectclient"
	"github.com/holdfast-dev/holdfast/internal/peercheck"
	"github.com/holdfast-dev/holdfast/internal/socketbalance"
	"github.com/holdfast-dev/holdfast/placement"
	"github.com/holdfast-dev/holdfast/transport"
	"github.com/holdfast-dev/holdfast/transport/admin"
	"github.com/holdfast-dev/holdfast/transport/admission"
	"github.com/holdfast-dev/holdfast/transport/forward"
	"github.com/holdfast-dev/holdfast/transport/gateway"
	"github.com/holdfast-dev/holdfast/transport/inspect"
	"github.com/holdfast-dev/holdfast/transport/link"
	"github.com/holdfast-dev/holdfast/transport/peers"
	"github.com/holdfast-dev/holdfast/transport/relay"
	"github.com/holdfast-dev/holdfast/transport/reload"
)

// nodeBuilder creates a node's components in dependency order. After an error, Shutdown closes the
// components that exist.
type nodeBuilder struct {
	*Node

	cfg    *Config
	tracer *tracing.Tracer // nil if tracing is disabled
}

func (n *nodeBuilder) run(ctx context.Context) (err error) {
	cfg, m := n.cfg, n.metrics
	if err := n.openAuth(); err != nil {
		return err
	}
	files := n.files.all
	if n.auth != nil {
		files = slices.Concat(files, n.auth.Files())
	}
	m.RegisterFiles(n.files.httpCertificate, n.files.adminCertificate, files)
	m.RegisterAuth(n.auth.KeysAge)
	// The admin listener starts first, because waiting for peers can take a long time.
	if err := n.openAdmin(); err != nil {
		return err
	}
	backups := backup.Config{Schedule: cfg.Backup, MemoryBytes: cfg.resources.inFlight, Clock: n.clock, Log: n.log}
	if n.backup, err = backup.New(*modified(&backups, cfg.Extras.Backup)); err != nil {
		return err
	}
	m.RegisterBackup(n.backup.Stats)
	if err := n.openCluster(ctx); err != nil {
		return err
	}
	n.openTracer()
	if err := n.openStore(); err != nil {
		return err
	}
	if err := n.openHost(); err != nil {
		return err
	}
	if err := n.openServer(); err != nil {
		return err
	}
	m.RegisterGauges(n.budget, func() *metrics.NodeSample { return n.sample(cfg) })
	m.RegisterChannels(n.gateway.ChannelStats)
	m.RegisterWork(func() time.Duration { return n.host.Load().Total() })
	n.health.Opened(n.cluster, func(ctx context.Context) error {
		return errors.Join(n.host.CheckLiveness(ctx), n.cluster.CheckLiveness(ctx))
	})
	if opened := cfg.Extras.Opened; opened != nil {
		opened(n.cluster, n.host, n.store)
	}
	n.checks.Start(ctx)
	if err := n.cluster.Start(ctx, n.store); err != nil {
		return err
	}
	if cfg.Peers != nil && cfg.Cluster.Network.BootstrapExpect > 1 && n.cluster.Status().StartNumber == 1 {
		if err := health.WaitForReplication(ctx, n.cluster.Overview, n.log); err != nil {
			return err
		}
	}
	n.startAuth(ctx)
	n.logOpenAccess()
	n.backup.Start()
	if n.balancer != nil && !cfg.Peers.KeepSockets {
		n.balancer.Start()
	}
	n.health.Started(cfg.ProcessBytes, n.memoryUsage)
	n.log.Info("client limits", "connections", cfg.resources.connections, "requests", cfg.resources.requests, "memory_mib",
		cfg.MemoryBytes>>20)
	n.servers.serve(n.servers.listeners.public, n.server.Serve)
	return nil
}

func (n *nodeBuilder) openAdmin() (err error) {
	cfg, m := n.cfg, n.metrics
	n.admin, err = admin.New(admin.Config{
		Health: admin.HealthChecks{
			Live:    n.health.Live,
			Ready:   func(context.Context) error { return n.health.Ready() },
			Started: func(context.Context) error { return n.health.Startup() },
		},
		Metrics: m.Gatherer(), Operations: n.api.Handlers(cfg.Extras.AdminHandlers),
		Token: cfg.AdminToken, Tokens: n.files.adminTokens, TLS: reload.ServerTLS(n.files.adminCertificate),
		Rejected: func() { m.CountUnauthenticated("admin") },
		Audit:    cfg.AuditLog, AuditFailed: m.AuditFailures(),
		Node: func() string {
			if !n.health.IsOpen() { // the data directory, which has the name, may not be open
				return cfg.Cluster.Name
			}
			return n.cluster.Name()
		},
	}, n.log)
	if err != nil {
		return err
	}
	n.servers.serve(n.servers.listeners.admin, n.admin.Serve)
	return nil
}

func (n *nodeBuilder) openCluster(ctx context.Context) (err error) {
	cfg := n.cfg
	events := n.metrics.ClusterEvents()
	// n.host is set before the first shard starts, and hence before these callbacks run.
	events.OwnershipChanged = func(shard placement.ShardID, ownership uint64) {
		n.host.Shards().SetOwnership(uint32(shard), ownership)
	}
	// A deposed owner of the parent may still have activations of the new shard's objects.
	events.ShardAdded = func(shard placement.ShardID) { n.host.Shards().SetOwnership(uint32(shard), 0) }
	events.DrainShard = func(ctx context.Context, shard placement.ShardID) { n.host.Shards().Leave(ctx, uint32(shard)) }
	events.HandoverDone = func(shard placement.ShardID) { n.host.Shards().Stay(uint32(shard)) }
	events.BeforeHandover = func(shard placement.ShardID) { n.host.Shards().ClearCrashMarks(uint32(shard)) }
	n.backup.Observe(&events.Events)
	n.activity.ObserveCluster(&events)
	events.Failed = func(err error) { n.servers.failed <- err }
	network, err := n.openLink()
	if err != nil {
		return err
	}
	c := cfg.Cluster
	c.Bootstrap.Seed, c.Network, c.Events, c.Log = cfg.seed(), network, events, n.log
	c.Limits = cluster.Limits{InFlightBytes: cfg.resources.inFlight, LogFiles: cfg.resources.logFiles}
	c.Load = n.load
	c.FS, c.Control = cfg.Extras.FS, cfg.Extras.Control
	n.cluster, err = cluster.Open(ctx, *modified(&c, cfg.Extras.Cluster))
	if err != nil {
		return err
	}
	if n.peers != nil {
		n.peers.dialer = link.NewDialer(n.peers.link, peerDirectory{n.cluster})
	}
	return nil
}

// openLink starts the peer listener, which is needed to bootstrap or join a cluster.
func (n *nodeBuilder) openLink() (*cluster.Network, error) {
	cfg := n.cfg
	if cfg.Peers == nil {
		return nil, nil
	}
	gossipKeys, err := cfg.Peers.gossipKeys()
	if err != nil {
		return nil, err
	}
	key := cfg.Peers.certificate()
	peerLink := link.New(key, cfg.Peers.Dial, n.log)
	n.peers = &peerNetwork{link: peerLink}
	peerLink.OnReject(n.metrics.CountUnauthenticated)
	if cfg.Peers.ClusterKey != key {
		peerLink.Watch(cfg.Peers.ClusterKey)
	}
	n.servers.serve(n.servers.listeners.peer, n.peers.link.Serve)
	members := cfg.Extras.Gossip
	if members == nil {
		if n.peers.gossip, err = cluster.ListenGossip(cfg.Cluster.Network.GossipBind, peerLink.GossipLimiter()); err != nil {
			return nil, bindError("Cluster.GossipAddr", err)
		}
		members = n.peers.gossip
	}
	return clusterNetwork(cfg, peerLink, n.servers.listeners.peer.Addr(), members, gossipKeys)
}

// openTracer must follow openCluster, which determines the node's name.
func (n *nodeBuilder) openTracer() {
	n.tracer = tracing.New(n.cfg.TracerProvider, n.cluster.Name())
	exported := func() uint64 { return 0 }
	if counter, ok := n.cfg.TracerProvider.(interface{ ExportedSpans() uint64 }); ok { // see package traceexport
		exported = counter.ExportedSpans
	}
	n.metrics.RegisterTracing(n.tracer, exported)
}

func (n *nodeBuilder) openStore() (err error) {
	cfg := n.cfg
	n.store, err = store.Open(store.Config{
		Dir:           n.cluster.StateDir(),
		FS:            cfg.Extras.FS,
		Files:         cfg.resources.stateFiles,
		InitialShards: n.cluster.InitialShards(),
		AlarmSet:      func(shard uint32, due int64) { n.host.Shards().AlarmSet(shard, due) },
		JobSet:        func(shard uint32, kind record.JobKind, due int64) { n.host.Shards().JobSet(shard, kind, due) },
		Log:           n.log,
		Fatal:         func(message string) { cfg.fatal(errors.New(message)) },
	})
	return err
}

func (n *nodeBuilder) openHost() (err error) {
	c := n.cfg.Host
	if n.peers != nil {
		c.Network = remoteRouter{n.Node}
	}
	c.Secret, c.Start, c.ShardOf = n.cluster.IDSecret(), n.cluster.StartID(), n.shardOf
	c.Store, c.Committer = n.store, raftCommitter{node: n.cluster, shardOf: n.cluster.Owners().ShardOf}
	c.Clock, c.Budget, c.OnUnhealthy = n.clock, n.budget, n.health.SelfDrain
	c.Log, c.Events, c.Tracer = n.log, n.metrics.ActorEvents(), n.tracer
	n.activity.ObserveObjects(&c.Events)
	n.host, err = host.New(*modified(&c, n.cfg.Extras.Host))
	return err
}

func (n *nodeBuilder) openServer() (err error) {
	cfg, m := n.cfg, n.metrics
	start := record.ClientGateway(n.cluster.StartID())
	sockets, public := cfg.Gateway, cfg.HTTP
	sockets.CloseWait, public.Connections, public.Requests = socketCloseTimeout, cfg.resources.connections, cfg.resources.requests
	sockets.Budget, public.Budget = n.budget, n.budget
	sockets.Events, public.Events = m.GatewayEvents(), m.ServerEvents()
	n.activity.ObserveClients(&public.Events, &sockets.Events)
	public.TLS = reload.ServerTLS(n.files.httpCertificate)
	n.admission = admission.New(admission.Config{Events: m.AdmissionEvents()})
	n.gateway, err = gateway.New(start, *modified(&sockets, cfg.Extras.Gateway), n.log)
	if err != nil {
		return err
	}
	owners := newOwnerResolver(n.cluster)
	gateways := map[uint64]record.Gateway{start: n.gateway}
	if cfg.Peers != nil {
		number, dialled := n.host.Sockets().ObjectGateway()
		gateways[number] = dialled
	}
	relaying := *modified(&relay.Config{Gateways: gateways, Events: m.RelayEvents(), Budget: n.budget}, cfg.Extras.Relay)
	n.relay, err = relay.New(relaying, n.host.Sockets(), owners, n.peers.dial(link.ProtocolSockets), n.log)
	if err != nil {
		return err
	}
	router := forward.Config{Local: n.host, Resolver: owners, Relay: n.relay, Budget: n.budget, Events: m.ForwardEvents()}
	var rpc *peers.AdminRPC
	if n.peers != nil {
		router.PublicURL = publicURL(cfg.Peers, cfg.Public.scheme(), n.servers.listeners.public)
		n.peers.open(n.host, n.relay, owners, forward.ServerConfig{
			Local: n.host, Hints: owners, Admission: n.admission.Forwarded, PublicURL: router.PublicURL, Budget: n.budget, Log: n.log,
			Tracer: n.tracer,
		})
		router.Client, router.Hints, rpc = n.peers.forwardClient, owners, n.peers.rpc
	}
	n.router = forward.NewRouter(router)
	n.objects = objectclient.New(n.host, n.router, n.gateway, n.tracer)
	n.api.Cluster, n.api.Host, n.api.Objects, n.api.Owners = n.cluster, n.host, n.objects, n.host
	if n.peers != nil {
		n.api.Owners = n.peers.objects
	}
	objects := objectadmin.New(n.host, n.store)
	n.api.Classes = peers.NewClassDirectory(rpc, objects.Classes(), clusterMembers(n.cluster))
	n.api.Inspector = inspect.New(inspect.Config{
		Host: n.host, Admin: objects, Store: n.store, Members: clusterMembers(n.cluster), Owners: owners, Peers: rpc, Log: n.log,
		Context: n.objects.Context, Spool: n.cluster.Spool, FormatScriptValue: cfg.Extras.FormatScriptValue,
	})
	n.backup.Attach(n.cluster, n.store, rpc)
	n.api.Backup = n.backup
	problems := n.openChecks(rpc)
	n.activity.Attach(activity.Sources{
		Problems: problems, Resources: func() activity.Resources { return n.resourceUse(cfg) },
		Version: cfg.Version, AdminURL: listenerURL(cfg.Peers, cfg.Admin.scheme(), n.servers.listeners.admin),
		Objects: func() int { return n.host.Stats().Activations }, Backup: n.backup.Stats, Members: clusterMembers(n.cluster), Peers: rpc,
	})
	if n.peers != nil {
		n.balancer = socketbalance.New(socketbalance.Config{
			Gateway: n.gateway, Members: clusterMembers(n.cluster), Peers: rpc, Accepting: n.accepting, Log: n.log,
		})
		n.servers.run(rpc.Serve) // all RPC handlers are registered by now
		n.peers.link.Handle(link.ProtocolAdmin, rpc.Accept)
	}
	public.Index, public.Classes = homePage(cfg, n.host.Classes().Aliases), n.api.Classes
	public.Auth, public.Tracer = n.auth, n.tracer
	public.Admission, public.OwnerURL = n.admission.Clients, n.router.OwnerURL
	public.Locate = func(object actor.ID) (self, owner string) {
		at, _, _ := owners.Owner(object)
		return n.cluster.Name(), at.Node
	}
	if cfg.Routes != nil {
		public.Routes = http.NewServeMux()
		cfg.Routes(n.Node, public.Routes)
	}
	n.server, err = transport.NewServer(public, n.router, n.gateway, n.log)
	return err
}

// openChecks returns a function that lists the node's problems.
func (n *nodeBuilder) openChecks(rpc *peers.AdminRPC) func() []string {
	n.checks = peercheck.New(peercheck.Config{
		Node: n.cluster, Peers: rpc, Clock: n.clock, ClockChanged: n.host.ClockChanged, Settings: n.sharedSettings, Log: n.log,
	})
	program := n.cfg.Problems
	if program == nil {
		program = func() []string { return nil }
	}
	n.metrics.RegisterChecks(n.clock.Trusted, n.checks.Differences, program)
	return func() []string { return slices.Concat(n.checks.Problems(), program()) }
}

func (n *nodeBuilder) shardOf(id actor.ID) uint32 {
	return uint32(n.cluster.Owners().ShardOf(id))
}

const documentation = "https://github.com/holdfast-dev/holdfast#readme"

// homePage returns the content of the page served at the root of the public listener. The page
// needs no credential, so it lists the classes only if authentication is disabled.
func homePage(cfg *Config, deployed func() []string) transport.IndexPageContent {
	home := transport.IndexPageContent{Docs: documentation}
	if cfg.Auth.Enabled() {
		return home
	}
	home.Deployed = deployed
	for _, name := range slices.Sorted(maps.Keys(cfg.Host.Classes)) {
		if cfg.Host.Classes[name].Internal {
			continue
		}
		class := transport.ClassSummary{Name: name}
		if intro := cfg.Host.Classes[name].Example; intro != nil {
			class.About = intro.Description
			class.Try = &transport.ExampleRequest{Method: intro.Method, Path: "/objects/" + name + "/" + intro.Path, Body: intro.Body}
		}
		home.Classes = append(home.Classes, class)
	}
	return home
}
