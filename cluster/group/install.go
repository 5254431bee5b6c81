package group

import (
	"errors"
	"fmt"
	"io"

	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlog"
)

// install restores a received snapshot and resets the log. It runs on Raft's apply goroutine.
//
// The pending-install marker remains until the last step, so after a crash recoverInstall repeats
// the install. The last step removes the marker, stores the metadata and empties the log in one
// synced write.
func (s *snapshotStore) install(received raftlog.SnapshotMeta, content io.Reader) error {
	if received.Index <= s.fsm.position.Load() {
		return errors.Join(errOldSnapshot, s.discard(received))
	}
	if err := s.fsm.restore(content, received); err != nil {
		return fmt.Errorf("cluster: shard %d: restore snapshot up to entry %d: %w", s.shard, received.Index, err)
	}
	s.mu.Lock()
	err := s.log.ResetTo(received)
	s.mu.Unlock()
	return errors.Join(err, s.spool.Remove(received.File))
}

// recoverInstall completes an install interrupted by a crash and removes leftover files. It runs
// before Raft starts.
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
		// Either only the last step of the install is missing, or the snapshot was rejected as
		// stale. In the second case the log already covers it.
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
		return s.log.ResetTo(received)
	}
	f, err := s.spool.Open(received.File, received.Size)
	if err != nil {
		return fmt.Errorf("%w: received snapshot of shard %d: %w", codec.ErrDataLoss, s.shard, err)
	}
	return errors.Join(s.install(received, f), f.Close())
}

func (s *snapshotStore) discard(received raftlog.SnapshotMeta) error {
	return errors.Join(s.log.ClearPendingInstall(), s.spool.Remove(received.File))
}
