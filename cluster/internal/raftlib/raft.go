package raftlib

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"reflect"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Raft wraps raft.Raft with interruptible waits and concurrency-safe configuration reloads.
type Raft struct {
	*raft.Raft

	reloading sync.Mutex // held while the configuration is changed

	aborted  context.Context //nolint:containedctx // canceled by Abort
	shutdown func() raft.Future
}

// Start starts a replica.
func Start(conf *raft.Config, fsm raft.FSM, logs raft.LogStore, stable raft.StableStore, snaps raft.SnapshotStore,
	trans raft.Transport,
) (*Raft, error) {
	r, err := raft.NewRaft(conf, fsm, logs, stable, snaps, trans)
	if err != nil {
		return nil, err
	}
	aborted, cancel := context.WithCancel(context.Background())
	return &Raft{Raft: r, aborted: aborted, shutdown: sync.OnceValue(func() raft.Future {
		defer cancel()
		return r.Shutdown()
	})}, nil
}

// OnLeader calls f whenever the replica learns of another leader than the one it knew. f runs on
// Raft's goroutines and must not block.
func (r *Raft) OnLeader(f func()) {
	// Raft calls the filter synchronously. An observer with a channel would need a goroutine.
	r.RegisterObserver(raft.NewObserver(nil, false, func(o *raft.Observation) bool {
		if leader, ok := o.Data.(raft.LeaderObservation); ok && leader.LeaderID != "" {
			f()
		}
		return false
	}))
}

// Abort starts shutting the replica down and interrupts every Wait. It does not block.
func (r *Raft) Abort() { r.shutdown() }

// Close shuts the replica down, waits for its goroutines and closes its transport. It may wait for
// the local disk, but never waits for a peer.
func (r *Raft) Close() {
	r.shutdown().Error() //nolint:errcheck // always nil
}

// Wait returns the result of a future, or raft.ErrRaftShutdown once the replica is aborted, in
// which case the outcome is unknown. Always use it instead of Future.Error: hashicorp/raft never
// resolves the futures that are in its queues at shutdown. Only one goroutine may wait for a future.
func (r *Raft) Wait(future raft.Future) error { return r.WaitContext(context.Background(), future) }

// WaitContext is like Wait, but also gives up when ctx is done.
func (r *Raft) WaitContext(ctx context.Context, future raft.Future) error {
	interrupt := make(chan struct{})
	giveUp := sync.OnceFunc(func() { close(interrupt) })
	defer context.AfterFunc(ctx, giveUp)()
	defer context.AfterFunc(r.aborted, giveUp)()
	// Future.Error returns early when the future's ShutdownCh is closed, and nothing else reads
	// that field. Setting it needs reflection, because the future's type is unexported. Futures
	// without the field are already resolved. The alternative, calling Error on a helper goroutine,
	// would leak that goroutine if the future never resolves.
	if field := reflect.Indirect(reflect.ValueOf(future)).FieldByName("ShutdownCh"); field.CanSet() {
		field.Set(reflect.ValueOf(interrupt))
	}
	err := future.Error()
	if errors.Is(err, raft.ErrRaftShutdown) && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// Campaign makes a follower start an election now if its leader has been silent for the heartbeat
// timeout. Raft performs that check whenever the timeout is reduced, so Campaign raises the timeout
// by a nanosecond and lowers it again.
func (r *Raft) Campaign() error {
	r.reloading.Lock()
	defer r.reloading.Unlock()
	usual := r.ReloadableConfig()
	longer := usual
	longer.HeartbeatTimeout++
	longer.ElectionTimeout++
	if err := r.ReloadConfig(longer); err != nil {
		return err
	}
	return r.ReloadConfig(usual)
}

// SetTrailingLogs sets how many log entries are kept after a snapshot.
func (r *Raft) SetTrailingLogs(entries uint64) error {
	r.reloading.Lock()
	defer r.reloading.Unlock()
	conf := r.ReloadableConfig()
	conf.TrailingLogs = entries
	return r.ReloadConfig(conf)
}

// Bootstrap writes the initial configuration to a new log. It does nothing if the group already has
// a log or a snapshot.
//
// It replaces raft.BootstrapCluster, which writes the term and then the configuration. After a
// crash between these writes, BootstrapCluster would see the term and refuse to run again, so the
// group would never get a configuration. Bootstrap writes no term; the first election does that.
func Bootstrap(logs raft.LogStore, snaps raft.SnapshotStore, configuration raft.Configuration) error {
	empty, err := IsNew(logs, snaps)
	if err != nil {
		return fmt.Errorf("cluster: check for an existing log or snapshot: %w", err)
	}
	if !empty {
		return nil
	}
	first := &raft.Log{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(configuration)}
	if err := logs.StoreLog(first); err != nil {
		return fmt.Errorf("cluster: store first configuration: %w", err)
	}
	return nil
}

// IsNew reports whether a group has neither log nor snapshot.
func IsNew(logs raft.LogStore, snaps raft.SnapshotStore) (bool, error) {
	last, err := logs.LastIndex()
	if err != nil || last > 0 {
		return false, err
	}
	snapshots, err := snaps.List()
	return len(snapshots) == 0, err
}

// DefaultHeartbeatTimeout is how long a follower waits to hear from its leader, and how long a
// leader waits to hear from a quorum. It is fixed when the cluster is created and has no flag,
// because leases require the same value on all nodes.
const DefaultHeartbeatTimeout = 500 * time.Millisecond

const (
	// commitTimeout only affects how soon an idle follower learns the commit index. Raft's default
	// doubles the CPU usage of idle groups.
	commitTimeout = time.Second
	// maxAppendEntries limits both the entries per append and Raft's proposal queue. Raft
	// allocates a slice of this capacity for every append and every commit.
	maxAppendEntries = 64
)

// Keys under which Raft stores its term and its vote.
const (
	CurrentTerm   = "CurrentTerm"
	VoteTerm      = "LastVoteTerm"
	VoteCandidate = "LastVoteCand"
)

// Config returns the Raft configuration for a replica. Raft's snapshot timer is disabled, because
// shards take snapshots by log size.
func Config(id raft.ServerID, timeout time.Duration, trailing uint64, log *slog.Logger) *raft.Config {
	conf := raft.DefaultConfig()
	conf.LocalID = id
	conf.HeartbeatTimeout = timeout
	conf.ElectionTimeout = timeout
	conf.LeaderLeaseTimeout = timeout
	conf.CommitTimeout = max(commitTimeout, timeout/4) // tests that simulate days use very long timeouts
	conf.MaxAppendEntries = maxAppendEntries
	conf.BatchApplyCh = true
	conf.TrailingLogs = trailing
	conf.SnapshotInterval = math.MaxInt64 / 4 // Raft waits up to twice this interval, which must not overflow
	conf.SnapshotThreshold = math.MaxUint64
	conf.NoLegacyTelemetry = true
	conf.NoSnapshotRestoreOnStart = true
	conf.ShutdownOnRemove = false // the node itself stops a removed replica before deleting its data
	conf.Logger = NewLogger(log)
	return conf
}
