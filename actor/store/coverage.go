package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/placement"
)

// Shards that share a key prefix are relatives. Their keys are interleaved, so every operation on a whole
// shard skips the objects that the shard does not cover. No two shards of a store cover the same object.
//
// A shard's depth is stored before any of its data, and is raised or deleted only once no data is left that
// the shard would then not cover.

// storedShard is a shard that exists in the store.
type storedShard struct {
	placement.Coverage

	prefix uint32
}

func (s *Store) prefixOf(id actor.ID) uint32 { return uint32(placement.ShardOf(id, s.prefixes)) }

func (s *Store) prefixOfShard(shard uint32) uint32 { return shard % uint32(s.prefixes) }

func (s *Store) at(shard uint32, depth int) storedShard {
	return storedShard{placement.Coverage{Shard: placement.ShardID(shard), Depth: depth}, s.prefixOfShard(shard)}
}

func (s *Store) stored(shard uint32) (storedShard, bool) {
	depth, ok := s.Depth(shard)
	return s.at(shard, depth), ok
}

// Depth returns the depth of a shard's coverage. ok is false if the store does not have the shard.
func (s *Store) Depth(shard uint32) (depth int, ok bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	depth, ok = s.depths[shard]
	return depth, ok
}

// relatives returns the other shards with the same prefix.
func (s *Store) relatives(shard uint32) (all []storedShard) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for other := s.prefixOfShard(shard); other < placement.MaxShards; other += uint32(s.prefixes) {
		if depth, ok := s.depths[other]; ok && other != shard {
			all = append(all, s.at(other, depth))
		}
	}
	return all
}

// covering returns the shard that covers an object, if the store has it.
func (s *Store) covering(id actor.ID) (shard uint32, ok bool) {
	for shards := s.prefixes; shards <= placement.MaxShards; shards *= 2 {
		if c, ok := s.stored(uint32(placement.ShardOf(id, shards))); ok && c.Has(id) {
			return uint32(c.Shard), true
		}
	}
	return 0, false
}

func (s *Store) loadDepths() error {
	first := append([]byte(localPrefix), localDepth)
	return s.scan(pebble.IterOptions{LowerBound: first, UpperBound: prefixEnd(first)}, false, func(key, value []byte) (bool, error) {
		if len(key) != len(first)+2 || len(value) != 1 {
			return false, fmt.Errorf("%w: depth record %x", record.ErrCorrupt, key)
		}
		s.depths[uint32(binary.BigEndian.Uint16(key[len(first):]))] = int(value[0])
		return true, nil
	})
}

// Create durably adds an empty shard. It fails with placement.ErrCoverage if another shard covers some of its
// objects. Apply creates the shards of a new cluster itself, and Restore any shard.
func (s *Store) Create(shard uint32, depth int) error {
	if err := s.acquire(); err != nil {
		return err
	}
	defer s.refs.Done()
	if _, ok := s.Depth(shard); ok {
		return s.wrapError(fmt.Sprintf("create shard %d", shard), errors.New("it exists"))
	}
	if err := s.claim(s.at(shard, depth), pebble.Sync); err != nil {
		return s.wrapError(fmt.Sprintf("create shard %d", shard), err)
	}
	return nil
}

// claim stores the depth of a shard that has no data.
func (s *Store) claim(c storedShard, durability *pebble.WriteOptions) error {
	s.claiming.Lock()
	defer s.claiming.Unlock()
	if !c.Valid() || 1<<c.Depth < s.prefixes {
		return fmt.Errorf("no shard %d has depth %d: %w", c.Shard, c.Depth, placement.ErrCoverage)
	}
	for _, relative := range s.relatives(uint32(c.Shard)) {
		if relative.Overlaps(c.Coverage) {
			return fmt.Errorf("shard %d is in the way: %w", relative.Shard, placement.ErrCoverage)
		}
	}
	out := s.db.NewBatch()
	return errors.Join(s.commitDepths(out, durability, c.Coverage), out.Close())
}

// commitDepths commits a batch together with new depths. The caller must hold claiming.
func (s *Store) commitDepths(out *pebble.Batch, durability *pebble.WriteOptions, shards ...placement.Coverage) error {
	for _, c := range shards {
		if err := out.Set(appendLocalKey(nil, localDepth, uint32(c.Shard)), []byte{byte(c.Depth)}, nil); err != nil {
			return err
		}
	}
	if err := out.Commit(durability); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range shards {
		s.depths[uint32(c.Shard)] = c.Depth
	}
	return nil
}

// release durably deletes the depth of a shard that has no data.
func (s *Store) release(shard uint32) error {
	s.claiming.Lock()
	defer s.claiming.Unlock()
	if err := s.db.Delete(appendLocalKey(nil, localDepth, shard), pebble.Sync); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.depths, shard)
	return nil
}

// Split atomically gives half of a shard's objects to its child. The shard gets the given index and header,
// and the child gets childIndex and no header. Split takes constant time, and is durable after the next Sync.
func (s *Store) Split(shard uint32, index uint64, header []byte, childIndex uint64) error {
	if err := s.acquire(); err != nil {
		return err
	}
	defer s.refs.Done()
	a, err := s.applier(shard)
	if err == nil {
		err = a.split(index, header, childIndex)
	}
	if err != nil {
		return s.wrapError(fmt.Sprintf("split shard %d", shard), err)
	}
	return nil
}

func (a *applier) split(index uint64, header []byte, childIndex uint64) (err error) {
	s := a.store
	s.claiming.Lock()
	defer s.claiming.Unlock()
	c, ok := s.stored(a.shard)
	parent, child := c.Split()
	if !ok || a.index == 0 || index < a.index || !child.Valid() {
		return fmt.Errorf("it is at depth %d and entry %d", c.Depth, a.index)
	}
	out := s.db.NewBatch()
	defer func() { err = errors.Join(err, out.Close()) }()
	err = errors.Join(
		out.Set(s.appendPositionKey(nil, a.shard), appendPosition(nil, index, header), nil), markIndexed(out, a.shard, index),
		out.Set(s.appendPositionKey(nil, uint32(child.Shard)), appendPosition(nil, childIndex, nil), nil),
		markIndexed(out, uint32(child.Shard), childIndex))
	if err == nil {
		err = s.commitDepths(out, pebble.NoSync, parent, child)
	}
	if err != nil {
		return err
	}
	a.reset()
	a.index = index
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.appliers, uint32(child.Shard)) // of an earlier replica
	return nil
}

// scanShard is like scan for those keys of a shard that continue with kind after the prefix, starting at
// the keys that continue with from after that. A malformed key counts as the shard's.
func (s *Store) scanShard(shard uint32, kind, from []byte, visit func(key, value []byte) (bool, error)) error {
	c, ok := s.stored(shard)
	first := append(prefixSpan(c.prefix).LowerBound, kind...)
	span := pebble.IterOptions{LowerBound: slices.Concat(first, from), UpperBound: prefixEnd(first)}
	return s.scan(span, false, func(key, value []byte) (bool, error) {
		if !ok || s.foreign(c, key) {
			return ok, nil
		}
		return visit(key, value)
	})
}

// foreign reports whether a key with the shard's prefix belongs to a relative.
func (s *Store) foreign(c storedShard, key []byte) bool {
	if 1<<c.Depth == s.prefixes {
		return false
	}
	if key[prefixBytes] == kindPosition {
		return !bytes.Equal(key, s.appendPositionKey(nil, uint32(c.Shard)))
	}
	id, err := objectOfKey(key)
	return err == nil && !c.Has(id)
}

// walk visits a shard's position and the keys of its objects, in order. A malformed key counts as the shard's.
func (s *Store) walk(from pebble.Reader, c storedShard, visit func(it *pebble.Iterator) error) error {
	it, err := from.NewIter(new(prefixSpan(c.prefix)))
	if err != nil {
		return err
	}
	for ok := it.First(); ok && err == nil; {
		key := it.Key()
		switch kind := key[prefixBytes]; {
		case !s.foreign(c, key):
			err = visit(it)
			ok = it.Next()
		case kind == kindPosition, kind == kindDue, kind == kindExpiry, kind == kindJobDue: // not ordered by object
			ok = it.Next()
		default:
			ok = it.SeekGE(prefixEnd(key[:objectKeyBytes]))
		}
	}
	return errors.Join(err, it.Error(), it.Close())
}

// erase deletes a shard's position and then its data, but not its depth. It does not sync.
//
// Pebble's Excise would be quicker, but also removes the data from open snapshots, which backups and
// exports may be reading.
func (s *Store) erase(c storedShard) error {
	out := newChunkedBatch(s.db)
	defer out.close()
	errFound := errors.New("found a key")
	// A range deletion keeps ingested tables out of the lowest level, so a new replica does without it.
	if err := s.walk(s.db, c, func(*pebble.Iterator) error { return errFound }); !errors.Is(err, errFound) {
		return errors.Join(err, s.deleteNames(c))
	}
	if err := s.db.Delete(s.appendPositionKey(nil, uint32(c.Shard)), pebble.NoSync); err != nil {
		return err
	}
	deleted, err := s.deleteRangeIfAlone(c, prefixSpan(c.prefix))
	if err == nil && !deleted {
		err = s.walk(s.db, c, func(it *pebble.Iterator) error {
			return out.wrote(out.Delete(it.Key(), nil))
		})
	}
	if err := errors.Join(err, out.commit(), s.deleteNames(c)); err != nil {
		return err
	}
	if !deleted {
		s.refs.Go(func() { s.compact(prefixSpan(c.prefix)) })
	}
	_, err = s.db.AsyncFlush() // compactions do not see the deletion while it is in a memtable
	return err
}

// compact frees the space of single deleted keys, which Pebble does not do by itself while few writes arrive.
func (s *Store) compact(span pebble.IterOptions) {
	if err := s.db.Compact(s.background, span.LowerBound, span.UpperBound, false); err != nil && s.background.Err() == nil {
		s.log.Warn("failed to free the disk space of a deleted replica", "error", err)
	}
}

// deleteRangeIfAlone deletes keys that a shard would share with its relatives, unless it has any.
func (s *Store) deleteRangeIfAlone(c storedShard, span pebble.IterOptions) (deleted bool, err error) {
	s.claiming.Lock()
	defer s.claiming.Unlock()
	if len(s.relatives(uint32(c.Shard))) > 0 {
		return false, nil
	}
	return true, s.db.DeleteRange(span.LowerBound, span.UpperBound, pebble.NoSync)
}

// chunkBytes limits the parts of a chunkedBatch.
const chunkBytes = 1 << 20

// chunkedBatch is a series of unsynced writes that need not be atomic.
type chunkedBatch struct {
	*pebble.Batch

	db *pebble.DB
}

func newChunkedBatch(db *pebble.DB) *chunkedBatch { return &chunkedBatch{db.NewBatch(), db} }

// wrote takes the result of a write, and commits the current part if it is full.
func (b *chunkedBatch) wrote(err error) error {
	if err != nil || b.Len() < chunkBytes {
		return err
	}
	return b.commit()
}

func (b *chunkedBatch) commit() error {
	err := b.Commit(pebble.NoSync)
	b.close()
	b.Batch = b.db.NewBatch()
	return err
}

func (b *chunkedBatch) close() { b.Close() } //nolint:errcheck // only releases memory
