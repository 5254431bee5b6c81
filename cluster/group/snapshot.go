package group

import (
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlog"
	"github.com/holdfast-dev/holdfast/cluster/internal/spool"
	"github.com/holdfast-dev/holdfast/placement"
)

var (
	errNoContent   = errors.New("cluster: snapshot has no content")
	errOldSnapshot = errors.New("cluster: snapshot is older than the state")
	// errNotReplayed means that a restarted replica cannot provide a snapshot yet. It learns the
	// snapshot's term and configuration only by replaying its log.
	errNotReplayed = errors.New("cluster: the log has not been replayed yet")
)

// snapshotStore is a replica's raft.SnapshotStore. The state store is durable, so a local snapshot
// consists of metadata only. Content is read from the current state when a follower needs it. A
// received snapshot is kept in a file until it is restored.
type snapshotStore struct {
	// Set once, when the replica starts.
	shard  placement.ShardID
	log    *raftlog.Log
	spool  *spool.Dir
	fsm    *shardFSM
	faults fault.Set
	// founded reports that recoverInstall has started the group's log, so the replica has never run.
	founded bool

	mu sync.Mutex // serializes writes of snapshot metadata
}

// Create implements raft.SnapshotStore. Raft uses it for both local and received snapshots.
func (s *snapshotStore) Create(version raft.SnapshotVersion, index, term uint64, configuration raft.Configuration,
	configurationIndex uint64, _ raft.Transport,
) (raft.SnapshotSink, error) {
	if version != raft.SnapshotVersionMax {
		return nil, fmt.Errorf("cluster: create snapshot of version %d: %w", version, codec.ErrUnknownVersion)
	}
	return &snapshotSink{store: s, meta: raftlog.NewSnapshotMeta(index, term, configuration, configurationIndex)}, nil
}

// List implements raft.SnapshotStore.
func (s *snapshotStore) List() ([]*raft.SnapshotMeta, error) {
	snap, err := s.log.Snapshot()
	if err != nil || snap.Index == 0 {
		return nil, err
	}
	return []*raft.SnapshotMeta{snap.RaftMeta()}, nil
}

// Open implements raft.SnapshotStore. It returns the received snapshot if id names it. Otherwise it
// returns the current state, which is at least as new as any local snapshot.
func (s *snapshotStore) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	received, err := s.log.PendingInstall()
	if err != nil {
		return nil, nil, err
	}
	if received.Index > 0 && received.ID() == id {
		f, err := s.spool.Open(received.File, received.Size)
		if err != nil {
			return nil, nil, err
		}
		return received.RaftMeta(), f, nil
	}
	snapshot, snap, err := s.fsm.snapshot()
	if err != nil {
		return nil, nil, err
	}
	return snap.RaftMeta(), outgoingSnapshot{snapshot}, nil
}

// outgoingSnapshot is content of unknown size that is generated while it is sent. Raft requires an
// io.Reader, but only passes it to the transport, whose io.Copy calls WriteTo.
type outgoingSnapshot struct{ Snapshot }

// Read implements io.Reader.
func (outgoingSnapshot) Read([]byte) (int, error) { return 0, errors.ErrUnsupported }

// saveMeta records a local snapshot. The state must already be durable up to its index.
func (s *snapshotStore) saveMeta(snap raftlog.SnapshotMeta) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	now, err := s.log.Snapshot()
	if err != nil {
		return err
	}
	if snap.Index < now.Index { // a snapshot was installed meanwhile
		return errOldSnapshot
	}
	return s.log.SetSnapshot(snap)
}

// snapshotSink is the raft.SnapshotSink for a local or received snapshot.
type snapshotSink struct {
	store *snapshotStore
	meta  raftlog.SnapshotMeta

	local bool        // a local snapshot; Persist has synced the state
	file  *spool.File // nil until the first Write
	ended bool
}

// ID implements raft.SnapshotSink.
func (s *snapshotSink) ID() string { return s.meta.ID() }

// Write implements raft.SnapshotSink. It is called only for a snapshot received from the leader.
func (s *snapshotSink) Write(data []byte) (int, error) {
	if s.local || s.ended {
		return 0, errNoContent
	}
	if s.file == nil {
		if s.meta.Index <= s.store.fsm.position.Load() {
			return 0, errOldSnapshot
		}
		file, err := s.store.spool.Create(s.store.shard)
		if err != nil {
			return 0, err
		}
		s.file = file
		s.meta.File = file.Name()
	}
	n, err := s.file.Write(data)
	s.meta.Size += int64(n)
	return n, err
}

// Close implements raft.SnapshotSink. For a local snapshot it stores the metadata. Persist must
// have synced the state first, or a power loss could leave a gap between state and log. For a
// received snapshot, Close syncs the file and sets the pending-install marker.
func (s *snapshotSink) Close() error {
	if s.ended {
		return nil
	}
	s.ended = true
	switch {
	case s.local:
		return s.store.saveMeta(s.meta)
	case s.file == nil:
		return errNoContent
	}
	if err := s.file.Commit(); err != nil {
		return err
	}
	if s.store.faults.Has(fault.LogBeforeState) {
		if err := s.store.log.ResetTo(s.meta); err != nil {
			return err
		}
	}
	return s.store.log.SetPendingInstall(s.meta)
}

// Cancel implements raft.SnapshotSink.
func (s *snapshotSink) Cancel() error {
	if s.ended || s.file == nil {
		s.ended = true
		return nil
	}
	s.ended = true
	return s.file.Discard()
}

// install restores a received snapshot and resets the log. It runs on Raft's apply goroutine.
//
// The pending-install marker remains until the last step, so after a crash recoverInstall repeats
// the install. The last step removes the marker, stores the metadata and empties the log in one
// synced write.
func (s *snapshotStore) install(received raftlog.SnapshotMeta, content io.Reader) error {
	if received.Index <= s.fsm.position.Load() {
		return errors.Join(errOldSnapshot, s.discard(received))
	}
	if err := s.fsm.restore(content, received); errors.Is(err, errOldSnapshot) {
		return errors.Join(err, s.discard(received))
	} else if err != nil {
		return fmt.Errorf("cluster: shard %d: restore snapshot up to entry %d: %w", s.shard, received.Index, err)
	}
	s.mu.Lock()
	err := s.log.ResetTo(received)
	s.mu.Unlock()
	return errors.Join(err, s.spool.Remove(received.File))
}

// recoverInstall completes an install interrupted by a crash and removes leftover files. It runs
// before Raft starts.
//
// A new group's log starts in the same way: a marker without a file is stored before the state is
// written, and recoverInstall syncs that state before it turns the marker into a snapshot.
func (s *snapshotStore) recoverInstall() error {
	received, err := s.log.PendingInstall()
	if err != nil {
		return err
	}
	if received.Index > 0 {
		if err := s.resumeInstall(received); err != nil {
			return err
		}
	}
	return s.spool.Sweep(s.shard)
}

func (s *snapshotStore) resumeInstall(received raftlog.SnapshotMeta) error {
	if received.Index <= s.fsm.position.Load() {
		// Either the node crashed just before the last step of the install, or the snapshot was
		// rejected as stale. If the log already reaches the snapshot's index, it was stale.
		snap, err := s.log.Snapshot()
		if err != nil {
			return err
		}
		if _, last := s.log.Bounds(); max(last, snap.Index) >= received.Index {
			return s.discard(received)
		}
		if err := s.fsm.sm.Sync(); err != nil {
			return fmt.Errorf("cluster: make state durable: %w", err)
		}
		s.founded = received.File == ""
		return s.log.ResetTo(received)
	}
	if received.File == "" { // a crash undid the split, and the parent has since skipped it with a snapshot
		return s.discard(received)
	}
	f, err := s.spool.Open(received.File, received.Size)
	if err != nil {
		return fmt.Errorf("%w: received snapshot of shard %d: %w", codec.ErrDataLoss, s.shard, err)
	}
	return errors.Join(s.install(received, f), f.Close())
}

func (s *snapshotStore) discard(received raftlog.SnapshotMeta) error {
	if err := s.log.ClearPendingInstall(); err != nil || received.File == "" {
		return err
	}
	return s.spool.Remove(received.File)
}
