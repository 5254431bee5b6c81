package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/memberlist"

	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/cluster/internal/control"
	"github.com/holdfast-dev/holdfast/cluster/internal/gossip"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlog"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftnet"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
	"github.com/holdfast-dev/holdfast/placement"
)

const (
	defaultInFlightBytes = 256 << 20
	// DefaultMinFreeBytes is the default for Limits.MinFreeBytes.
	DefaultMinFreeBytes = 64 << 20
)

// DefaultHeartbeatTimeout is how long followers wait for their leader before an election.
const DefaultHeartbeatTimeout = raftlib.DefaultHeartbeatTimeout

// LeaseClock is the default clock for leases. It advances while the machine is suspended.
func LeaseClock() time.Duration { return raftnet.LeaseClock() }

// LogMemoryBytes estimates the memory used by the Raft logs of the given number of shards.
func LogMemoryBytes(shards int) int64 { return raftlog.MemoryBytes(shards) }

// Config configures a Node. Only Dir is required.
type Config struct {
	// Dir is the data directory. It is created if it does not exist.
	Dir string
	// Name is the node name, which is fixed when the directory is created. If Name is empty, an
	// existing directory keeps its stored name and a new directory gets DefaultName.
	Name        string
	DefaultName string
	// Bootstrap applies only if this node forms a new cluster.
	Bootstrap BootstrapConfig
	// FeatureLevel is the highest data format version that this node accepts. If one node sets an
	// older level, the cluster's level does not rise above it, so nodes can still be downgraded.
	// The default is NewestFeatureLevel.
	FeatureLevel int
	// Network connects the node to its peers. If it is nil, the node runs standalone.
	Network *Network
	// Clock is the monotonic clock for leases. It must keep advancing while the machine is
	// suspended. The default is the time since boot.
	Clock  func() time.Duration
	Limits Limits
	// Load measures the node's work. It is called only after Start, and must not block. If it is nil, the
	// node reports none.
	Load func() Load

	// Log receives the node's log records. If it is nil, they are discarded.
	Log *slog.Logger
	// FS holds the data directory. The default is the operating system's file system.
	FS vfs.FS
	// Control stores the control group; the node does not close it. The default is a bbolt file and
	// snapshot files in Dir, which require the operating system's file system.
	Control ControlStore
	Events  Events
	// Fatal is called when the node cannot safely continue, for example after a failed log write or
	// sync. It must not return. If it is nil, the node panics instead.
	Fatal func(error)

	// snapshotEntries overrides the snapshot threshold in tests.
	snapshotEntries int64
	// newestLevel overrides NewestFeatureLevel in tests.
	minShards   int // Bootstrap.Shards as configured, without its default
	newestLevel int
	faults      fault.Set
}

// BootstrapConfig holds the settings with which a cluster is formed.
type BootstrapConfig struct {
	// Shards is the number of shards. The default is placement.ShardsFor(Network.BootstrapExpect).
	// If it is set, and a cluster that already exists has fewer, the node calls Node.GrowShards.
	Shards int
	// HeartbeatTimeout defaults to DefaultHeartbeatTimeout. Tests in virtual time raise it so that
	// idle groups wake up less often.
	HeartbeatTimeout time.Duration
	// Seed, if set, provides the initial data of the cluster.
	Seed SeedFunc
}

// Limits are a node's resource limits.
type Limits struct {
	// MinFreeBytes is the disk reserve. While less space is free, proposals are rejected with
	// group.ErrStorageFull, but reads continue. The default is DefaultMinFreeBytes.
	MinFreeBytes uint64
	// InFlightBytes limits the total size of pending proposals across all shards. Further proposals
	// are rejected with group.ErrOverloaded. The default is 256 MiB.
	InFlightBytes int64
	// LogFiles is a soft limit on the open files of the log database. The default is 256.
	LogFiles int
}

func (c Config) withDefaults() (Config, error) {
	var errs []error
	if c.Dir == "" {
		errs = append(errs, errors.New("cluster: configuration: no data directory"))
	} else if dir, err := filepath.Abs(c.Dir); err != nil {
		errs = append(errs, fmt.Errorf("cluster: configuration: data directory %q: %w", c.Dir, err))
	} else {
		c.Dir = dir
	}
	if c.Name != "" {
		errs = append(errs, replica.ValidateName(c.Name))
	}
	expected := 1
	if c.Network != nil {
		expected = c.Network.BootstrapExpect
	}
	c.minShards = c.Bootstrap.Shards
	c.Bootstrap.Shards = cmp.Or(c.Bootstrap.Shards, placement.ShardsFor(expected))
	errs = append(errs, placement.ValidateShards(c.Bootstrap.Shards))
	c.Bootstrap.HeartbeatTimeout = cmp.Or(c.Bootstrap.HeartbeatTimeout, raftlib.DefaultHeartbeatTimeout)
	if !table.ValidHeartbeat(c.Bootstrap.HeartbeatTimeout.Milliseconds()) {
		errs = append(errs, fmt.Errorf("cluster: configuration: heartbeat timeout %v: want %v to %v", c.Bootstrap.HeartbeatTimeout,
			table.MinHeartbeatTimeout, table.MaxHeartbeatTimeout))
	}
	newest := cmp.Or(c.newestLevel, NewestFeatureLevel)
	if c.FeatureLevel = cmp.Or(c.FeatureLevel, newest); c.FeatureLevel < 1 || c.FeatureLevel > newest {
		errs = append(errs, fmt.Errorf("cluster: configuration: feature level %d: want 1 to %d", c.FeatureLevel, newest))
	}
	if c.Network != nil {
		var err error
		c.Network, err = c.Network.withDefaults()
		errs = append(errs, err)
	}
	c.Limits.InFlightBytes = cmp.Or(c.Limits.InFlightBytes, defaultInFlightBytes)
	c.Limits.MinFreeBytes = cmp.Or(c.Limits.MinFreeBytes, DefaultMinFreeBytes)
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	if c.FS == nil {
		c.FS = vfs.Default
	}
	if c.Fatal == nil {
		c.Fatal = func(err error) { panic(err) }
	}
	c.Events = c.Events.withDefaults()
	return c, errors.Join(errs...)
}

// DefaultGossipPort is the default UDP and TCP port for gossip.
const DefaultGossipPort = 7946

// Default and minimum of Network.GracePeriod.
const (
	DefaultGracePeriod = 10 * time.Minute
	minGracePeriod     = time.Second
)

// DefaultRebalanceRate is the default for Network.RebalanceRate. It is also CockroachDB's, and about a
// quarter of the throughput of the smallest cloud volumes.
const DefaultRebalanceRate = 32 << 20

const maxBootstrapExpect = 255

// Network configures peer discovery and connections.
type Network struct {
	// Join lists gossip addresses or DNS names of other nodes. A new node with a non-empty list
	// never forms a cluster on its own.
	Join []string
	// BootstrapExpect is the number of nodes that form a new cluster together. If it is 0 and Join
	// is set, the node can only join an existing cluster. It is ignored once the node has a
	// cluster.
	BootstrapExpect int
	// WaitForName makes a new node wait while its name is in use instead of failing with
	// ErrNameTaken.
	WaitForName bool
	// Zone is the node's failure domain. Replicas are spread across zones.
	Zone string
	// GracePeriod is how long a node must be down before its replicas move to other nodes. Only the
	// value configured on the current control leader is used. The default is DefaultGracePeriod.
	GracePeriod time.Duration
	// VerifyInterval is how often the node compares the replicas of each shard that it owns. The
	// default is DefaultVerifyInterval. A negative value disables the comparison.
	VerifyInterval time.Duration
	// RebalanceRate limits the bytes per second that the node sends in snapshots, and likewise those that
	// it receives. The default is DefaultRebalanceRate.
	RebalanceRate int64
	// IgnoreLoad keeps busy nodes from handing shards over. Only the value configured on the current
	// control leader is used.
	IgnoreLoad bool

	// PeerAddr is the advertised address of the peer listener.
	PeerAddr string
	// GossipBind is the host:port to listen on for gossip. GossipAdvertise is the advertised host
	// or host:port and defaults to GossipBind. If GossipKeys is nil, gossip is not encrypted.
	GossipBind      string
	GossipAdvertise string
	GossipKeys      *GossipKeys
	// GossipTransport carries gossip; see ListenGossip. The default is memberlist's transport,
	// which does not limit the memory that unauthenticated clients can consume.
	GossipTransport memberlist.Transport

	// Dial opens an authenticated connection to a peer listener.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// Handle is called once by Open to register the handler for connections from peers. The handler
	// takes ownership of the connection and does not block.
	Handle func(func(net.Conn))

	// resolver overrides net.DefaultResolver in tests.
	resolver gossip.Resolver
}

func (n Network) withDefaults() (*Network, error) {
	var errs []error
	if n.Dial == nil || n.Handle == nil || n.PeerAddr == "" {
		errs = append(errs, errors.New("cluster: configuration: a network needs PeerAddr, Dial and Handle"))
	}
	if n.BootstrapExpect < 0 || n.BootstrapExpect > maxBootstrapExpect {
		errs = append(errs, fmt.Errorf("cluster: configuration: expects %d nodes: want 0 to %d", n.BootstrapExpect, maxBootstrapExpect))
	}
	n.GracePeriod = cmp.Or(n.GracePeriod, DefaultGracePeriod)
	if n.GracePeriod < minGracePeriod {
		errs = append(errs, fmt.Errorf("cluster: configuration: grace period %v: want at least %v", n.GracePeriod, minGracePeriod))
	}
	n.VerifyInterval = cmp.Or(n.VerifyInterval, DefaultVerifyInterval)
	if n.VerifyInterval > 0 && n.VerifyInterval < time.Second {
		errs = append(errs, fmt.Errorf("cluster: configuration: verify interval %v: want at least 1s", n.VerifyInterval))
	}
	n.RebalanceRate = cmp.Or(n.RebalanceRate, DefaultRebalanceRate)
	errs = append(errs, gossip.Meta{Zone: n.Zone, PeerAddr: n.PeerAddr}.Validate())
	if n.resolver == nil {
		n.resolver = net.DefaultResolver
	}
	return &n, errors.Join(errs...)
}

// formsAlone reports whether a new node immediately forms a single-node cluster.
func (n *Network) formsAlone() bool {
	return n == nil || len(n.Join) == 0 && n.BootstrapExpect <= 1
}

// ControlStore holds the control group's log, votes and snapshots. It combines raft.LogStore,
// raft.StableStore and raft.SnapshotStore with a method Erase, which deletes everything. Writes
// must be durable when they return.
type ControlStore = control.ErasableStore

// NewMemoryControlStore returns an in-memory ControlStore for tests.
func NewMemoryControlStore() ControlStore { return control.NewMemoryStore() }

// GossipKeys is the keyring that encrypts gossip. Its Replace method rotates the keys.
type GossipKeys = gossip.Keys

// NewGossipKeys returns a keyring of 32-byte keys. The first key encrypts, and all keys decrypt.
func NewGossipKeys(keys [][]byte) (*GossipKeys, error) { return gossip.NewKeys(keys) }

// ListenGossip returns a UDP and TCP transport for Network.GossipTransport. The limiter restricts
// the resources that its TCP streams may use. The caller must call Shutdown, which is idempotent.
func ListenGossip(address string, limiter gossip.StreamLimiter) (memberlist.Transport, error) {
	t, err := gossip.Listen(address, limiter)
	if err != nil {
		return nil, err
	}
	return t, nil
}

// Events holds callbacks for metrics and ownership tracking. Any of them may be nil. All of them
// must follow the rules documented on group.Events.
type Events struct {
	group.Events

	// LogStored reports a durable write of Raft entries. latency includes queueing and the sync.
	LogStored func(entries, bytes int, latency time.Duration)
	// SnapshotSent reports the result of sending a snapshot to a follower and restoring it there.
	SnapshotSent func(shard placement.ShardID, bytes int64, latency time.Duration, err error)
	// ShardAdded reports that a started node has learned of a shard that was split off, and now assigns objects
	// to it. It precedes the node's first ownership of that shard, and may call the node.
	ShardAdded func(shard placement.ShardID)
	// ShardStepped reports a rebalancing step that this node requested as control leader.
	ShardStepped func(shard placement.ShardID, step placement.StepKind, err error)
	// StorageFull reports that the node started or stopped rejecting writes for lack of disk space.
	StorageFull func(full bool, freeBytes uint64)
	// ShardVerified reports the result of each Node.Verify, including those in the background.
	ShardVerified func(Verification)
	// Failed reports, at most once, that a started node has stopped its replicas because it must not
	// take part in the cluster as it is. The caller should close the node.
	Failed func(err error)
}

func (e Events) withDefaults() Events {
	e.Events = e.Events.WithDefaults()
	if e.LogStored == nil {
		e.LogStored = func(int, int, time.Duration) {}
	}
	if e.SnapshotSent == nil {
		e.SnapshotSent = func(placement.ShardID, int64, time.Duration, error) {}
	}
	if e.ShardAdded == nil {
		e.ShardAdded = func(placement.ShardID) {}
	}
	if e.ShardStepped == nil {
		e.ShardStepped = func(placement.ShardID, placement.StepKind, error) {}
	}
	if e.StorageFull == nil {
		e.StorageFull = func(bool, uint64) {}
	}
	if e.ShardVerified == nil {
		e.ShardVerified = func(Verification) {}
	}
	if e.Failed == nil {
		e.Failed = func(error) {}
	}
	return e
}
