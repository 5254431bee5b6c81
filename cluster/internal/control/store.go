package control

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/cluster/internal/datadir"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
)

// Store holds the control group's log, votes and snapshots. Writes are durable when they return.
type Store interface {
	raft.LogStore
	raft.StableStore
	raft.SnapshotStore
}

// ErasableStore is a Store that the caller supplies in place of the files in the data directory.
type ErasableStore interface {
	Store
	// Erase durably deletes all content. The store stays usable.
	Erase() error
}

// Erase deletes the local replica of the control group and the saved table. The replica must be
// closed. store may be nil.
func Erase(dir *datadir.Dir, fsys vfs.FS, store ErasableStore) error {
	path := dir.Join(datadir.ControlDir)
	err := errors.Join(fsys.RemoveAll(path), fsys.MkdirAll(path, 0o700), datadir.Sync(fsys, dir.Path()))
	if err == nil && store != nil {
		err = store.Erase()
	}
	if err != nil {
		return fmt.Errorf("cluster: erase control group in %s: %w", path, err)
	}
	return nil
}

const retainedSnapshots = 2

// boltLockTimeout limits the wait for bbolt's file lock. Only an external tool can hold it, since
// the data directory is already locked.
const boltLockTimeout = time.Second

// fileStore is the default Store: a bbolt file and snapshot files.
type fileStore struct {
	*raftboltdb.BoltStore
	*raft.FileSnapshotStore

	vote uint64 // vote term not yet written; used only by raft's main loop
}

// SetUint64 implements raft.StableStore. It defers writing a vote's term until Set has written the
// candidate, so that a crash cannot pair the new term with an old candidate.
func (c *fileStore) SetUint64(key []byte, value uint64) error {
	if string(key) == raftlib.VoteTerm {
		c.vote = value
		return nil
	}
	return c.BoltStore.SetUint64(key, value)
}

// Set implements raft.StableStore. It writes a vote's candidate and then its term, so a crash can
// pair the new candidate with an old term. That is harmless, because Raft has already stored a
// newer current term and never votes in the old term again.
func (c *fileStore) Set(key, value []byte) error {
	if err := c.BoltStore.Set(key, value); err != nil || string(key) != raftlib.VoteCandidate || c.vote == 0 {
		return err
	}
	term := c.vote
	c.vote = 0
	return c.BoltStore.SetUint64([]byte(raftlib.VoteTerm), term)
}

// openFileStore opens or creates the store in dir. fsys must be backed by the operating system's
// file system.
//
// bbolt syncs its file but not the directory entry. Without the directory sync, a power loss could
// remove the file after the node's identity has recorded the cluster.
func openFileStore(fsys vfs.FS, dir string, log *slog.Logger) (*fileStore, error) {
	path := filepath.Join(dir, "raft.db")
	bolt, err := raftboltdb.New(raftboltdb.Options{Path: path, BoltOptions: &bbolt.Options{Timeout: boltLockTimeout}})
	if err != nil {
		return nil, fmt.Errorf("cluster: open control group in %s: %w: %w", path, codec.ErrCorrupt, err)
	}
	snapshots, err := raft.NewFileSnapshotStoreWithLogger(dir, retainedSnapshots, raftlib.NewLogger(log))
	if err != nil {
		return nil, errors.Join(fmt.Errorf("cluster: open control group in %s: %w", dir, err), bolt.Close())
	}
	if err := datadir.Sync(fsys, dir); err != nil {
		return nil, errors.Join(err, bolt.Close())
	}
	return &fileStore{BoltStore: bolt, FileSnapshotStore: snapshots}, nil
}

// MemoryStore is an in-memory Store for tests. Reuse it to restart a node.
type MemoryStore struct {
	*raft.InmemStore
	*raft.InmemSnapshotStore
}

// NewMemoryStore returns an empty store.
func NewMemoryStore() *MemoryStore {
	return &MemoryStore{InmemStore: raft.NewInmemStore(), InmemSnapshotStore: raft.NewInmemSnapshotStore()}
}

// Erase implements ErasableStore. It is not safe for concurrent use.
func (s *MemoryStore) Erase() error {
	*s = *NewMemoryStore()
	return nil
}

// verifyLog decodes the whole log, so that corruption surfaces here instead of as a panic on one of
// raft's goroutines.
func verifyLog(store Store) error {
	first, err := store.FirstIndex()
	if err != nil {
		return fmt.Errorf("cluster: read control group: %w: %w", codec.ErrCorrupt, err)
	}
	last, err := store.LastIndex()
	if err != nil {
		return fmt.Errorf("cluster: read control group: %w: %w", codec.ErrCorrupt, err)
	}
	for i := first; i > 0 && i <= last; i++ {
		var l raft.Log
		if err := store.GetLog(i, &l); err != nil {
			return fmt.Errorf("cluster: read entry %d of the control group: %w: %w", i, codec.ErrCorrupt, err)
		}
		if l.Index != i {
			return fmt.Errorf("cluster: read entry %d of the control group: found index %d: %w", i, l.Index, codec.ErrCorrupt)
		}
		switch l.Type {
		case raft.LogCommand:
			if _, err := table.DecodeCommand(l.Data); err != nil {
				return fmt.Errorf("cluster: read entry %d of the control group: %w", i, err)
			}
		case raft.LogConfiguration:
			raft.DecodeConfiguration(l.Data) // panics on corruption
		default:
		}
	}
	return nil
}
