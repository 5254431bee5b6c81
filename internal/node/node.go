package node

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/store"
	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/internal/activity"
	"github.com/holdfast-dev/holdfast/internal/adminapi"
	"github.com/holdfast-dev/holdfast/internal/backup"
	"github.com/holdfast-dev/holdfast/internal/clock"
	"github.com/holdfast-dev/holdfast/internal/health"
	"github.com/holdfast-dev/holdfast/internal/metrics"
	"github.com/holdfast-dev/holdfast/internal/objectclient"
	"github.com/holdfast-dev/holdfast/internal/peercheck"
	"github.com/holdfast-dev/holdfast/internal/socketbalance"
	"github.com/holdfast-dev/holdfast/placement"
	"github.com/holdfast-dev/holdfast/transport"
	"github.com/holdfast-dev/holdfast/transport/admin"
	"github.com/holdfast-dev/holdfast/transport/admission"
	"github.com/holdfast-dev/holdfast/transport/auth"
	"github.com/holdfast-dev/holdfast/transport/forward"
	"github.com/holdfast-dev/holdfast/transport/gateway"
	"github.com/holdfast-dev/holdfast/transport/relay"
)

// Node is a running node.
type Node struct {
	log         *slog.Logger
	budget      *membudget.Budget
	clock       *clock.Monitor
	health      *health.Monitor
	metrics     *metrics.Registry
	activity    *activity.Service
	api         *adminapi.API
	stopTimeout time.Duration
	finishWork  func(context.Context) // may be nil

	// The components are listed in start order, and do not change after Start. If Start fails, the
	// components that it did not create are nil.
	files     *listenerFiles
	servers   *serverGroup
	auth      *auth.Service // nil if authentication is disabled
	admin     *admin.Server
	peers     *peerNetwork // nil on a standalone node
	backup    *backup.Service
	cluster   *cluster.Node
	store     *store.Store
	host      *host.Host
	gateway   *gateway.Gateway
	relay     *relay.Relay
	router    *forward.Router
	admission *admission.Controller
	objects   *objectclient.Client
	checks    *peercheck.Checker
	balancer  *socketbalance.Balancer // nil on a standalone node
	server    *transport.Server

	closeOnce sync.Once
	closeErr  error
}

// Start starts a node and returns once it serves clients. On error it releases everything,
// including the listeners in cfg.
func Start(ctx context.Context, cfg *Config) (*Node, error) {
	var logs *activity.LogBuffer
	cfg.Log, logs = activity.CaptureLog(cfg.Log)
	cfg.ProcessBytes = cmp.Or(cfg.ProcessBytes, health.RuntimeMemoryLimit())
	if err := cfg.allocateResources(cmp.Or(cfg.Extras.OpenFiles, openFileLimit())); err != nil {
		return nil, errors.Join(err, cfg.CloseListeners())
	}
	files, err := loadListenerFiles(cfg)
	if err != nil {
		return nil, errors.Join(err, cfg.CloseListeners())
	}
	// Listen first, so that a port conflict is detected before anything is written to disk.
	bound, err := listen(ctx, cfg)
	if err != nil {
		return nil, err
	}
	n := &Node{
		log: cfg.Log, servers: newServerGroup(bound), budget: membudget.New(cfg.MemoryBytes), stopTimeout: cfg.StopTimeout,
	}
	n.files, n.finishWork, n.clock = files, cfg.FinishWork, cfg.clockMonitor()
	files.watch(n.log)
	var drain func(context.Context) error
	if cfg.Peers != nil {
		drain = n.handOver
	}
	n.health = health.NewMonitor(drain, n.log)
	n.health.ReadyCheck = cfg.ReadyCheck
	n.activity = activity.New(logs)
	n.api = &adminapi.API{Version: cfg.Version, Health: n.health, HandOver: n.handOver, Activity: n.activity, Clock: n.clock}
	n.metrics = metrics.New(metrics.Config{
		Version: cfg.Version, Revision: cfg.Revision, GoVersion: cfg.GoVersion, Classes: slices.Sorted(maps.Keys(cfg.Host.Classes)),
		External: cfg.Metrics, Health: n.health, MemoryLimit: cfg.ProcessBytes, Certificate: cfg.Peers.certificate(),
	})
	if err := (&nodeBuilder{Node: n, cfg: cfg}).run(ctx); err != nil {
		err = errors.Join(err, n.Shutdown(context.WithoutCancel(ctx)))
		_ = bound.close() // closes the listeners that no server took over; the rest are already closed
		return nil, err
	}
	return n, nil
}

// Cluster returns the node's replication layer.
func (n *Node) Cluster() *cluster.Node { return n.cluster }

// Host returns the node's actor runtime.
func (n *Node) Host() *host.Host { return n.host }

// SetClasses replaces the classes that the node has in addition to Config.Classes.
func (n *Node) SetClasses(classes map[string]actor.Class) error {
	var labels []string
	for _, name := range slices.Sorted(maps.Keys(classes)) {
		labels = append(labels, name, cmp.Or(classes[name].Alias, name)) // requests count under the name in their URL
	}
	n.metrics.AddClasses(labels)
	return n.host.Classes().Set(classes)
}

// Objects returns the in-process object client.
func (n *Node) Objects() *objectclient.Client { return n.objects }

// Admin returns the admin API.
func (n *Node) Admin() *adminapi.API { return n.api }

// Auth returns the service that authenticates clients, or nil.
func (n *Node) Auth() *auth.Service { return n.auth }

// Clock returns the monitor of the wall clock.
func (n *Node) Clock() *clock.Monitor { return n.clock }

// Health returns the health monitor.
func (n *Node) Health() *health.Monitor { return n.health }

// Budget returns the memory budget.
func (n *Node) Budget() *membudget.Budget { return n.budget }

// Handler returns the handler of the public listener.
func (n *Node) Handler() http.Handler { return n.server }

// Failed returns a channel that receives the errors of servers that stop unexpectedly, and the
// reason why the node can no longer take part in its cluster.
func (n *Node) Failed() <-chan error { return n.servers.failed }

// HTTPAddr returns the address of the public listener, or nil.
func (n *Node) HTTPAddr() net.Addr { return addressOf(n.servers.listeners.public) }

// AdminAddr returns the address of the admin listener, or nil.
func (n *Node) AdminAddr() net.Addr { return addressOf(n.servers.listeners.admin) }

// memoryUsage returns the bytes used by the process, including JavaScript heaps.
func (n *Node) memoryUsage() uint64 {
	return health.MemoryUsage() + uint64(max(0, n.budget.Held(membudget.Heaps)))
}

// accepting reports whether the node is ready for more clients, and is not being decommissioned.
func (n *Node) accepting() bool { return n.health.Ready() == nil && !n.cluster.Leaving() }

// load converts the host's measurement of its work for the cluster.
func (n *Node) load() cluster.Load {
	measured := n.host.Load()
	load := cluster.Load{Shards: make(map[placement.ShardID]time.Duration), Object: measured.Object, ObjectLoad: measured.ObjectLoad}
	for shard, work := range measured.Shards {
		load.Shards[placement.ShardID(shard)] = work
	}
	return load
}

func (n *Node) resourceUse(cfg *Config) activity.Resources {
	disk := n.cluster.Disk()
	return activity.Resources{
		Sockets: n.gateway.Sockets(), CPUSeconds: admission.ProcessorTime().Seconds(), Processors: runtime.GOMAXPROCS(0),
		MemoryBytes: n.memoryUsage(), MemoryLimitBytes: cfg.ProcessBytes, DiskFreeBytes: disk.FreeBytes, DiskSizeBytes: disk.SizeBytes,
	}
}

func (n *Node) sample(cfg *Config) *metrics.NodeSample {
	s := &metrics.NodeSample{
		MaxActivations: cfg.Host.MaxActivations, MaxConnections: cfg.resources.connections, MaxRequests: cfg.resources.requests,
		Cluster: n.cluster.Status(), Disk: n.cluster.Disk(), LogBytes: n.cluster.LogDiskBytes(),
		Standalone: n.peers == nil, Draining: n.cluster.Draining(), Relay: n.relay.Stats(),
	}
	s.Metadata, _ = n.cluster.Metadata()
	s.Store, _ = n.store.Metrics()   // fails only once the store is closed
	s.Host, _ = n.host.StoredStats() // the delivery of calls logs the same error
	return s
}
