package store

import (
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/internal/field"
)

// An object is damaged when a committed patch cannot be applied to the current content of its page.
// Every healthy replica detects this at the same batch, so the damage mark is part of the
// replicated state. The whole batch is skipped. The object's later batches may depend on it, so
// they are skipped too until an operator repairs the object.
//
// A replica whose own copy of the page is corrupt must not mark the object, or it would diverge
// from the others. Pages are therefore verified before they are patched (see objectEdit.page), and
// a replica that cannot verify its copy stops.

// DamageMark is the record of a damaged object. Class is empty if the object stores nothing.
type DamageMark struct {
	Class string
	Name  string
}

func appendDamageMark(dst []byte, mark DamageMark) []byte {
	return field.AppendText(field.AppendText(append(dst, recordVersion), mark.Class), mark.Name)
}

func decodeDamageMark(data []byte) (DamageMark, error) {
	r := newRecordReader(data)
	mark := DamageMark{Class: r.Text(record.MaxTextBytes), Name: r.Text(record.MaxTextBytes)}
	return mark, finishRecord(&r, "damage", data)
}

// Damaged reports whether the object is marked as damaged.
func (s *Store) Damaged(id actor.ID) (bool, error) {
	_, ok, err := s.get(appendObjectKey(nil, s.prefixOf(id), kindDamage, id))
	return ok, err
}

// DamagedObjects visits the damaged objects of a shard in the order of their IDs.
func (s *Store) DamagedObjects(shard uint32, visit func(actor.ID, DamageMark)) error {
	return s.scanShard(shard, []byte{kindDamage}, nil, func(key, value []byte) (bool, error) {
		if len(key) != objectKeyBytes {
			return false, fmt.Errorf("%w: damage key %x", record.ErrCorrupt, key)
		}
		mark, err := decodeDamageMark(value)
		if err == nil {
			visit(actor.ID(key[kindKeyBytes:]), mark)
		}
		return true, err
	})
}

// DamagedCount returns the number of damaged objects that store data. It covers only shards that
// have applied an entry since Open. It does not read the disk.
func (s *Store) DamagedCount() (n int) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, a := range s.appliers {
		n += int(a.damagedCount.Load())
	}
	return n
}

// skippedBatches lets the proposer of a batch find out that the batch was committed but skipped.
// The proposer cannot rely on the damage mark, since a repair may already have removed it.
type skippedBatches struct {
	count atomic.Uint64

	mu   sync.Mutex          // guards last
	last map[actor.ID]uint64 // value of count when the object's batch was last skipped
}

func (l *skippedBatches) add(id actor.ID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.last[id] = l.count.Add(1)
}

// SkipCount returns the number of batches that Apply has skipped since Open.
func (s *Store) SkipCount() uint64 { return s.skips.count.Load() }

// SkippedSince reports whether Apply has skipped a batch of the object since an earlier call of
// SkipCount. count is the result of that call.
func (s *Store) SkippedSince(id actor.ID, count uint64) bool {
	if s.SkipCount() == count {
		return false
	}
	s.skips.mu.Lock()
	defer s.skips.mu.Unlock()
	return s.skips.last[id] > count
}

func (a *applier) loadDamaged() error {
	if a.damaged != nil {
		return nil
	}
	a.damaged = make(map[actor.ID]DamageMark)
	a.damagedCount.Store(0)
	return a.store.DamagedObjects(a.shard, a.cacheMark)
}

func (a *applier) cacheMark(id actor.ID, mark DamageMark) {
	if a.damaged[id] = mark; mark.Class != "" {
		a.damagedCount.Add(1)
	}
}

// markDamaged skips the current batch and marks its object. No part of the batch has been applied yet.
func (a *applier) markDamaged(e *objectEdit, cause error) error {
	a.store.skips.add(e.id)
	if _, marked := a.damaged[e.id]; marked {
		return nil
	}
	if err := e.load(a); err != nil {
		return err
	}
	mark := DamageMark{Class: e.record.Class, Name: e.record.Name}
	a.cacheMark(e.id, mark)
	a.store.log.Error("object damaged: a committed write could not be applied; see HoldfastDamagedObjects in docs/operations/runbook.md",
		"class", mark.Class, record.LogKeyName, mark.Name, "object", e.id.String(), "shard", a.shard, "error", cause)
	a.value = appendDamageMark(a.value[:0], mark)
	return a.out.Set(a.objectKey(kindDamage, e.id), a.value, nil)
}

func (a *applier) clearDamage(id actor.ID) error {
	mark, marked := a.damaged[id]
	if !marked {
		return nil
	}
	if delete(a.damaged, id); mark.Class != "" {
		a.damagedCount.Add(-1)
	}
	return a.out.Delete(a.objectKey(kindDamage, id), nil)
}
