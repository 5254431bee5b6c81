package store

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// Range is a range of keys in bytewise order.
type Range struct {
	From    string // inclusive
	To      string // exclusive; ignored unless HasTo is set
	HasTo   bool
	Reverse bool // descending order
}

// within returns the bounds of the range among the keys that have a prefix.
func (r Range) within(prefix []byte) pebble.IterOptions {
	span := pebble.IterOptions{LowerBound: slices.Concat(prefix, []byte(r.From)), UpperBound: prefixEnd(prefix)}
	if r.HasTo {
		span.UpperBound = slices.Concat(prefix, []byte(r.To))
	}
	return span
}

// Contains reports whether the key is in the range.
func (r Range) Contains(key string) bool { return key >= r.From && (!r.HasTo || key < r.To) }

// Object returns an object's record and whether it exists.
func (s *Store) Object(id actor.ID) (ObjectRecord, bool, error) {
	data, ok, err := s.get(appendObjectKey(nil, s.prefixOf(id), kindObject, id))
	if !ok || err != nil {
		return ObjectRecord{}, false, err
	}
	o, err := decodeObject(data)
	return o.ObjectRecord, err == nil, err
}

// Get returns a copy of a key's value, including its encoding tag.
func (s *Store) Get(id actor.ID, key string) (value []byte, ok bool, err error) {
	k := make([]byte, 0, objectKeyBytes+len(key))
	return s.get(append(appendObjectKey(k, s.prefixOf(id), kindKey, id), key...))
}

// Alarm returns the alarm of an object.
func (s *Store) Alarm(id actor.ID) (record.Alarm, bool, error) {
	data, ok, err := s.get(appendObjectKey(nil, s.prefixOf(id), kindAlarm, id))
	if !ok || err != nil {
		return record.Alarm{}, false, err
	}
	a, err := decodeAlarm(data)
	return a, err == nil, err
}

func (s *Store) get(key []byte) (value []byte, ok bool, err error) {
	if err := s.acquire(); err != nil {
		return nil, false, err
	}
	defer s.refs.Done()
	value, ok, err = getCopy(s.db, key)
	if err != nil {
		return nil, false, s.wrapError("read", err)
	}
	return value, ok, nil
}

func getCopy(from pebble.Reader, key []byte) (value []byte, ok bool, err error) {
	data, closer, err := from.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, false, nil
	}
	if err != nil {
		return nil, false, err
	}
	value = append(make([]byte, 0, len(data)), data...)
	return value, true, closer.Close()
}

// List visits a consistent snapshot of the object's keys in r until visit returns false. visit may
// retain the values.
func (s *Store) List(id actor.ID, r Range, visit func(key string, value []byte) bool) error {
	if r.HasTo && r.To <= r.From {
		return nil
	}
	prefix := appendObjectKey(nil, s.prefixOf(id), kindKey, id)
	return s.scan(r.within(prefix), r.Reverse, func(key, value []byte) (bool, error) {
		return visit(string(key[len(prefix):]), slices.Clone(value)), nil
	})
}

// KeyBytes returns the total length of an object's keys and tagged values. It reads all of them.
func (s *Store) KeyBytes(id actor.ID) (bytes int64, err error) {
	prefix := appendObjectKey(nil, s.prefixOf(id), kindKey, id)
	span := pebble.IterOptions{LowerBound: prefix, UpperBound: prefixEnd(prefix)}
	err = s.scan(span, false, func(key, value []byte) (bool, error) {
		bytes += int64(len(key) - len(prefix) + len(value))
		return true, nil
	})
	return bytes, err
}

// scan visits the keys in span. The slices are valid only until visit returns.
func (s *Store) scan(span pebble.IterOptions, reverse bool, visit func(key, value []byte) (bool, error)) error {
	if err := s.acquire(); err != nil {
		return err
	}
	defer s.refs.Done()
	return s.scanFrom(s.db, span, reverse, visit)
}

func (s *Store) scanFrom(from pebble.Reader, span pebble.IterOptions, reverse bool, visit func(key, value []byte) (bool, error)) error {
	it, err := from.NewIter(&span)
	if err != nil {
		return s.wrapError("scan", err)
	}
	first, next := it.First, it.Next
	if reverse {
		first, next = it.Last, it.Prev
	}
	more := true
	for ok := first(); ok && more; ok = more && next() {
		var value []byte
		if value, err = it.ValueAndErr(); err != nil {
			break
		}
		if more, err = visit(it.Key(), value); err != nil {
			break
		}
	}
	if err := errors.Join(err, it.Error(), it.Close()); err != nil {
		return s.wrapError("scan", err)
	}
	return nil
}

// Empty reports whether an object has no key, no page, no alarm and no open socket.
func (s *Store) Empty(id actor.ID) (bool, error) {
	if err := s.acquire(); err != nil {
		return false, err
	}
	defer s.refs.Done()
	return s.empty(s.db, id)
}

// HaveData is the opposite of Empty, for several objects at a lower cost.
func (s *Store) HaveData(objects []actor.ID) (_ []bool, err error) {
	if err := s.acquire(); err != nil {
		return nil, err
	}
	defer s.refs.Done()
	// Seeks in key order reuse the open tables and their index blocks.
	order := make([]int, len(objects))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(a, b int) int {
		return cmp.Or(cmp.Compare(s.prefixOf(objects[a]), s.prefixOf(objects[b])), bytes.Compare(objects[a][:], objects[b][:]))
	})
	at := s.db.NewSnapshot() // otherwise an object could be missed while its data changes from one kind to another
	data, found := dataProbe{from: at}, make([]bool, len(objects))
	for _, i := range order {
		if found[i], err = data.has(s.prefixOf(objects[i]), objects[i]); err != nil {
			break
		}
	}
	if err := errors.Join(err, data.close(), at.Close()); err != nil {
		return nil, s.wrapError("scan", err)
	}
	return found, nil
}

func (s *Store) empty(from pebble.Reader, id actor.ID) (bool, error) {
	data := dataProbe{from: from}
	found, err := data.has(s.prefixOf(id), id)
	if err := errors.Join(err, data.close()); err != nil {
		return false, s.wrapError("scan", err)
	}
	return !found, nil
}

// Sockets returns the open sockets of an object, the oldest first.
func (s *Store) Sockets(id actor.ID) ([]Socket, error) {
	prefix := appendObjectKey(nil, s.prefixOf(id), kindSocket, id)
	span := pebble.IterOptions{LowerBound: prefix, UpperBound: prefixEnd(prefix)}
	var sockets []Socket
	err := s.scan(span, false, func(key, value []byte) (bool, error) {
		if len(key) != socketKeyBytes {
			return false, fmt.Errorf("%w: socket key %x", record.ErrCorrupt, key)
		}
		socket := actor.SocketID(key[objectKeyBytes:])
		if n := len(sockets); n == 0 || sockets[n-1].Socket != socket {
			sockets = append(sockets, Socket{Socket: socket, Conn: socket})
		}
		return true, sockets[len(sockets)-1].readPart(key[socketKeyBytes-1], value)
	})
	if err != nil {
		return nil, err
	}
	slices.SortFunc(sockets, func(a, b Socket) int { return cmp.Compare(a.Sequence, b.Sequence) })
	return sockets, nil
}

// Outbox visits an object's outbox parts in order and returns the stored gateway positions. visit
// may retain a part, and stops the scan by returning an error.
func (s *Store) Outbox(id actor.ID, visit func(first uint64, part []byte) error) (acknowledged []record.GatewayAck, err error) {
	prefix := appendObjectKey(nil, s.prefixOf(id), kindOutbox, id)
	span := pebble.IterOptions{LowerBound: prefix, UpperBound: prefixEnd(prefix)}
	err = s.scan(span, false, func(key, value []byte) (bool, error) {
		switch len(key) {
		case objectKeyBytes:
			var err error
			acknowledged, err = decodeGatewayAcks(value)
			return true, err
		case outboxKeyBytes:
			return true, visit(binary.BigEndian.Uint64(key[objectKeyBytes:]), slices.Clone(value))
		default:
			return false, fmt.Errorf("%w: outbox key %x", record.ErrCorrupt, key)
		}
	})
	return acknowledged, err
}

func (r *Socket) readPart(part byte, value []byte) (err error) {
	switch part {
	case partRecord:
		return decodeSocket(r, value)
	case partNumber:
		r.Number, err = decodeNumber(value)
		return err
	case partAttachment:
		r.Attachment = append([]byte{}, value...)
		return nil
	case partSuspected:
		r.Suspected = true
		return nil
	case partSubscriptions:
		r.Subscriptions, err = record.DecodeSubscriptions(value)
		return err
	case partSession:
		return decodeSession(r, value)
	case partIdentity:
		r.Identity, err = record.DecodeIdentity(value)
		return err
	default:
		return fmt.Errorf("%w: socket part %d", record.ErrCorrupt, part)
	}
}

// DueAlarms returns the shard's alarms that are due at or before the given time, earliest first and
// at most limit of them. next is the due time of the first remaining alarm, or 0.
// It ignores the alarms that are due before from.
func (s *Store) DueAlarms(shard uint32, from, until int64, limit int) (due []DueAlarm, next int64, err error) {
	first := appendDueKey(nil, 0, from, actor.ID{})[kindKeyBytes:]
	err = s.scanShard(shard, []byte{kindDue}, first, func(key, value []byte) (bool, error) {
		at, id, ok := splitDueKey(key)
		if !ok {
			return false, fmt.Errorf("%w: alarm key %x", record.ErrCorrupt, key)
		}
		if at > until || len(due) >= limit {
			next = at
			return false, nil
		}
		a, err := decodeAlarm(value)
		due = append(due, DueAlarm{Object: id, Alarm: a})
		return true, err
	})
	if err != nil {
		return nil, 0, err
	}
	return due, next, nil
}

// Objects visits the shard's object records in ID order, starting at the given ID, until visit returns false.
func (s *Store) Objects(shard uint32, from actor.ID, visit func(actor.ID, ObjectRecord) bool) error {
	return s.scanShard(shard, []byte{kindObject}, from[:], func(key, value []byte) (bool, error) {
		if len(key) != objectKeyBytes {
			return false, fmt.Errorf("%w: object key %x", record.ErrCorrupt, key)
		}
		o, err := decodeObject(value)
		if err != nil {
			return false, err
		}
		return visit(actor.ID(key[kindKeyBytes:]), o.ObjectRecord), nil
	})
}

// CountObjects adds the shard's objects that are not [Store.Empty] to counts, which is keyed by class.
func (s *Store) CountObjects(ctx context.Context, shard uint32, counts map[string]int) error {
	if err := s.acquire(); err != nil {
		return err
	}
	defer s.refs.Done()
	data := dataProbe{from: s.db}
	var failure error
	err := s.Objects(shard, actor.ID{}, func(id actor.ID, o ObjectRecord) bool {
		var found bool
		if found, failure = data.has(s.prefixOf(id), id); found {
			counts[o.Class]++
		}
		failure = cmp.Or(failure, ctx.Err())
		return failure == nil
	})
	if failure = errors.Join(failure, data.close()); failure != nil {
		return s.wrapError("count objects", failure)
	}
	return err
}

// Position returns the shard's last applied log index and the header stored with it, or 0 and nil
// for a new shard.
func (s *Store) Position(shard uint32) (index uint64, header []byte, err error) {
	data, ok, err := s.get(s.appendPositionKey(nil, shard))
	if !ok || err != nil {
		return 0, nil, err
	}
	return decodePosition(data)
}

// KeyCount counts the keys of all shards except log positions. It scans the whole store and is meant
// for leak checks in tests.
func (s *Store) KeyCount() (n int, err error) {
	err = s.scan(pebble.IterOptions{UpperBound: []byte(localPrefix)}, false, func(key, _ []byte) (bool, error) {
		if key[kindKeyBytes-1] != kindPosition {
			n++
		}
		return true, nil
	})
	return n, err
}
