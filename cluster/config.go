package cluster

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/holdfast-dev/holdfast/cluster/control"
	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
	"github.com/holdfast-dev/holdfast/placement"
)

const (
	// maxNodeBytes bounds the batches of all shards that have no answer yet, by default.
	maxNodeBytes = 256 << 20
	// DefaultMinFreeBytes of disk are left alone when Config does not say.
	DefaultMinFreeBytes = 64 << 20
)

// DefaultHeartbeatTimeout is how long a group's followers wait for its leader.
const DefaultHeartbeatTimeout = raftlib.DefaultHeartbeatTimeout

// Config says what Open needs. Zero values have the meaning that is given.
type Config struct {
	// Dir is the data directory; it is made if it does not exist.
	Dir string
	// Name of the node, fixed when the directory is made. Empty: the recorded
	// one, and DefaultName for a new directory.
	Name        string
	DefaultName string
	// New is used only when this node creates its cluster.
	New NewCluster
	// FeatureLevel is the newest whose forms this node takes part in; an older one
	// holds the cluster there, so that an upgrade can be taken back. 0: NewestFeatureLevel.
	FeatureLevel int
	// Network reaches other nodes. nil: the node is and stays a cluster of one.
	Network *Network
	// Clock counts on while the machine sleeps; leases rest on it. nil: the
	// system's boot time.
	Clock  func() time.Duration
	Limits Limits

	// Log gets what operators should see. nil: nothing is logged.
	Log *slog.Logger
	// FS holds the directory and the log database. nil: the real file system.
	FS vfs.FS
	// Control keeps the control group and outlives the node. nil: raft-boltdb
	// and snapshot files in Dir, which need the real file system.
	Control control.Store
	// Events are reported as they happen.
	Events Events
	// Fatal is called when the node must end at once: a write or sync of the log
	// failed, so that nobody can say what the disk holds. It must not return.
	// nil: panic.
	Fatal func(error)

	// snapshotEntries may be made small by tests. 0: as usual.
	snapshotEntries int64
	// faults builds the broken variants that tests of the checkers demand.
	faults fault.Set
}

// NewCluster is what is fixed when a cluster is created.
type NewCluster struct {
	// Shards is their number. 0: placement.DefaultShards.
	Shards int
	// HeartbeatTimeout is there for tests in virtual time, which get quicker when idle
	// groups look around less often. 0: DefaultHeartbeatTimeout.
	HeartbeatTimeout time.Duration
}

// Limits bounds what a node uses.
type Limits struct {
	// MinFreeBytes of the disk are kept free: below it proposals are refused
	// with group.ErrStorageFull and reads go on. 0: DefaultMinFreeBytes.
	MinFreeBytes uint64
	// InFlightBytes bounds the batches of all shards that have no answer yet; beyond it
	// they are refused with group.ErrOverloaded. 0: 256 MiB.
	InFlightBytes int64
	// LogFiles is how many files of the log database may be open, more or less. 0: 256.
	LogFiles int
}

// withDefaults checks the configuration and fills in what was left out.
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
	if c.New.Shards == 0 {
		c.New.Shards = placement.DefaultShards
	}
	errs = append(errs, placement.ValidateShards(c.New.Shards))
	if c.New.HeartbeatTimeout == 0 {
		c.New.HeartbeatTimeout = raftlib.DefaultHeartbeatTimeout
	}
	if !table.ValidHeartbeat(c.New.HeartbeatTimeout.Milliseconds()) {
		errs = append(errs, fmt.Errorf("cluster: configuration: heartbeat time-out %v: want %v to %v", c.New.HeartbeatTimeout,
			table.MinHeartbeatTimeout, table.MaxHeartbeatTimeout))
	}
	if c.FeatureLevel == 0 {
		c.FeatureLevel = NewestFeatureLevel
	}
	if c.FeatureLevel < table.FirstFeatureLevel || c.FeatureLevel > NewestFeatureLevel {
		errs = append(errs, fmt.Errorf("cluster: configuration: feature level %d: want %d to %d", c.FeatureLevel,
			table.FirstFeatureLevel, NewestFeatureLevel))
	}
	if c.Network != nil {
		var err error
		c.Network, err = c.Network.withDefaults()
		errs = append(errs, err)
	}
	if c.Limits.InFlightBytes == 0 {
		c.Limits.InFlightBytes = maxNodeBytes
	}
	if c.Limits.MinFreeBytes == 0 {
		c.Limits.MinFreeBytes = DefaultMinFreeBytes
	}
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
