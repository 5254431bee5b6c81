package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/internal/field"
)

// IdempotencyRecord is the stored state of an idempotency key. It is independent of the object's record
// and survives DeleteAll. Otherwise a request that calls DeleteAll would run again when it is retried.
type IdempotencyRecord struct {
	Expires     int64 // Unix milliseconds
	Client      record.ClientID
	Fingerprint record.Fingerprint
	Response    []byte // encoded; nil if the request has only started
}

// ExpiredIdempotencyKey identifies an idempotency record that can be deleted.
type ExpiredIdempotencyKey struct {
	Object  actor.ID
	Key     string
	Expires int64
}

// idempotencyRecordWithClient is the first byte of a record that includes a client ID.
const idempotencyRecordWithClient = 2

func appendIdempotencyRecord(dst []byte, k *IdempotencyRecord) []byte {
	if k.Client == (record.ClientID{}) {
		dst = binary.AppendVarint(append(dst, recordVersion), k.Expires)
	} else {
		dst = append(binary.AppendVarint(append(dst, idempotencyRecordWithClient), k.Expires), k.Client[:]...)
	}
	return field.AppendOptional(append(dst, k.Fingerprint[:]...), k.Response)
}

func decodeIdempotencyRecord(data []byte) (k IdempotencyRecord, err error) {
	r := field.NewReader(data)
	version := r.Byte()
	k.Expires = r.Varint()
	if version == idempotencyRecordWithClient {
		copy(k.Client[:], r.Fixed(len(k.Client)))
	} else if version != recordVersion {
		r.Fail()
	}
	copy(k.Fingerprint[:], r.Fixed(len(k.Fingerprint)))
	k.Response = r.Optional(record.MaxBlobBytes)
	return k, finishRecord(&r, "idempotency key", data)
}

func appendTotals(dst []byte, t record.IdempotencyTotals) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(append(dst, recordVersion), t.Keys), t.Bytes)
}

func decodeTotals(data []byte) (record.IdempotencyTotals, error) {
	r := newRecordReader(data)
	t := record.IdempotencyTotals{Keys: r.Uvarint(), Bytes: r.Uvarint()}
	return t, finishRecord(&r, "idempotency totals", data)
}

func appendExpiryKey(dst []byte, prefix uint32, expires int64, id actor.ID, key string) []byte {
	dst = appendKindKey(dst, prefix, kindExpiry)
	dst = binary.BigEndian.AppendUint64(dst, uint64(expires)^1<<63)
	return append(append(dst, id[:]...), key...)
}

func splitExpiryKey(key []byte) (k ExpiredIdempotencyKey, ok bool) {
	if len(key) <= dueKeyBytes {
		return k, false
	}
	k.Expires, k.Object, ok = splitDueKey(key[:dueKeyBytes])
	k.Key = string(key[dueKeyBytes:])
	return k, ok
}

// idempotencyEdits tracks the records changed in this Apply, because an unindexed Pebble batch
// cannot be read back.
type idempotencyEdits struct {
	records map[string]idempotencyEdit
	loaded  bool // totals is valid
	totals  record.IdempotencyTotals
	clients map[record.ClientID]record.IdempotencyTotals // only clients whose records changed
}

type idempotencyEdit struct {
	exists  bool
	expires int64
	client  record.ClientID
	bytes   uint64
}

func (e *objectEdit) changeIdempotency(a *applier, changes []record.IdempotencyChange) error {
	for i := range changes {
		if err := e.changeIdempotencyKey(a, &changes[i]); err != nil {
			return err
		}
	}
	return nil
}

func (e *objectEdit) changeIdempotencyKey(a *applier, c *record.IdempotencyChange) error {
	old, err := e.loadIdempotency(a, c.Key)
	if err != nil || c.Op == record.IdempotencyExpired && (!old.exists || old.expires != c.Expires) {
		return err
	}
	totals := &e.idempotency.totals
	if old.exists {
		totals.Keys, totals.Bytes = totals.Keys-1, totals.Bytes-old.bytes
		a.key = appendExpiryKey(a.key[:0], a.prefix, old.expires, e.id, c.Key)
		if err := errors.Join(a.out.Delete(a.key, nil), e.changeClient(a, old, false)); err != nil {
			return err
		}
	}
	if c.Op == record.IdempotencyExpired {
		e.idempotency.records[c.Key] = idempotencyEdit{}
		return a.out.Delete(append(a.objectKey(kindIdempotency, e.id), c.Key...), nil)
	}
	a.value = appendIdempotencyRecord(a.value[:0], &IdempotencyRecord{
		Expires: c.Expires, Client: c.Client, Fingerprint: c.Fingerprint, Response: c.Response,
	})
	bytes := uint64(len(c.Key) + len(a.value))
	totals.Keys, totals.Bytes = totals.Keys+1, totals.Bytes+bytes
	now := idempotencyEdit{exists: true, expires: c.Expires, client: c.Client, bytes: bytes}
	e.idempotency.records[c.Key] = now
	if err := a.out.Set(append(a.objectKey(kindIdempotency, e.id), c.Key...), a.value, nil); err != nil {
		return err
	}
	a.key = appendExpiryKey(a.key[:0], a.prefix, c.Expires, e.id, c.Key)
	return errors.Join(a.out.Set(a.key, nil, nil), e.changeClient(a, now, true))
}

// loadIdempotency returns the current state of a record. It loads the totals on first use.
func (e *objectEdit) loadIdempotency(a *applier, key string) (idempotencyEdit, error) {
	k := &e.idempotency
	if !k.loaded {
		data, ok, err := getCopy(a.store.db, a.objectKey(kindIdempotency, e.id))
		if err == nil && ok {
			k.totals, err = decodeTotals(data)
		}
		if err != nil {
			return idempotencyEdit{}, err
		}
		k.loaded, k.records = true, make(map[string]idempotencyEdit)
	}
	if edit, ok := k.records[key]; ok {
		return edit, nil
	}
	data, ok, err := getCopy(a.store.db, append(a.objectKey(kindIdempotency, e.id), key...))
	if !ok || err != nil {
		return idempotencyEdit{}, err
	}
	record, err := decodeIdempotencyRecord(data)
	return idempotencyEdit{exists: true, expires: record.Expires, client: record.Client, bytes: uint64(len(key) + len(data))}, err
}

func (e *objectEdit) flushIdempotency(a *applier) error {
	if err := e.flushClients(a); err != nil {
		return err
	}
	switch {
	case !e.idempotency.loaded:
		return nil
	case e.idempotency.totals.Keys == 0:
		return a.out.Delete(a.objectKey(kindIdempotency, e.id), nil)
	}
	a.value = appendTotals(a.value[:0], e.idempotency.totals)
	return a.out.Set(a.objectKey(kindIdempotency, e.id), a.value, nil)
}

// IdempotencyRecord returns the object's record for an idempotency key, if any.
func (s *Store) IdempotencyRecord(id actor.ID, key string) (IdempotencyRecord, bool, error) {
	data, ok, err := s.get(append(appendObjectKey(nil, s.prefixOf(id), kindIdempotency, id), key...))
	if !ok || err != nil {
		return IdempotencyRecord{}, false, err
	}
	record, err := decodeIdempotencyRecord(data)
	return record, err == nil, err
}

// IdempotencyTotals returns the count and size of an object's idempotency records.
func (s *Store) IdempotencyTotals(id actor.ID) (record.IdempotencyTotals, error) {
	data, ok, err := s.get(appendObjectKey(nil, s.prefixOf(id), kindIdempotency, id))
	if !ok || err != nil {
		return record.IdempotencyTotals{}, err
	}
	return decodeTotals(data)
}

// ExpiredKeys returns the shard's records that have expired at the given time, oldest first and at
// most limit of them. next is the expiry of the first remaining record, or 0.
func (s *Store) ExpiredKeys(shard uint32, until int64, limit int) (expired []ExpiredIdempotencyKey, next int64, err error) {
	err = s.scanShard(shard, []byte{kindExpiry}, nil, func(key, _ []byte) (bool, error) {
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

// IdempotencyRecords returns up to limit of an object's idempotency records, as the changes that would
// store them. They are sorted by key, and follow the key after.
func (s *Store) IdempotencyRecords(id actor.ID, after string, limit int) (page []record.IdempotencyChange, err error) {
	prefix := appendObjectKey(nil, s.prefixOf(id), kindIdempotency, id)
	span := pebble.IterOptions{LowerBound: slices.Concat(prefix, []byte(after), []byte{0}), UpperBound: prefixEnd(prefix)}
	err = s.scan(span, false, func(key, value []byte) (bool, error) {
		k, err := decodeIdempotencyRecord(value)
		c := record.IdempotencyChange{
			Op: record.IdempotencyStarted, Key: string(key[len(prefix):]), Expires: k.Expires, Client: k.Client, Fingerprint: k.Fingerprint,
		}
		if k.Response != nil {
			c.Op, c.Response = record.IdempotencyCompleted, slices.Clone(k.Response)
		}
		page = append(page, c)
		return len(page) < limit, err
	})
	return page, err
}

// clientKeyBytes is the length of the key under which a client's totals are stored.
const clientKeyBytes = objectKeyBytes + len(record.ClientID{})

func appendClientKey(dst []byte, prefix uint32, id actor.ID, client record.ClientID) []byte {
	return append(appendObjectKey(dst, prefix, kindClient, id), client[:]...)
}

// changeClient adds a record to its client's totals, or removes it.
func (e *objectEdit) changeClient(a *applier, k idempotencyEdit, exists bool) error {
	if k.client == (record.ClientID{}) {
		return nil
	}
	totals, ok := e.idempotency.clients[k.client]
	if !ok {
		data, found, err := getCopy(a.store.db, appendClientKey(nil, a.prefix, e.id, k.client))
		if err == nil && found {
			totals, err = decodeTotals(data)
		}
		if err != nil {
			return err
		}
	}
	if e.idempotency.clients == nil {
		e.idempotency.clients = make(map[record.ClientID]record.IdempotencyTotals)
	}
	if exists {
		totals.Keys, totals.Bytes = totals.Keys+1, totals.Bytes+k.bytes
	} else {
		totals.Keys, totals.Bytes = totals.Keys-1, totals.Bytes-k.bytes
	}
	e.idempotency.clients[k.client] = totals
	return nil
}

// flushClients writes the per-client totals. The keys are distinct, so map order does not matter.
func (e *objectEdit) flushClients(a *applier) error {
	for client, totals := range e.idempotency.clients {
		a.key = appendClientKey(a.key[:0], a.prefix, e.id, client)
		var err error
		if totals.Keys == 0 {
			err = a.out.Delete(a.key, nil)
		} else {
			a.value = appendTotals(a.value[:0], totals)
			err = a.out.Set(a.key, a.value, nil)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// ClientIdempotencyTotals is like IdempotencyTotals for one client.
func (s *Store) ClientIdempotencyTotals(id actor.ID, client record.ClientID) (record.IdempotencyTotals, error) {
	data, ok, err := s.get(appendClientKey(nil, s.prefixOf(id), id, client))
	if !ok || err != nil {
		return record.IdempotencyTotals{}, err
	}
	return decodeTotals(data)
}
