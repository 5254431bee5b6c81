package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/cockroachdb/pebble/v2"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// An object stream is a snapshot stream with the storage of one object: its alarm, its active pages
// renumbered to bank 0, its keys, its named alarms, and a record with its class, name and class
// version. It has no sockets, idempotency records or durable calls.

// ErrNoObject means that an object has no stored data.
var ErrNoObject = errors.New("actor: the object has no stored data")

// ExportObject is [ObjectSnapshot.Export] for the object's current state.
func (s *Store) ExportObject(id actor.ID, out io.Writer) error {
	p, err := s.SnapshotObject(id)
	if err != nil {
		return err
	}
	return errors.Join(p.Export(out), p.Close())
}

// Export writes an object stream. If the object has no record, it returns ErrNoObject and writes
// nothing.
func (p *ObjectSnapshot) Export(out io.Writer) error {
	if !p.hasRecord {
		return ErrNoObject
	}
	stored := &p.record
	w, err := newStreamWriter(out, 0)
	for _, kind := range []byte{kindAlarm, kindPage} {
		if err == nil {
			err = exportKind(p.at, p.key(kind), stored.Bank, w)
		}
	}
	if err == nil {
		err = p.exportKeys(w)
	}
	if err == nil {
		err = exportKind(p.at, append(p.key(kindJob), byte(record.JobAlarm)), stored.Bank, w)
	}
	if err != nil {
		return p.store.wrapError("export an object", err)
	}
	exported := objectRecord{ObjectRecord: ObjectRecord{Class: stored.Class, Name: stored.Name, Version: stored.Version}}
	if err := w.record(p.key(kindObject)[prefixBytes:], appendObject(nil, &exported)); err != nil {
		return err
	}
	return w.end(1) // the format requires a log index
}

func (p *ObjectSnapshot) exportKeys(w *streamWriter) error {
	var writeErr error
	full := p.key(kindKey)
	err := p.allKeys("", "", func(key string, value []byte) bool {
		if strings.HasPrefix(key, record.ChannelHeads) {
			if value, writeErr = withoutEpoch(value); writeErr != nil {
				return false
			}
		}
		full = append(full[:objectKeyBytes], key...)
		writeErr = w.record(full[prefixBytes:], value)
		return writeErr == nil
	})
	return errors.Join(err, writeErr)
}

// exportKind writes the records that start with prefix, except for pages outside the active bank.
func exportKind(from pebble.Reader, prefix []byte, active record.PageBank, w *streamWriter) error {
	it, err := from.NewIter(&pebble.IterOptions{LowerBound: prefix, UpperBound: prefixEnd(prefix)})
	if err != nil {
		return err
	}
	var key, value []byte
	for ok := it.First(); ok && err == nil; ok = it.Next() {
		key = append(key[:0], it.Key()...)
		if key[prefixBytes] == kindPage && len(key) == pageKeyBytes {
			number := binary.BigEndian.Uint32(key[objectKeyBytes:])
			if record.BankOf(number) != active {
				continue
			}
			binary.BigEndian.PutUint32(key[objectKeyBytes:], number&record.MaxPageNumber)
		}
		if value, err = it.ValueAndErr(); err == nil {
			err = w.record(key[prefixBytes:], value)
		}
	}
	return errors.Join(err, it.Error(), it.Close())
}

// ExportedObject is the part of an object stream that is not a page or a key.
type ExportedObject struct {
	ID     actor.ID
	Record ObjectRecord
	Alarm  *record.Alarm // nil if there is none
}

// ReadObject reads an object stream. It visits the pages, the keys and the named alarms, each in ascending
// order. The slices are valid only during the call. After an error, the caller must discard what it has seen.
func ReadObject(content io.Reader, page func(number uint32, data []byte) error, key func(key string, value []byte) error,
	alarm func(record.Job) error,
) (o ExportedObject, err error) {
	first := true
	summary, err := readSnapshot(content, func(id actor.ID, stored, value []byte) error {
		if !first && id != o.ID {
			return fmt.Errorf("%w: more than one object", errStream)
		}
		o.ID, first = id, false
		switch rest := stored[objectKeyBytes:]; stored[prefixBytes] {
		case kindAlarm:
			single, err := decodeAlarm(value)
			o.Alarm = &single
			return err
		case kindJob:
			if job, err := decodeJob(record.JobKey(rest), value); err == nil && job.Key.Kind() == record.JobAlarm {
				if _, err = record.DecodeCall(job.Value); err == nil {
					return alarm(job)
				}
			}
		case kindPage:
			if number := binary.BigEndian.Uint32(rest); record.BankOf(number) == 0 && len(value) > 0 && len(value) <= record.MaxPageBytes {
				return page(number, value)
			}
		case kindKey:
			if len(rest) <= record.MaxTextBytes && len(value) <= record.MaxBlobBytes {
				return key(string(rest), value)
			}
		case kindObject:
			object, err := decodeObject(value)
			o.Record = object.ObjectRecord
			return err
		}
		return fmt.Errorf("%w: unexpected record of kind %q in an object", errStream, stored[prefixBytes])
	})
	if err == nil && summary.Objects != 1 {
		err = fmt.Errorf("%w: no object record", errStream)
	}
	return o, err
}
