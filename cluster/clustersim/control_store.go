package clustersim

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"

	"github.com/hashicorp/raft"
)

// controlStore is an in-memory cluster.ControlStore that can be cloned to simulate a crash.
type controlStore struct {
	mu        sync.Mutex // guards the following fields
	logs      map[uint64]*raft.Log
	first     uint64
	last      uint64
	values    map[string][]byte
	numbers   map[string]uint64
	snapshots []*controlSnapshotSink // oldest first
}

func newControlStore() *controlStore {
	return &controlStore{logs: make(map[uint64]*raft.Log), values: make(map[string][]byte), numbers: make(map[string]uint64)}
}

func (c *controlStore) clone() *controlStore {
	c.mu.Lock()
	defer c.mu.Unlock()
	return &controlStore{
		logs: maps.Clone(c.logs), first: c.first, last: c.last,
		values: maps.Clone(c.values), numbers: maps.Clone(c.numbers), snapshots: slices.Clone(c.snapshots),
	}
}

func (c *controlStore) Erase() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	clear(c.logs)
	clear(c.values)
	clear(c.numbers)
	c.first, c.last, c.snapshots = 0, 0, nil
	return nil
}

func (c *controlStore) FirstIndex() (uint64, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.first, nil
}

func (c *controlStore) LastIndex() (uint64, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.last, nil
}

func (c *controlStore) GetLog(index uint64, log *raft.Log) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	l := c.logs[index]
	if l == nil {
		return raft.ErrLogNotFound
	}
	*log = *l
	return nil
}

func (c *controlStore) StoreLog(log *raft.Log) error { return c.StoreLogs([]*raft.Log{log}) }

func (c *controlStore) StoreLogs(logs []*raft.Log) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, l := range logs {
		if c.last != 0 && l.Index != c.last+1 {
			return fmt.Errorf("clustersim: control entry %d after %d", l.Index, c.last)
		}
		own := *l
		c.logs[l.Index], c.last = &own, l.Index
		if c.first == 0 {
			c.first = l.Index
		}
	}
	return nil
}

func (c *controlStore) DeleteRange(from, to uint64) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := from; i <= to; i++ {
		delete(c.logs, i)
	}
	if from <= c.first {
		c.first = to + 1
	}
	if to >= c.last {
		c.last = from - 1
	}
	if c.first > c.last {
		c.first, c.last = 0, 0
	}
	return nil
}

func (c *controlStore) Set(key, value []byte) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.values[string(key)] = bytes.Clone(value)
	return nil
}

func (c *controlStore) Get(key []byte) ([]byte, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	value, ok := c.values[string(key)]
	if !ok {
		return nil, errors.New("not found") // raft matches this exact text
	}
	return bytes.Clone(value), nil
}

func (c *controlStore) SetUint64(key []byte, value uint64) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.numbers[string(key)] = value
	return nil
}

func (c *controlStore) GetUint64(key []byte) (uint64, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.numbers[string(key)], nil
}

// controlSnapshotSink is a raft.SnapshotSink. Close adds it to the store.
type controlSnapshotSink struct {
	store   *controlStore
	meta    raft.SnapshotMeta
	content bytes.Buffer
}

func (c *controlStore) Create(version raft.SnapshotVersion, index, term uint64, configuration raft.Configuration,
	configurationIndex uint64, _ raft.Transport,
) (raft.SnapshotSink, error) {
	return &controlSnapshotSink{store: c, meta: raft.SnapshotMeta{
		Version: version, ID: fmt.Sprintf("%d-%d", term, index), Index: index, Term: term,
		Configuration: configuration, ConfigurationIndex: configurationIndex,
	}}, nil
}

func (c *controlStore) List() ([]*raft.SnapshotMeta, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var all []*raft.SnapshotMeta
	for _, s := range slices.Backward(c.snapshots) {
		meta := s.meta
		all = append(all, &meta)
	}
	return all, nil
}

func (c *controlStore) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.snapshots {
		if s.meta.ID == id {
			meta := s.meta
			return &meta, io.NopCloser(bytes.NewReader(s.content.Bytes())), nil
		}
	}
	return nil, nil, fmt.Errorf("clustersim: no control snapshot %s", id)
}

func (s *controlSnapshotSink) Write(p []byte) (int, error) { return s.content.Write(p) }
func (s *controlSnapshotSink) ID() string                  { return s.meta.ID }
func (s *controlSnapshotSink) Cancel() error               { return nil }

func (s *controlSnapshotSink) Close() error {
	const kept = 2
	s.meta.Size = int64(s.content.Len())
	s.store.mu.Lock()
	defer s.store.mu.Unlock()
	s.store.snapshots = append(s.store.snapshots, s)
	s.store.snapshots = s.store.snapshots[max(0, len(s.store.snapshots)-kept):]
	return nil
}
