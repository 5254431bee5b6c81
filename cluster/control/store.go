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
)

// Store keeps the log, the votes and the snapshots of the control group.
// What a call has stored is durable when it returns.
type Store interface {
	raft.LogStore
	raft.StableStore
	raft.SnapshotStore
}

// keptSnapshots is how many snapshots of the control group are kept.
const keptSnapshots = 2

// boltLockTimeout bounds the wait for the lock of the control group's file,
// which only a foreign tool can hold: the directory's own lock comes first.
const boltLockTimeout = time.Second

// fileStore is the Store of a real node: one bolt file and snapshot files.
type fileStore struct {
	*raftboltdb.BoltStore
	*raft.FileSnapshotStore

	vote uint64 // the term of a vote whose candidate has yet to come; the library's main loop's
}

// SetUint64 implements raft.StableStore. The term of a vote waits for its candidate: see
// Log, which can write them together.
func (c *fileStore) SetUint64(key []byte, value uint64) error {
	if string(key) == raftlib.VoteTerm {
		c.vote = value
		return nil
	}
	return c.BoltStore.SetUint64(key, value)
}

// Set implements raft.StableStore. After a crash between a vote's candidate and its term
// the candidate stands beside the term of an older vote, in which nobody votes any more:
// the library has stored the newer term before.
func (c *fileStore) Set(key, value []byte) error {
	if err := c.BoltStore.Set(key, value); err != nil || string(key) != raftlib.VoteCandidate || c.vote == 0 {
		return err
	}
	term := c.vote
	c.vote = 0
	return c.BoltStore.SetUint64([]byte(raftlib.VoteTerm), term)
}

// openFiles opens or makes the store in that directory of the real file
// system, by whatever name fsys knows that.
//
// The library syncs what it writes to its file, but not the entry of a file that it
// makes: a power loss could take a whole control group away that the directory's
// identity, written later, says is there.
func openFiles(fsys vfs.FS, dir string, log *slog.Logger) (*fileStore, error) {
	path := filepath.Join(dir, "raft.db")
	bolt, err := raftboltdb.New(raftboltdb.Options{Path: path, BoltOptions: &bbolt.Options{Timeout: boltLockTimeout}})
	if err != nil {
		return nil, fmt.Errorf("cluster: open control group in %s: %w: %w", path, codec.ErrCorrupt, err)
	}
	snapshots, err := raft.NewFileSnapshotStoreWithLogger(dir, keptSnapshots, raftlib.NewLogger(log))
	if err != nil {
		return nil, errors.Join(fmt.Errorf("cluster: open control group in %s: %w", dir, err), bolt.Close())
	}
	if err := datadir.Sync(fsys, dir); err != nil {
		return nil, errors.Join(err, bolt.Close())
	}
	return &fileStore{BoltStore: bolt, FileSnapshotStore: snapshots}, nil
}

// MemoryStore is a Store that lives in memory, for nodes on a memory
// file system. A node that is opened again gets the same one again.
type MemoryStore struct {
	*raft.InmemStore
	*raft.InmemSnapshotStore
}

// NewMemoryStore returns an empty store.
func NewMemoryStore() *MemoryStore {
	return &MemoryStore{InmemStore: raft.NewInmemStore(), InmemSnapshotStore: raft.NewInmemSnapshotStore()}
}
