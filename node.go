package holdfast

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/store"
	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/transport"
	"github.com/holdfast-dev/holdfast/transport/admin"
	"github.com/holdfast-dev/holdfast/transport/forward"
	"github.com/holdfast-dev/holdfast/transport/gateway"
	"github.com/holdfast-dev/holdfast/transport/inspect"
	"github.com/holdfast-dev/holdfast/transport/peers"
	"github.com/holdfast-dev/holdfast/transport/relay"
)

// Node is a node, from Start to Close. All methods may be called from any goroutine.
type Node struct {
	log    *slog.Logger
	build  BuildInfo
	ledger *membudget.Ledger // of all that others make this node hold

	// Fixed after Start, in the order of start; Close goes the other way. Those that a
	// failed start did not get to are nil.
	servers *servers
	admin   *admin.Server
	peers   *peerNetwork // nil also for a node that is a cluster by itself
	cluster *cluster.Node
	store   *store.Store
	host    *actor.Host
	relay   *relay.Relay
	classes *peers.Classes
	sql     *inspect.Service
	router  *forward.Router
	gateway *gateway.Gateway
	server  *transport.Server

	health      health
	calls       *calls        // of the program around the node
	stopTimeout time.Duration // for calls, see Shutdown

	closing sync.Once
	closed  error  // of Shutdown
	forget  func() // takes the metrics out of the program's registry; nil: there are none yet
}

// Start opens the data directory, or makes it, and returns when clients are served: when
// the node belongs to a cluster and its shards have owners. That may take as long as
// others are missing; ctx ends the wait, and has no meaning afterwards. After an error
// nothing is left running, and the listeners are closed.
func Start(ctx context.Context, config Config) (*Node, error) {
	if err := config.Validate(); err != nil {
		return nil, errors.Join(err, config.Platform.close())
	}
	cfg := &settings{Config: config.WithDefaults()}
	cfg.Limits.ProcessBytes = cmp.Or(cfg.Limits.ProcessBytes, runtimeLimit())
	if err := cfg.fit(openFiles()); err != nil {
		return nil, errors.Join(err, config.Platform.close())
	}
	// Listening first finds a taken port before anything is written.
	open, err := listen(ctx, cfg)
	if err != nil {
		return nil, err
	}
	n := &Node{
		log: cfg.Log, build: cfg.Build, servers: newServers(open), ledger: membudget.New(cfg.Limits.MemoryBytes), calls: newCalls(),
		stopTimeout: cfg.Limits.StopTimeout,
	}
	n.health.ailing.log = n.log
	if cfg.Cluster != nil {
		n.health.ailing.drain = n.handOver
	}
	if err := (&opening{Node: n, cfg: cfg, meters: newMeters(cfg)}).run(ctx); err != nil {
		err = errors.Join(err, n.Shutdown(context.WithoutCancel(ctx)))
		_ = open.close() // a server has closed its own; those that no server got are still open
		return nil, err
	}
	return n, nil
}

// Name returns the node's name, which its directory records.
func (n *Node) Name() string { return n.cluster.Name() }

// ClusterID returns the ID of the cluster that the node belongs to.
func (n *Node) ClusterID() string { return n.cluster.ClusterID() }

// Failed returns a channel that gets the error of a port that is not served any more
// although nobody has told the node to stop. Close the node then.
func (n *Node) Failed() <-chan error { return n.servers.failed }

// Handler serves clients as the port of Config.Clients does, with the same addresses,
// bounds for requests, and rules for browsers. Bounds for connections are those of the server
// that it is part of. Give it the patterns /objects/ and /ids/, or a folder of its own
// by [http.StripPrefix]. Close the node before the server, which does not know of sockets.
func (n *Node) Handler() http.Handler { return n.server }
