package store

import (
	"encoding/binary"

	"github.com/cockroachdb/pebble/v2"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// clientKeyBytes is the key length of a client's totals. That key prefixes the client's expiry
// index.
const clientKeyBytes = objectKeyBytes + len(record.ClientID{})

func appendClientKey(dst []byte, shard uint32, id actor.ID, client record.ClientID) []byte {
	return append(appendObjectKey(dst, shard, kindClient, id), client[:]...)
}

func appendClientExpiryKey(dst []byte, shard uint32, id actor.ID, client record.ClientID, expires int64, key string) []byte {
	dst = binary.BigEndian.AppendUint64(appendClientKey(dst, shard, id, client), uint64(expires)^1<<63)
	return append(dst, key...)
}

// changeClient adds a record to its client's totals and expiry index, or removes it.
func (e *objectEdit) changeClient(a *applier, key string, k idempotencyEdit, exists bool) error {
	if k.client == (record.ClientID{}) {
		return nil
	}
	totals, ok := e.idempotency.clients[k.client]
	if !ok {
		data, found, err := getCopy(a.store.db, appendClientKey(nil, a.shard, e.id, k.client))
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
	a.key = appendClientExpiryKey(a.key[:0], a.shard, e.id, k.client, k.expires, key)
	if exists {
		e.idempotency.clients[k.client] = record.IdempotencyTotals{Keys: totals.Keys + 1, Bytes: totals.Bytes + k.bytes}
		return a.out.Set(a.key, nil, nil)
	}
	e.idempotency.clients[k.client] = record.IdempotencyTotals{Keys: totals.Keys - 1, Bytes: totals.Bytes - k.bytes}
	return a.out.Delete(a.key, nil)
}

// flushClients writes the per-client totals. The keys are distinct, so map order does not matter.
func (e *objectEdit) flushClients(a *applier) error {
	for client, totals := range e.idempotency.clients {
		a.key = appendClientKey(a.key[:0], a.shard, e.id, client)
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
	data, ok, err := s.get(appendClientKey(nil, s.shardOf(id), id, client))
	if !ok || err != nil {
		return record.IdempotencyTotals{}, err
	}
	return decodeTotals(data)
}

// OldestKeys returns up to limit of a client's records that expire by until, oldest first.
func (s *Store) OldestKeys(id actor.ID, client record.ClientID, until int64, limit int) (oldest []ExpiredKey, err error) {
	prefix := appendClientKey(nil, s.shardOf(id), id, client)
	span := pebble.IterOptions{LowerBound: append(prefix[:clientKeyBytes:clientKeyBytes], 0), UpperBound: prefixEnd(prefix)}
	err = s.scan(span, false, func(key, _ []byte) (bool, error) {
		expires := int64(binary.BigEndian.Uint64(key[clientKeyBytes:]) ^ 1<<63)
		if expires > until || len(oldest) == limit {
			return false, nil
		}
		oldest = append(oldest, ExpiredKey{Object: id, Key: string(key[clientKeyBytes+8:]), Expires: expires})
		return true, nil
	})
	return oldest, err
}
