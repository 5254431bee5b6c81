package batchlist

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/holdfast-dev/holdfast/internal/field"
	"github.com/holdfast-dev/holdfast/placement"
)

// State is a group.StateMachine that stores each shard's batches in the order applied. As in the
// real state store, writes are durable only after Sync.
type State struct {
	db *pebble.DB

	mu     sync.Mutex // guards the following fields
	counts map[uint32]uint64
	fail   error         // returned by Apply
	slow   time.Duration // delay before each Apply

	RestoreNoSync bool // injected bug: Restore does not sync
}

// Open opens or creates the state in dir.
func Open(tb testing.TB, fs vfs.FS, dir string) *State {
	tb.Helper()
	opts := &pebble.Options{FS: fs, FormatMajorVersion: pebble.FormatNewest, Logger: silentPebbleLogger{}, MemTableSize: 4 << 20}
	if fs != vfs.Default {
		opts.Experimental.CompactionScheduler = pebble.NewConcurrencyLimitSchedulerWithNoPeriodicGrantingForTest()
	}
	db, err := pebble.Open(dir, opts)
	if err != nil {
		tb.Fatalf("open test state: %v", err)
	}
	return &State{db: db, counts: map[uint32]uint64{}}
}

type silentPebbleLogger struct{}

func (silentPebbleLogger) Infof(string, ...any)  {}
func (silentPebbleLogger) Errorf(string, ...any) {}
func (silentPebbleLogger) Fatalf(format string, args ...any) {
	panic(fmt.Sprintf(format, args...))
}

func stateKey(shard uint32, kind byte, n uint64) []byte {
	key := binary.BigEndian.AppendUint32(nil, shard)
	return binary.BigEndian.AppendUint64(append(key, kind), n)
}

// Create implements group.StateMachine.
func (s *State) Create(shard uint32, depth int) error {
	return s.db.Set(stateKey(shard, 'd', 0), []byte{byte(depth)}, pebble.Sync)
}

// Depth implements group.StateMachine.
func (s *State) Depth(shard uint32) (int, bool) {
	value, closer, err := s.db.Get(stateKey(shard, 'd', 0))
	if err != nil {
		return 0, false
	}
	defer closer.Close()
	return int(value[0]), true
}

// Split implements group.StateMachine. Batches belong to no object, so both halves get all of them.
func (s *State) Split(shard uint32, index uint64, header []byte, childIndex uint64) error {
	batches, err := s.List(shard)
	depth, _ := s.Depth(shard)
	child, count := shard|1<<depth, uint64(len(batches))
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fail != nil {
		return s.fail
	}
	s.counts[child] = count
	b := s.db.NewBatch()
	defer b.Close()
	for i, batch := range batches {
		err = errors.Join(err, b.Set(stateKey(child, 'v', uint64(i)), []byte(batch), nil))
	}
	return errors.Join(err,
		b.Set(stateKey(shard, 'd', 0), []byte{byte(depth + 1)}, nil), b.Set(stateKey(shard, 'p', 0), encodePosition(index, count, header), nil),
		b.Set(stateKey(child, 'd', 0), []byte{byte(depth + 1)}, nil), b.Set(stateKey(child, 'p', 0), encodePosition(childIndex, count, nil), nil),
		b.Commit(pebble.NoSync))
}

func encodePosition(index, count uint64, header []byte) []byte {
	return append(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, index), count), header...)
}

// Position implements group.StateMachine.
func (s *State) Position(shard uint32) (uint64, []byte, error) {
	value, closer, err := s.db.Get(stateKey(shard, 'p', 0))
	if errors.Is(err, pebble.ErrNotFound) {
		return 0, nil, nil
	}
	if err != nil {
		return 0, nil, err
	}
	defer closer.Close()
	index := binary.BigEndian.Uint64(value)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.counts[shard] = binary.BigEndian.Uint64(value[8:])
	return index, append([]byte{}, value[16:]...), nil
}

// Apply implements group.StateMachine.
func (s *State) Apply(shard uint32, batches [][]byte, index uint64, header []byte) error {
	s.mu.Lock()
	slow := s.slow
	s.mu.Unlock()
	time.Sleep(slow)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fail != nil {
		return s.fail
	}
	b := s.db.NewBatch()
	defer b.Close()
	count := s.counts[shard]
	for _, batch := range batches {
		if err := b.Set(stateKey(shard, 'v', count), batch, nil); err != nil {
			return err
		}
		count++
	}
	if err := b.Set(stateKey(shard, 'p', 0), encodePosition(index, count, header), nil); err != nil {
		return err
	}
	s.counts[shard] = count
	return b.Commit(pebble.NoSync)
}

// Sync implements group.StateMachine.
func (s *State) Sync() error { return s.db.LogData(nil, pebble.Sync) }

// FailWith makes Apply return err. A nil err restores normal operation.
func (s *State) FailWith(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fail = err
}

// SlowDown delays every Apply by d.
func (s *State) SlowDown(d time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.slow = d
}

// List returns all batches of a shard in the order of their execution.
func (s *State) List(shard uint32) ([]string, error) {
	iter, err := s.db.NewIter(&pebble.IterOptions{LowerBound: stateKey(shard, 'v', 0), UpperBound: stateKey(shard, 'w', 0)})
	if err != nil {
		return nil, err
	}
	var all []string
	for iter.First(); iter.Valid(); iter.Next() {
		all = append(all, string(iter.Value()))
	}
	return all, iter.Close()
}

// Close closes the state.
func (s *State) Close(tb testing.TB) {
	tb.Helper()
	if err := s.db.Close(); err != nil {
		tb.Errorf("close test state: %v", err)
	}
}

func shardBounds(shard uint32) (from, to []byte) {
	return binary.BigEndian.AppendUint32(nil, shard), binary.BigEndian.AppendUint32(nil, shard+1)
}

type stateSnapshot struct {
	at    *pebble.Snapshot
	shard uint32
}

// Snapshot implements group.StateMachine.
func (s *State) Snapshot(shard uint32) (interface {
	io.WriterTo
	io.Closer
}, error,
) {
	return &stateSnapshot{at: s.db.NewSnapshot(), shard: shard}, nil
}

// WriteTo writes length-prefixed keys and values, followed by a checksum.
func (p *stateSnapshot) WriteTo(w io.Writer) (int64, error) {
	from, to := shardBounds(p.shard)
	iter, err := p.at.NewIter(&pebble.IterOptions{LowerBound: from, UpperBound: to})
	if err != nil {
		return 0, err
	}
	out := bufio.NewWriter(w)
	total, sum := 0, crc32.NewIEEE()
	for iter.First(); iter.Valid(); iter.Next() {
		record := field.AppendBytes(field.AppendBytes(nil, iter.Key()), iter.Value())
		total += len(record)
		sum.Write(record)
		if _, err := out.Write(record); err != nil {
			return 0, errors.Join(err, iter.Close())
		}
	}
	end := sum.Sum(nil)
	if _, err := out.Write(end); err != nil {
		return 0, errors.Join(err, iter.Close())
	}
	return int64(total + len(end)), errors.Join(out.Flush(), iter.Close())
}

// Close implements io.Closer.
func (p *stateSnapshot) Close() error { return p.at.Close() }

// Restore implements group.StateMachine.
func (s *State) Restore(shard uint32, content io.Reader) error {
	data, err := io.ReadAll(content)
	if err != nil {
		return err
	}
	first := field.NewReader(data)
	depth, _ := s.Depth(shard)
	key, value := first.Bytes(field.NoLimit), first.Bytes(field.NoLimit)
	if bytes.Equal(key, stateKey(shard, 'd', 0)) && int(value[0]) < depth {
		return placement.ErrCoverage
	}
	if err := s.db.DeleteRange(stateKey(shard, 'p', 0), stateKey(shard, 'w', 0), pebble.NoSync); err != nil {
		return err
	}
	var position []byte
	r := field.NewReader(data)
	for r.Len() > crc32.Size {
		key, value := r.Bytes(field.NoLimit), r.Bytes(field.NoLimit)
		if r.Failed() {
			return errors.New("test state: truncated snapshot")
		}
		if bytes.Equal(key, stateKey(shard, 'p', 0)) {
			position = value
		} else if err := s.db.Set(key, value, pebble.NoSync); err != nil {
			return err
		}
	}
	if r.Len() != crc32.Size || binary.BigEndian.Uint32(r.Rest(field.NoLimit)) != crc32.ChecksumIEEE(data[:len(data)-crc32.Size]) {
		return errors.New("test state: snapshot checksum mismatch")
	}
	if position == nil {
		return errors.New("test state: snapshot has no position")
	}
	durable := pebble.Sync
	if s.RestoreNoSync {
		durable = pebble.NoSync
	}
	if err := s.db.Set(stateKey(shard, 'p', 0), position, durable); err != nil {
		return err
	}
	_, _, err = s.Position(shard)
	return err
}

// Clear implements group.StateMachine.
func (s *State) Clear(shard uint32) error {
	from, to := shardBounds(shard)
	s.mu.Lock()
	delete(s.counts, shard)
	s.mu.Unlock()
	return s.db.DeleteRange(from, to, pebble.Sync)
}

// Recovered implements group.StateMachine.
func (*State) Recovered(uint32) error { return nil }

// Size implements group.StateMachine. It counts keys and values, because tests rarely fill a memtable.
func (s *State) Size(shard uint32) int64 {
	at := &stateSnapshot{at: s.db.NewSnapshot(), shard: shard}
	defer at.Close()
	size, _ := at.WriteTo(io.Discard) // 0 after an error
	return size
}
