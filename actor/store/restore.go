package store

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/placement"
)

// Restore durably replaces a shard's state with a snapshot stream, whose depth the shard takes. It must be
// called from the goroutine that applies the shard. If the stream covers more objects than the shard does,
// Restore changes nothing and fails with placement.ErrCoverage.
//
// Restore is not atomic. A crash or error leaves the old state, the new one or a shard without a position.
// Before calling Restore, the caller must durably record that a restore is in progress.
func (s *Store) Restore(shard uint32, content io.Reader) error {
	if err := s.acquire(); err != nil {
		return err
	}
	defer s.refs.Done()
	a, err := s.applier(shard)
	if err == nil {
		r := restorer{applier: a, out: tableWriter{store: s, shard: shard}}
		if err = errors.Join(r.run(content), r.out.close()); err == nil {
			if r.hasAlarm && s.alarmSet != nil {
				s.alarmSet(shard, r.alarm)
			}
			return nil
		}
	}
	return s.wrapError(fmt.Sprintf("restore shard %d", shard), err)
}

// Clear durably deletes a shard. Its disk space is freed in the background. After a crash, the shard may
// still exist, without a position.
func (s *Store) Clear(shard uint32) error {
	if err := s.acquire(); err != nil {
		return err
	}
	defer s.refs.Done()
	a, err := s.applier(shard)
	if c, ok := s.stored(shard); ok && err == nil {
		a.reset()
		if err = s.erase(c); err == nil {
			err = s.release(shard)
		}
	}
	if err != nil {
		return s.wrapError(fmt.Sprintf("clear shard %d", shard), err)
	}
	return nil
}

func (a *applier) reset() {
	a.index, a.damaged = 0, nil
	a.damagedCount.Store(0)
	a.edits, a.list = make(map[actor.ID]*objectEdit), nil
}

type restorer struct {
	applier *applier
	target  storedShard

	out      tableWriter
	key      []byte
	position []byte
	alarm    int64 // earliest due time
	hasAlarm bool
}

func (r *restorer) run(content io.Reader) error {
	in, err := newStreamReader(content)
	if err != nil {
		return err
	}
	s, shard := r.applier.store, r.applier.shard
	r.target = s.at(shard, in.depth)
	if depth, ok := s.Depth(shard); ok && in.depth < depth {
		return fmt.Errorf("the snapshot is from before a split: %w", placement.ErrCoverage)
	}
	for {
		index, done, err := in.next(r.record)
		if err != nil {
			return err
		}
		if done {
			return r.finish(index)
		}
	}
}

func (r *restorer) finish(index uint64) error {
	if r.position == nil {
		return fmt.Errorf("%w: missing position", errStream)
	}
	at, _, err := decodePosition(r.position)
	if err != nil {
		return err
	}
	if at != index {
		return fmt.Errorf("%w: position %d does not match final index %d", errStream, at, index)
	}
	a, s := r.applier, r.applier.store
	a.reset()
	old, ok := s.stored(a.shard)
	if ok {
		err = s.erase(old)
	}
	// The ingestion does not wait for the write-ahead log, so the deletions are synced first.
	if err == nil {
		err = s.claim(r.target, pebble.Sync)
	}
	if err == nil {
		err = r.out.ingest()
	}
	if err != nil {
		return err
	}
	a.index = index
	return s.buildNames(a.shard, index)
}

func (r *restorer) record(key, value []byte) error {
	if key[0] == kindPosition && len(key) == 1 {
		r.position = append([]byte{}, value...)
		return r.out.set(r.applier.store.appendPositionKey(nil, r.applier.shard), value)
	}
	r.key = append(appendKindKey(r.key[:0], r.target.prefix, 0)[:prefixBytes], key...)
	id, err := objectOfKey(r.key)
	if err != nil {
		return err
	}
	if !r.target.Has(id) {
		return fmt.Errorf("%w: object %s is not in shard %d", errStream, id, r.target.Shard)
	}
	if due, _, ok := splitDueKey(r.key); ok && key[0] == kindDue && !r.hasAlarm {
		r.alarm, r.hasAlarm = due, true // keys arrive sorted, so the first alarm is the earliest
	}
	return r.out.set(r.key, value)
}

// objectOfKey validates a key's kind and length and returns its object ID.
func objectOfKey(key []byte) (actor.ID, error) {
	kind := key[prefixBytes]
	wrong := true
	switch kind {
	case kindObject, kindAlarm, kindJobTotals, kindQuarantine, kindDamage:
		wrong = len(key) != objectKeyBytes
	case kindKey, kindIdempotency, kindStaged:
		wrong = len(key) < objectKeyBytes
	case kindOutbox:
		wrong = len(key) != outboxKeyBytes && len(key) != objectKeyBytes
	case kindClient:
		wrong = len(key) != clientKeyBytes
	case kindPage, kindChecksum:
		wrong = len(key) != pageKeyBytes
	case kindSocket:
		wrong = len(key) != socketKeyBytes
	case kindJob:
		wrong = len(key) < objectKeyBytes || !record.JobKey(key[objectKeyBytes:]).Valid()
	case kindJobDue:
		if job, ok := splitJobDueKey(key); ok {
			return job.Object, nil
		}
	case kindExpiry:
		if k, ok := splitExpiryKey(key); ok {
			return k.Object, nil
		}
	case kindDue:
		if _, id, ok := splitDueKey(key); ok {
			return id, nil
		}
	}
	if wrong {
		return actor.ID{}, fmt.Errorf("%w: key %x", errStream, slices.Clone(key))
	}
	return actor.ID(key[kindKeyBytes:objectKeyBytes]), nil
}
