package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// IdempotencyRecord is what the state keeps for a call with a key. Records stand apart
// from the object: they neither make its record nor keep it, and deleting all of
// its keys leaves them, or a retry of the call that did so would run again.
type IdempotencyRecord struct {
	Expires     int64 // milliseconds
	Client      record.ClientID
	Fingerprint record.Fingerprint
	Response    []byte // encoded; nil: the call has started, and has no answer
}

// ExpiredKey names a record that may go.
type ExpiredKey struct {
	Object  actor.ID
	Key     string
	Expires int64
}

// keyedRecordOfClient is the version of a record that names its client.
const keyedRecordOfClient = 2

func appendKeyedRecord(dst []byte, k *IdempotencyRecord) []byte {
	if k.Client == (record.ClientID{}) {
		dst = binary.AppendVarint(append(dst, recordVersion), k.Expires)
	} else {
		dst = append(binary.AppendVarint(append(dst, keyedRecordOfClient), k.Expires), k.Client[:]...)
	}
	return record.AppendOptional(append(dst, k.Fingerprint[:]...), k.Response)
}

func decodeKeyedRecord(data []byte) (k IdempotencyRecord, err error) {
	r := record.NewReader(data)
	version := r.Byte()
	k.Expires = r.Varint()
	if version == keyedRecordOfClient {
		copy(k.Client[:], r.Fixed(len(k.Client)))
	} else if version != recordVersion {
		r.Fail()
	}
	copy(k.Fingerprint[:], r.Fixed(len(k.Fingerprint)))
	k.Response = r.Optional(record.MaxBlobBytes)
	return k, finishRecord(&r, "request key", data)
}

func appendKeyedTotals(dst []byte, t record.IdempotencyTotals) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(append(dst, recordVersion), t.Keys), t.Bytes)
}

func decodeKeyedTotals(data []byte) (record.IdempotencyTotals, error) {
	r := newRecordReader(data)
	t := record.IdempotencyTotals{Keys: r.Uvarint(), Bytes: r.Uvarint()}
	return t, finishRecord(&r, "request key totals", data)
}

func appendExpiryKey(dst []byte, shard uint32, expires int64, id actor.ID, key string) []byte {
	dst = appendKindKey(dst, shard, kindExpiry)
	dst = binary.BigEndian.AppendUint64(dst, uint64(expires)^1<<63)
	return append(append(dst, id[:]...), key...)
}

func splitExpiryKey(key []byte) (k ExpiredKey, ok bool) {
	if len(key) <= dueKeyBytes {
		return k, false
	}
	k.Expires, k.Object, ok = splitDueKey(key[:dueKeyBytes])
	k.Key = string(key[dueKeyBytes:])
	return k, ok
}

// keyedEdits are the records of an object while batches are applied: each change
// goes straight to the database's batch, which cannot be read, so what must be
// known of the records of this run is noted.
type keyedEdits struct {
	records map[string]keyedEdit
	loaded  bool // totals is known
	totals  record.IdempotencyTotals
	clients map[record.ClientID]record.IdempotencyTotals // of those whose records have changed
}

type keyedEdit struct {
	there   bool
	expires int64
	client  record.ClientID
	bytes   uint64
}

func (e *objectEdit) changeKeyed(a *applier, changes []record.IdempotencyChange) error {
	for i := range changes {
		if err := e.changeKey(a, &changes[i]); err != nil {
			return err
		}
	}
	return nil
}

func (e *objectEdit) changeKey(a *applier, c *record.IdempotencyChange) error {
	old, err := e.loadKeyed(a, c.Key)
	if err != nil || c.Op == record.IdempotencyExpired && (!old.there || old.expires != c.Expires) {
		return err
	}
	totals := &e.keyed.totals
	if old.there {
		totals.Keys, totals.Bytes = totals.Keys-1, totals.Bytes-old.bytes
		a.key = appendExpiryKey(a.key[:0], a.shard, old.expires, e.id, c.Key)
		if err := errors.Join(a.out.Delete(a.key, nil), e.changeClient(a, c.Key, old, false)); err != nil {
			return err
		}
	}
	if c.Op == record.IdempotencyExpired {
		e.keyed.records[c.Key] = keyedEdit{}
		return a.out.Delete(append(a.objectKey(kindKeyed, e.id), c.Key...), nil)
	}
	a.value = appendKeyedRecord(a.value[:0], &IdempotencyRecord{Expires: c.Expires, Client: c.Client, Fingerprint: c.Fingerprint, Response: c.Response})
	bytes := uint64(len(c.Key) + len(a.value))
	totals.Keys, totals.Bytes = totals.Keys+1, totals.Bytes+bytes
	now := keyedEdit{there: true, expires: c.Expires, client: c.Client, bytes: bytes}
	e.keyed.records[c.Key] = now
	if err := a.out.Set(append(a.objectKey(kindKeyed, e.id), c.Key...), a.value, nil); err != nil {
		return err
	}
	a.key = appendExpiryKey(a.key[:0], a.shard, c.Expires, e.id, c.Key)
	return errors.Join(a.out.Set(a.key, nil, nil), e.changeClient(a, c.Key, now, true))
}

// loadKeyed returns what is known of a record, and reads the totals too.
func (e *objectEdit) loadKeyed(a *applier, key string) (keyedEdit, error) {
	k := &e.keyed
	if !k.loaded {
		data, ok, err := getCopy(a.store.db, a.objectKey(kindKeyed, e.id))
		if err == nil && ok {
			k.totals, err = decodeKeyedTotals(data)
		}
		if err != nil {
			return keyedEdit{}, err
		}
		k.loaded, k.records = true, make(map[string]keyedEdit)
	}
	if edit, ok := k.records[key]; ok {
		return edit, nil
	}
	data, ok, err := getCopy(a.store.db, append(a.objectKey(kindKeyed, e.id), key...))
	if !ok || err != nil {
		return keyedEdit{}, err
	}
	record, err := decodeKeyedRecord(data)
	return keyedEdit{there: true, expires: record.Expires, client: record.Client, bytes: uint64(len(key) + len(data))}, err
}

// flushKeyed writes the totals.
func (e *objectEdit) flushKeyed(a *applier) error {
	if err := e.flushClients(a); err != nil {
		return err
	}
	switch {
	case !e.keyed.loaded:
		return nil
	case e.keyed.totals.Keys == 0:
		return a.out.Delete(a.objectKey(kindKeyed, e.id), nil)
	}
	a.value = appendKeyedTotals(a.value[:0], e.keyed.totals)
	return a.out.Set(a.objectKey(kindKeyed, e.id), a.value, nil)
}

// IdempotencyRecord returns what is kept under a request key of an object.
func (s *Store) IdempotencyRecord(id actor.ID, key string) (IdempotencyRecord, bool, error) {
	data, ok, err := s.get(append(appendObjectKey(nil, s.shardOf(id), kindKeyed, id), key...))
	if !ok || err != nil {
		return IdempotencyRecord{}, false, err
	}
	record, err := decodeKeyedRecord(data)
	return record, err == nil, err
}

// IdempotencyTotals counts what an object keeps under request keys.
func (s *Store) IdempotencyTotals(id actor.ID) (record.IdempotencyTotals, error) {
	data, ok, err := s.get(appendObjectKey(nil, s.shardOf(id), kindKeyed, id))
	if !ok || err != nil {
		return record.IdempotencyTotals{}, err
	}
	return decodeKeyedTotals(data)
}

// ExpiredKeys returns the records of a shard that have expired at until, at most
// limit, the oldest first, and when the first of the others expires, 0 if there is none.
func (s *Store) ExpiredKeys(shard uint32, until int64, limit int) (expired []ExpiredKey, next int64, err error) {
	prefix := appendKindKey(nil, shard, kindExpiry)
	span := pebble.IterOptions{LowerBound: prefix, UpperBound: keyAfter(prefix)}
	err = s.scan(span, false, func(key, _ []byte) (bool, error) {
		k, ok := splitExpiryKey(key)
		if !ok {
			return false, fmt.Errorf("%w: expiry key %x", record.ErrCorrupt, key)
		}
		if k.Expires > until || len(expired) >= limit {
			next = k.Expires
			return false, nil
		}
		expired = append(expired, k)
		return true, nil
	})
	if err != nil {
		return nil, 0, err
	}
	return expired, next, nil
}

// IdempotencyDeletions returns the changes that remove all that an object keeps under request keys.
func (s *Store) IdempotencyDeletions(id actor.ID) (all []record.IdempotencyChange, err error) {
	prefix := appendObjectKey(nil, s.shardOf(id), kindKeyed, id)
	span := pebble.IterOptions{LowerBound: append(slices.Clone(prefix), 0), UpperBound: keyAfter(prefix)} // behind the totals
	err = s.scan(span, false, func(key, value []byte) (bool, error) {
		stored, err := decodeKeyedRecord(value)
		all = append(all, record.IdempotencyChange{Op: record.IdempotencyExpired, Key: string(key[len(prefix):]), Expires: stored.Expires})
		return true, err
	})
	return all, err
}
