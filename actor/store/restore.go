package store

import (
	"fmt"
	"io"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

const restoreBatchBytes = 1 << 20

// Restore durably replaces a shard's state with a snapshot stream. It must be called from the
// goroutine that applies the shard.
//
// Restore is not atomic. A crash or error can leave partial data without a position, and the shard
// must then be restored again or cleared. Before calling Restore, the caller must durably record
// that a restore is in progress.
func (s *Store) Restore(shard uint32, content io.Reader) error {
	if err := s.acquire(); err != nil {
		return err
	}
	defer s.refs.Done()
	a, err := s.applier(shard)
	if err == nil {
		r := restorer{store: s, shard: shard}
		a.reset()
		if err = r.run(content); err == nil {
			a.index = r.index
			if r.hasAlarm && s.alarmSet != nil {
				s.alarmSet(shard, r.alarm)
			}
			return nil
		}
	}
	return s.wrapError(fmt.Sprintf("restore shard %d", shard), err)
}

// Clear durably deletes all data of a shard.
func (s *Store) Clear(shard uint32) error {
	if err := s.acquire(); err != nil {
		return err
	}
	defer s.refs.Done()
	a, err := s.applier(shard)
	if err == nil {
		a.reset()
		err = s.deleteShard(shard, pebble.Sync)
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
	store *Store
	shard uint32

	out      *pebble.Batch
	key      []byte
	position []byte // written last, so that a partial restore has no position
	index    uint64
	alarm    int64 // earliest due time
	hasAlarm bool
}

func (r *restorer) run(content io.Reader) error {
	in, err := newStreamReader(content)
	if err != nil {
		return err
	}
	db := r.store.db
	if err := r.store.deleteShard(r.shard, pebble.NoSync); err != nil {
		return err
	}
	r.out = db.NewBatch()
	defer func() { r.out.Close() }() //nolint:errcheck // only releases memory
	for {
		index, done, err := in.next(r.record)
		if err != nil {
			return err
		}
		if done {
			return r.finish(index)
		}
		if r.out.Len() < restoreBatchBytes {
			continue
		}
		if err := r.out.Commit(pebble.NoSync); err != nil {
			return err
		}
		if err := r.out.Close(); err != nil {
			return err
		}
		r.out = db.NewBatch()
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
	r.index = index
	if err := r.out.Set(appendKindKey(nil, r.shard, kindPosition), r.position, nil); err != nil {
		return err
	}
	if err := r.out.Commit(pebble.Sync); err != nil {
		return err
	}
	return r.store.rebuildNames(r.shard, index)
}

func (r *restorer) record(key, value []byte) error {
	r.key = append(appendKindKey(r.key[:0], r.shard, 0)[:shardKeyBytes], key...)
	if key[0] == kindPosition && len(key) == 1 {
		r.position = append([]byte{}, value...)
		return nil
	}
	id, err := objectOfKey(r.key)
	if err != nil {
		return err
	}
	if shard := r.store.shardOf(id); shard != r.shard {
		return fmt.Errorf("%w: object %s is in shard %d", errStream, id, shard)
	}
	if due, _, ok := splitDueKey(r.key); ok && key[0] == kindDue && !r.hasAlarm {
		r.alarm, r.hasAlarm = due, true // keys arrive sorted, so the first alarm is the earliest
	}
	return r.out.Set(r.key, value, nil)
}

// objectOfKey validates a key's kind and length and returns its object ID.
func objectOfKey(key []byte) (actor.ID, error) {
	kind := key[shardKeyBytes]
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
