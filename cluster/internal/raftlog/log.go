package raftlog

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/placement"
)

var errLogClosed = errors.New("cluster: the log database is closed")

// Log is one replica's raft.LogStore and raft.StableStore. Entries, terms and votes are durable
// when the write returns. Concurrent writes of different groups share a write and a sync.
type Log struct {
	stableStore // terms and votes

	// Immutable after OpenLog.
	db   *DB
	keys replicaKeyPrefix

	mu    sync.Mutex // guards the following field
	cache logCache
}

// OpenLog returns the log of one replica and finds its first and last entry.
func (d *DB) OpenLog(shard placement.ShardID, number uint64) (*Log, error) {
	keys := keysOf(shard, number)
	g := &Log{stableStore: stableStore{db: d, keys: keys}, db: d, keys: keys}
	iter, err := d.db.NewIter(&pebble.IterOptions{LowerBound: g.keys.of(keyLog), UpperBound: g.keys.of(keyLog + 1)})
	if err != nil {
		return nil, fmt.Errorf("cluster: open log of shard %d: %w", shard, err)
	}
	if iter.First() {
		g.cache.first = g.keys.index(iter.Key())
	}
	if iter.Last() {
		g.cache.last = g.keys.index(iter.Key())
	}
	if err := iter.Close(); err != nil {
		return nil, fmt.Errorf("cluster: open log of shard %d: %w: %w", shard, codec.ErrCorrupt, err)
	}
	return g, nil
}

// Bounds returns the first and last index, or zeros if the log is empty.
func (g *Log) Bounds() (first, last uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.cache.first, g.cache.last
}

// FirstIndex implements raft.LogStore.
func (g *Log) FirstIndex() (uint64, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.cache.first, nil
}

// LastIndex implements raft.LogStore.
func (g *Log) LastIndex() (uint64, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.cache.last, nil
}

// IsMonotonic implements raft.MonotonicLogStore. Returning true makes Raft delete the whole log
// after it installs a snapshot, instead of leaving a gap in the log.
func (g *Log) IsMonotonic() bool { return true }

// GetLog implements raft.LogStore. It returns raft.ErrLogNotFound unwrapped, because Raft compares
// it with == to decide whether to send a snapshot.
func (g *Log) GetLog(index uint64, l *raft.Log) error {
	found, truncations := g.cached(index, l)
	if found {
		return nil
	}
	// raft.Shutdown does not wait for its metrics goroutine, which may get here after Close.
	g.db.closing.RLock()
	defer g.db.closing.RUnlock()
	if g.db.closed {
		return errLogClosed
	}
	logs, err := g.read(index)
	if err != nil {
		return err
	}
	if len(logs) == 0 {
		return raft.ErrLogNotFound
	}
	*l = *logs[0]
	g.mu.Lock()
	defer g.mu.Unlock()
	g.cache.read(logs, truncations)
	return nil
}

func (g *Log) cached(index uint64, l *raft.Log) (found bool, truncations uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	cached, found := g.cache.find(index)
	if found {
		*l = cached
	}
	return found, g.cache.truncations
}

// read returns about entryCacheBytes of consecutive entries, starting at index. It returns nothing
// if that entry is missing. Reading ahead makes the log scans at startup five times faster.
func (g *Log) read(index uint64) ([]*raft.Log, error) {
	iter, err := g.db.db.NewIter(&pebble.IterOptions{LowerBound: g.keys.entry(index), UpperBound: g.keys.of(keyLog + 1)})
	if err != nil {
		return nil, fmt.Errorf("cluster: read log entry %d: %w", index, err)
	}
	var logs []*raft.Log
	bytes := 0
	next := index
	for ok := iter.First(); ok && g.keys.index(iter.Key()) == next; ok = iter.Next() {
		bytes += len(iter.Value())
		if bytes > entryCacheBytes && len(logs) > 0 {
			break
		}
		l := &raft.Log{}
		if err := decodeRecord(append([]byte{}, iter.Value()...), next, l); err != nil {
			return nil, errors.Join(err, iter.Close())
		}
		logs = append(logs, l)
		next++
	}
	if err := iter.Close(); err != nil {
		return nil, fmt.Errorf("cluster: read log entry %d: %w", index, err)
	}
	return logs, nil
}

// StoreLog implements raft.LogStore.
func (g *Log) StoreLog(l *raft.Log) error { return g.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore. The write is atomic and durable.
func (g *Log) StoreLogs(logs []*raft.Log) error {
	if len(logs) == 0 {
		return nil
	}
	if err := g.checkNext(logs); err != nil {
		return err
	}
	start := time.Now()
	bytes := 0
	for _, l := range logs {
		bytes += len(l.Data)
	}
	if err := g.db.entries.store(g.db, logPart{keys: g.keys, logs: logs}, bytes); err != nil {
		return err
	}
	g.mu.Lock()
	g.cache.stored(logs)
	g.mu.Unlock()
	g.db.stored(len(logs), bytes, time.Since(start))
	return nil
}

// checkNext rejects entries that would leave a gap or overwrite existing ones.
func (g *Log) checkNext(logs []*raft.Log) error {
	g.mu.Lock()
	next, fixed := g.cache.next()
	g.mu.Unlock()
	if !fixed {
		next = logs[0].Index
	}
	for i, l := range logs {
		if l.Index != next+uint64(i) {
			return fmt.Errorf("cluster: store log entry %d: expected index %d", l.Index, next+uint64(i))
		}
	}
	return nil
}

// DeleteRange implements raft.LogStore. The inclusive range must be a prefix or suffix of the log.
// The deletion becomes durable only with the next synced write. Deleted entries can therefore
// reappear after a crash, which is harmless.
func (g *Log) DeleteRange(first, last uint64) error {
	if err := g.db.check(g.db.db.DeleteRange(g.keys.entry(first), g.keys.entry(last+1), pebble.NoSync)); err != nil {
		return err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.cache.truncate(first, last)
	return nil
}
