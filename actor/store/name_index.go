package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/internal/field"
)

// The name index orders the object records of each key prefix by class and name. It is derived from the
// records and local to the store: it lies outside all shards, so no snapshot, backup or comparison
// of replicas includes it. Local keys start with localPrefix:
//
//	'd' shard (2)                                                  the shard's depth
//	'n' prefix (2) class (with its length) name 0x00 object (32)   no value
//	'p' shard (2)                                                  the log index up to which the index is complete
//
// A restore sets a shard's position before it builds the index. Open therefore rebuilds the index of
// each shard whose two log indexes differ.
const (
	localPrefix = "\xff\xff"

	localDepth    byte = 'd'
	localNames    byte = 'n'
	localPosition byte = 'p'

	// nameSuffixBytes is the length of what follows the name in a key.
	nameSuffixBytes = 1 + len(actor.ID{})
)

func appendLocalKey(dst []byte, kind byte, number uint32) []byte {
	return binary.BigEndian.AppendUint16(append(append(dst, localPrefix...), kind), uint16(number))
}

func appendClassKey(dst []byte, prefix uint32, class string) []byte {
	return field.AppendText(appendLocalKey(dst, localNames, prefix), class)
}

// indexEntry is the part of an object record that determines its key in the name index.
type indexEntry struct {
	class, name string
}

func (e indexEntry) appendKey(dst []byte, prefix uint32, id actor.ID) []byte {
	return append(append(append(appendClassKey(dst, prefix, e.class), e.name...), 0), id[:]...)
}

// flushName updates the object's entry in the name index.
func (e *objectEdit) flushName(a *applier) error {
	now := indexEntry{e.record.Class, e.record.Name}
	if e.stored == e.exists && now == e.indexed {
		return nil
	}
	if e.stored {
		a.key = e.indexed.appendKey(a.key[:0], a.prefix, e.id)
		if err := a.out.Delete(a.key, nil); err != nil {
			return err
		}
	}
	if !e.exists {
		return nil
	}
	a.key = now.appendKey(a.key[:0], a.prefix, e.id)
	return a.out.Set(a.key, nil, nil)
}

// markIndexed records that the shard's name index is complete up to a log index.
func markIndexed(out *pebble.Batch, shard uint32, index uint64) error {
	var key, value [binary.MaxVarintLen64]byte
	return out.Set(appendLocalKey(key[:0], localPosition, shard), binary.AppendUvarint(value[:0], index), nil)
}

// deleteNames deletes a shard's part of the name index. It does not sync.
func (s *Store) deleteNames(c storedShard) error {
	if err := s.db.Delete(appendLocalKey(nil, localPosition, uint32(c.Shard)), pebble.NoSync); err != nil {
		return err
	}
	names := appendLocalKey(nil, localNames, c.prefix)
	span := pebble.IterOptions{LowerBound: names, UpperBound: prefixEnd(names)}
	if deleted, err := s.deleteRangeIfAlone(c, span); deleted {
		return err
	}
	out := newChunkedBatch(s.db)
	defer out.close()
	err := s.scanFrom(s.db, span, false, func(key, _ []byte) (bool, error) {
		if len(key) >= nameSuffixBytes && !c.Has(actor.ID(key[len(key)-len(actor.ID{}):])) {
			return true, nil
		}
		return true, out.wrote(out.Delete(key, nil))
	})
	return errors.Join(err, out.commit())
}

// repairNameIndex rebuilds the name index of each shard for which it is out of date.
func (s *Store) repairNameIndex() error {
	for shard, depth := range s.depths {
		index, _, err := s.Position(shard)
		if err != nil {
			return err
		}
		indexed, _, err := s.get(appendLocalKey(nil, localPosition, shard))
		if err == nil && index != 0 && !bytes.Equal(indexed, binary.AppendUvarint(nil, index)) {
			if err = s.deleteNames(s.at(shard, depth)); err == nil {
				err = s.buildNames(shard, index)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// buildNames indexes a shard that is at the given log index and is not being applied. It does not sync,
// because Open repeats an incomplete build.
func (s *Store) buildNames(shard uint32, index uint64) error {
	out := newChunkedBatch(s.db)
	defer out.close()
	var scratch []byte
	err := s.scanShard(shard, []byte{kindObject}, nil, func(key, value []byte) (bool, error) {
		o, err := decodeObject(value)
		if err != nil || len(key) != objectKeyBytes {
			return true, nil //nolint:nilerr // one corrupt record must not keep the node from starting; reading it reports the error
		}
		scratch = indexEntry{o.Class, o.Name}.appendKey(scratch[:0], s.prefixOfShard(shard), actor.ID(key[kindKeyBytes:]))
		return true, out.wrote(out.Set(scratch, nil, nil))
	})
	if err == nil {
		err = markIndexed(out.Batch, shard, index)
	}
	if err != nil {
		return err
	}
	return out.commit()
}

// ListedObject is an object in the result of [Store.ListObjects].
type ListedObject struct {
	Name string // empty if the object is unnamed or its name is unknown
	ID   actor.ID
}

// SortKey returns the string by which objects are ordered: the name, a zero byte and the ID.
func (o ListedObject) SortKey() string { return o.Name + "\x00" + string(o.ID[:]) }

// ObjectQuery selects the objects of one class.
type ObjectQuery struct {
	Class  string // Class.IDName
	Prefix string // of the name
	After  string // selects greater sort keys
	Limit  int
}

// ListObjects returns the first object records of the given shards that match the query, ordered by
// sort key. It reads only the name index, so the result includes objects that are [Store.Empty].
func (s *Store) ListObjects(shards []uint32, q ObjectQuery) (_ []ListedObject, err error) {
	if err := s.acquire(); err != nil {
		return nil, err
	}
	defer s.refs.Done()
	names := nameMerger{classKeyBytes: len(appendClassKey(nil, 0, q.Class))}
	defer func() {
		if err = errors.Join(err, names.close()); err != nil {
			err = s.wrapError("list objects", err)
		}
	}()
	selected := make(map[uint32][]storedShard) // by prefix
	for _, shard := range shards {
		if c, ok := s.stored(shard); ok {
			selected[c.prefix] = append(selected[c.prefix], c)
		}
	}
	for prefix := range selected {
		class := slices.Clip(appendClassKey(nil, prefix, q.Class))
		matches := append(class, q.Prefix...)
		it, err := s.db.NewIter(&pebble.IterOptions{LowerBound: matches, UpperBound: prefixEnd(matches)})
		if err != nil {
			return nil, err
		}
		names.all = append(names.all, it)
		if it.SeekGE(append(append(class, q.After...), 0)) {
			names.push(it)
		}
	}
	var found []ListedObject
	for len(found) < q.Limit && len(names.sorted) > 0 {
		o, err := names.pop()
		if err != nil {
			return nil, err
		}
		covered := slices.ContainsFunc(selected[s.prefixOf(o.ID)], func(c storedShard) bool { return c.Has(o.ID) })
		if covered && strings.HasPrefix(o.Name, q.Prefix) { // a prefix with a zero byte can match past the name
			found = append(found, o)
		}
	}
	return found, nil
}

// nameMerger merges the name indexes of several shards for one class.
type nameMerger struct {
	classKeyBytes int
	all           []*pebble.Iterator
	sorted        []*pebble.Iterator // those that are not exhausted, by descending sort key
}

func (m *nameMerger) push(it *pebble.Iterator) {
	i, _ := slices.BinarySearchFunc(m.sorted, it.Key()[m.classKeyBytes:], func(other *pebble.Iterator, key []byte) int {
		return bytes.Compare(key, other.Key()[m.classKeyBytes:])
	})
	m.sorted = slices.Insert(m.sorted, i, it)
}

func (m *nameMerger) pop() (ListedObject, error) {
	it := m.sorted[len(m.sorted)-1]
	m.sorted = m.sorted[:len(m.sorted)-1]
	key := it.Key()[m.classKeyBytes:]
	end := len(key) - nameSuffixBytes
	if end < 0 {
		return ListedObject{}, fmt.Errorf("%w: name index key %x", record.ErrCorrupt, it.Key())
	}
	o := ListedObject{Name: string(key[:end]), ID: actor.ID(key[end+1:])}
	if it.Next() {
		m.push(it)
	}
	return o, nil
}

// close also returns the errors that have ended an iterator early.
func (m *nameMerger) close() (err error) {
	for _, it := range m.all {
		err = errors.Join(err, it.Close())
	}
	return err
}
