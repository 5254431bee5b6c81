package store

import (
	"bytes"
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// objectEdit accumulates the changes to one object during an Apply. Keys, outbox parts and rarely
// changed records bypass it and go directly to the Pebble batch.
type objectEdit struct {
	id        actor.ID
	revisited bool // an earlier batch in this Apply may have written keys that are not yet readable

	loaded bool // load has filled in the fields of this group
	record objectRecord
	stored bool // a record existed before this Apply
	exists bool // a record exists now
	dirty  bool

	indexed indexEntry // of the stored record

	alarm       alarmEdit
	pages       pagesEdit
	sockets     map[actor.SocketID]*socketEdit
	idempotency idempotencyEdits
	jobs        jobsEdit
}

func (e *objectEdit) load(a *applier) error {
	if e.loaded {
		return nil
	}
	e.loaded = true
	data, closer, err := a.store.db.Get(a.objectKey(kindObject, e.id))
	if errors.Is(err, pebble.ErrNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	e.stored, e.exists = true, true
	e.record, err = decodeObject(data)
	e.indexed = indexEntry{e.record.Class, e.record.Name}
	return errors.Join(err, closer.Close())
}

// merge applies the batch's metadata to the object record. Most batches have no metadata. For
// those, merge does not read the record, which halves the cost of a small write.
func (e *objectEdit) merge(a *applier, b *record.Batch) error {
	hasMetadata := b.Class != "" || b.Name != "" || b.Version != nil || b.Frame != 0 || b.Auto != nil || len(b.Sockets) > 0
	if !hasMetadata && !b.DeleteIfEmpty {
		return nil
	}
	if err := e.load(a); err != nil {
		return err
	}
	r := &e.record
	if hasMetadata && !e.exists {
		e.exists, e.dirty = true, true
	}
	if r.Class == "" && b.Class != "" {
		r.Class, e.dirty = b.Class, true
	}
	if r.Name == "" && b.Name != "" {
		r.Name, e.dirty = b.Name, true
	}
	if b.Version != nil && *b.Version != r.Version {
		r.Version, e.dirty = *b.Version, true
	}
	if b.Frame > r.Frame {
		r.Frame, e.dirty = b.Frame, true
	}
	if b.Auto != nil {
		r.Auto, e.dirty = b.Auto.Reply, true
	}
	return nil
}

func (e *objectEdit) applyAdmin(a *applier, op record.AdminOp) (err error) {
	if op == record.AdminNone {
		return nil
	}
	if op == record.AdminRepair {
		return a.clearDamage(e.id)
	}
	if err := e.load(a); err != nil {
		return err
	}
	r := &e.record
	switch {
	case r.Swapping && op == record.AdminNextStep:
		e.dirty = true
		r.Swapping, err = a.applyStaged(e.id)
		return err
	case r.Swapping, op == record.AdminNextStep:
		return nil // such as the discard that follows a swap whose outcome the owner did not learn
	}
	e.exists, e.dirty = true, true
	if r.Staged = op == record.AdminStage; r.Staged {
		return nil
	}
	if err := e.unstageAlarms(a, op != record.AdminDiscard); err != nil {
		return err
	}
	if op == record.AdminDiscard {
		err = a.discardStaged(e.id)
	} else {
		r.Bank = r.Bank.Other()
		if r.Swapping, err = a.applyStaged(e.id); err == nil {
			err = a.clearDamage(e.id)
		}
	}
	if err != nil {
		return err
	}
	return e.deleteBank(a, r.Bank.Other())
}

// wipe deletes all keys, pages and alarms.
func (e *objectEdit) wipe(a *applier) error {
	if err := e.alarm.load(a, e.id); err != nil {
		return err
	}
	e.alarm.drop()
	e.pages = pagesEdit{wiped: [2]bool{true, true}}
	return errors.Join(e.wipeKind(a, kindKey), e.wipeKind(a, kindPage), e.wipeKind(a, kindChecksum), e.wipeAlarms(a))
}

// wipeKind deletes the object's keys of one kind. It prefers point deletes, because range
// tombstones slow down later reads.
func (e *objectEdit) wipeKind(a *applier, kind byte) error {
	first := appendObjectKey(nil, a.prefix, kind, e.id)
	end := prefixEnd(first)
	if e.revisited {
		return a.out.DeleteRange(first, end, nil)
	}
	it, err := a.store.db.NewIter(&pebble.IterOptions{LowerBound: first, UpperBound: end})
	if err != nil {
		return err
	}
	n := 0
	ok := it.First()
	for ; ok && n < maxPointDeletes && err == nil; ok = it.Next() {
		err = a.out.Delete(it.Key(), nil)
		n++
	}
	if ok && err == nil {
		err = a.out.DeleteRange(first, end, nil)
	}
	return errors.Join(err, it.Error(), it.Close())
}

func (e *objectEdit) deleteIfEmpty(a *applier) error {
	if err := errors.Join(e.alarm.load(a, e.id), e.loadJobTotals(a)); err != nil {
		return err
	}
	if e.alarm.exists || e.jobs.totals.Alarms.Count > 0 || e.record.open > 0 || e.record.Auto != nil {
		return nil
	}
	if err := e.flushPages(a); err != nil {
		return err
	}
	for _, kind := range []byte{kindKey, kindPage, kindStaged} {
		first := appendObjectKey(nil, a.prefix, kind, e.id)
		it, err := a.out.NewIter(&pebble.IterOptions{LowerBound: first, UpperBound: prefixEnd(first)})
		if err != nil {
			return err
		}
		exists := it.First()
		if err := errors.Join(it.Error(), it.Close()); err != nil || exists {
			return err
		}
	}
	e.record = objectRecord{}
	e.exists = false
	e.dirty = e.stored
	return e.clearOutbox(a)
}

func (e *objectEdit) clearOutbox(a *applier) error {
	first := appendObjectKey(nil, a.prefix, kindOutbox, e.id)
	it, err := a.out.NewIter(&pebble.IterOptions{LowerBound: first, UpperBound: prefixEnd(first)})
	if err != nil {
		return err
	}
	for ok := it.First(); ok && err == nil; ok = it.Next() {
		err = a.out.Delete(bytes.Clone(it.Key()), nil)
	}
	return errors.Join(err, it.Error(), it.Close())
}

func (e *objectEdit) flush(a *applier) error {
	if err := e.flushPages(a); err != nil {
		return err
	}
	e.pages = pagesEdit{}
	if err := e.flushSockets(a); err != nil {
		return err
	}
	if err := e.flushIdempotency(a); err != nil {
		return err
	}
	if err := e.alarm.flush(a, e.id); err != nil {
		return err
	}
	if err := e.flushJobs(a); err != nil {
		return err
	}
	if err := e.flushName(a); err != nil {
		return err
	}
	switch {
	case e.exists && e.dirty:
		a.value = appendObject(a.value[:0], &e.record)
		return a.out.Set(a.objectKey(kindObject, e.id), a.value, nil)
	case e.stored && !e.exists:
		return a.out.Delete(a.objectKey(kindObject, e.id), nil)
	default:
		return nil
	}
}
