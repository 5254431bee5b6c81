package store

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// Restore durably replaces a shard's state with a snapshot stream. It must be called from the
// goroutine that applies the shard.
//
// Restore is not atomic. A crash or error leaves the old state, the new one or an empty shard. Before
// calling Restore, the caller must durably record that a restore is in progress.
func (s *Store) Restore(shard uint32, content io.Reader) error {
	if err := s.acquire(); err != nil {
		return err
	}
	defer s.refs.Done()
	a, err := s.applier(shard)
	if err == nil {
		r := restorer{store: s, shard: shard, out: tableWriter{store: s, shard: shard}}
		a.reset()
		if err = errors.Join(r.run(content), r.out.close()); err == nil {
			a.index = r.index
			if r.hasAlarm && s.alarmSet != nil {
				s.alarmSet(shard, r.alarm)
			}
			return nil
		}
	}
	return s.wrapError(fmt.Sprintf("restore shard %d", shard), err)
}

// Clear durably deletes all data of a shard. Its disk space is freed in the background.
func (s *Store) Clear(shard uint32) error {
	if err := s.acquire(); err != nil {
		return err
	}
	defer s.refs.Done()
	a, err := s.applier(shard)
	if err == nil {
		a.reset()
		err = s.deleteShard(shard)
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

	out      tableWriter
	key      []byte
	position []byte
	index    uint64
	alarm    int64 // earliest due time
	hasAlarm bool
}

func (r *restorer) run(content io.Reader) error {
	in, err := newStreamReader(content)
	if err != nil {
		return err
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
	r.index = index
	// A range deletion keeps the tables out of the lowest level, so a new replica does without it.
	occupied := false
	err = r.store.scan(shardSpan(r.shard), false, func(_, _ []byte) (bool, error) {
		occupied = true
		return false, nil
	})
	if err == nil && occupied {
		err = r.store.deleteShard(r.shard)
	}
	if err != nil {
		return err
	}
	if err := r.out.ingest(); err != nil {
		return err
	}
	return r.store.rebuildNames(r.shard, index)
}

func (r *restorer) record(key, value []byte) error {
	r.key = append(appendKindKey(r.key[:0], r.shard, 0)[:shardKeyBytes], key...)
	if key[0] == kindPosition && len(key) == 1 {
		r.position = append([]byte{}, value...)
		return r.out.set(r.key, value)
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
	return r.out.set(r.key, value)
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
