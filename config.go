package holdfast

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/memberlist"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/idempotency"
	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/cluster/control"
	"github.com/holdfast-dev/holdfast/placement"
	"github.com/holdfast-dev/holdfast/transport/admin"
)

// Config says what a node is. Only Classes must be given: the zero value of every
// other field is a safe default. It is complete when [Start] gets it, and not
// changed afterwards.
type Config struct {
	// Dir is the directory of all that the node keeps. It is made if it is missing, and
	// one node at a time uses it. "": holdfast-data.
	Dir string
	// Name of the node, different for each node of a cluster. "": the one that Dir
	// records, or else the host's.
	Name string
	// Classes are what the objects run, by the name that their addresses have. nil is an error; a node that
	// gets all its classes by [Node.SetClasses] has an empty map.
	Classes map[string]actor.Class

	// HTTPAddr is the address where clients are served, HTTP and WebSockets, as
	// 127.0.0.1:8080. "": nowhere; serve [Node.Handler] yourself.
	HTTPAddr string
	// AdminAddr is the address of health, metrics, and what the operators' commands ask. "": nowhere.
	AdminAddr string
	// OperatorToken, at least 16 bytes long, has to come with every request of operators
	// but for health and metrics. "": those are served on loopback only.
	AdminToken string
	// AdminHandlers are what operators can ask of the program besides, served at Operators under the same
	// token: functions by their pattern for [http.ServeMux], as "POST /projects/{name}/deploy".
	AdminHandlers map[string]admin.Operation

	// Cluster says how the node finds and trusts others. nil: it is alone and stays it.
	Cluster *ClusterConfig
	// HTTP says whose browsers may call objects.
	HTTP HTTPConfig
	// Limits bound what clients may cost, and how long things take.
	Limits Limits

	// Shards are the slices of the object space, a power of two. It is fixed when Dir is
	// first used. 0: 32.
	Shards int
	// FeatureLevel is the newest whose forms of data the cluster may write. The level
	// before, on one node, keeps an upgrade from becoming final. 0: the newest.
	FeatureLevel int

	// Build says which program this is, to operators. The zero value: see [ReadBuild].
	Build BuildInfo
	// Log gets what operators should know. nil: slog.Default().
	Log *slog.Logger
	// Metrics gets the node's metrics, besides Operators. nil: nobody else.
	Metrics prometheus.Registerer
	// Platform takes the place of parts of the machine. The zero value: of none.
	Platform Platform
}

// ClusterConfig says how a node finds and trusts others.
type ClusterConfig struct {
	// Key is what nodes trust each other by, the same on all of them; see [NewKey].
	Key *Key
	// Certificates take the place of those that are derived from Key, which then
	// encrypts gossip only. nil: Key does both.
	Certificates *Key
	// Insecure lets nodes talk without encryption and without proof of who they are. It is for
	// tests, and for networks where nobody else is. Key and Certificates are nil then.
	Insecure bool

	// Join are addresses or DNS names of other nodes' gossip. They are tried for ever,
	// and a node that has any never forms a cluster alone.
	Join []string
	// BootstrapExpect is how many nodes form a new cluster together. It has no effect once Dir
	// belongs to a cluster. 0: this one joins a cluster, or forms one alone if Join is empty.
	BootstrapExpect int

	// WaitForName has a node without a cluster whose name another one has wait until that
	// one is gone. Otherwise its start fails.
	WaitForName bool

	// PeerAddr is the address for other nodes: replication, forwarded calls and sockets. "": 127.0.0.1:7000.
	PeerAddr string
	// GossipAddr is the address for membership, UDP and TCP. "": 127.0.0.1:7946.
	GossipAddr string
	// AdvertiseHost is the host or IP at which others reach both. "": as they listen, or
	// else the machine's first private address.
	AdvertiseHost string

	// Zone is what may fail at once with this node: replicas are spread over zones.
	Zone string
	// GracePeriod is how long a node must be gone until others take its replicas. 0: 10 minutes.
	GracePeriod time.Duration
}

// HTTPConfig says whose browsers may call objects, and who speaks for clients.
type HTTPConfig struct {
	// Hosts are names under which clients are served, besides those that no stranger can
	// have, such as localhost: example.com, *.example.com, or * for any.
	Hosts []string
	// Origins are those of web pages, besides the node's own, that may call objects and
	// open sockets, as https://example.com; * for all.
	Origins []string
	// TrustedProxies are networks, as 10.0.0.0/8, of proxies in front of the node whose
	// X-Forwarded-For or Forwarded says who the client is.
	TrustedProxies []string
	// Middleware returns the program that answers a client's request in place of an object; nil: the path says
	// which object does. It reaches objects by [Object.Start]; a WebSocket passes through it as [Object.Do]
	// says. Pages of all origins may call the program: it answers preflights, and says who may read its
	// answers. Without Front there is no such program.
	Middleware func(r *http.Request) http.Handler
}

// Limits bound what clients may cost, and how long things take.
type Limits struct {
	// MemoryBytes is what clients, other nodes and calls under way may make the node hold.
	// At the bound the client or call that holds most is ended. 0: half of ProcessBytes, or else 1 GiB.
	MemoryBytes int64
	// ProcessBytes is how much memory the process may take. Near it the node hands its
	// shards over and wants a restart. 0: what GOMEMLIMIT says, if it says anything.
	ProcessBytes uint64
	// Objects in memory at a time. Beyond it the idle ones leave, then calls get 503. 0: 100,000.
	Objects int
	// BodyBytes of a request; larger ones get 413. 0: 1 GiB.
	BodyBytes int64
	// MessageBytes of a message from a socket; a larger one closes it with 1009. 0: 8 MiB.
	MessageBytes int

	// IdleTimeout is after which an object without events leaves memory; its state stays. 0: a minute.
	IdleTimeout time.Duration
	// IdempotencyTTL is for which the answer to a call with an Idempotency-Key is kept. 0: 24 hours.
	IdempotencyTTL time.Duration
	// StopTimeout is how long Close waits for calls that run. 0: 20 s; negative: not at all.
	StopTimeout time.Duration
	// CloseSpread is the time over which Close closes the clients' sockets, so that they
	// do not all come back at once. 0: a second; negative: none.
	CloseSpread time.Duration
}

// Platform is what takes the place of parts of the machine: of its network, its disk,
// its clock. What is nil or 0 is the real thing. Tests run whole clusters on it, see
// package clustertest.
type Platform struct {
	// Listeners in place of the addresses of Config and Cluster. The node closes them.
	HTTPListener, AdminListener, PeerListener net.Listener
	// Dial connects to the internal address of another node.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// Gossip takes the place of UDP and TCP at Cluster.Gossip.
	Gossip memberlist.Transport
	// FS holds Dir, but for the control group.
	FS vfs.FS
	// Control keeps the control group, and outlives the node.
	Control control.Store
	// Clock counts on while the machine sleeps; leases rest on it.
	Clock func() time.Duration
	// Fatal ends the process at once, because nobody can say any more what the disk holds.
	// It must not return. nil: panic.
	Fatal func(error)
	// Hooks are for the tests of Holdfast itself.
	Hooks TestHooks
}

const (
	defaultDir       = "holdfast-data"
	defaultObjects   = 100_000
	defaultBodyBytes = 1 << 30
	defaultMessage   = 8 << 20
	defaultStop      = 20 * time.Second
	defaultInternal  = "127.0.0.1:7000"
	defaultGossip    = "127.0.0.1:7946"
)

// WithDefaults returns the configuration with what its zero values mean, but for those
// that depend on the machine.
func (c Config) WithDefaults() Config {
	c.Dir = cmp.Or(c.Dir, defaultDir)
	c.Shards = cmp.Or(c.Shards, placement.DefaultShards)
	c.FeatureLevel = cmp.Or(c.FeatureLevel, cluster.NewestFeatureLevel)
	if c.Build == (BuildInfo{}) {
		c.Build = ReadBuildInfo()
	}
	if c.Log == nil {
		c.Log = slog.Default()
	}
	l := &c.Limits
	l.Objects = cmp.Or(l.Objects, defaultObjects)
	l.BodyBytes = cmp.Or(l.BodyBytes, defaultBodyBytes)
	l.MessageBytes = cmp.Or(l.MessageBytes, defaultMessage)
	l.IdleTimeout = cmp.Or(l.IdleTimeout, time.Minute)
	l.IdempotencyTTL = cmp.Or(l.IdempotencyTTL, idempotency.DefaultTTL)
	l.StopTimeout = cmp.Or(l.StopTimeout, defaultStop)
	l.CloseSpread = cmp.Or(l.CloseSpread, time.Second)
	if c.Cluster != nil {
		own := *c.Cluster
		own.PeerAddr = cmp.Or(own.PeerAddr, defaultInternal)
		own.GossipAddr = cmp.Or(own.GossipAddr, defaultGossip)
		own.GracePeriod = cmp.Or(own.GracePeriod, cluster.DefaultGracePeriod)
		c.Cluster = &own
	}
	return c
}

const (
	maxNodeNameBytes = 64 // as cluster has it
	nameCharacters   = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_"
)

// hostNodeName makes a node's name of the host's.
func hostNodeName() string {
	host, err := os.Hostname()
	if err != nil {
		host = ""
	}
	name := strings.Map(func(r rune) rune {
		if strings.ContainsRune(nameCharacters, r) {
			return r
		}
		return '-'
	}, host)
	name = strings.TrimLeft(name, ".-_")
	if len(name) > maxNodeNameBytes {
		name = name[:maxNodeNameBytes]
	}
	return cmp.Or(name, "node")
}
