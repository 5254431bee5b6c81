package store

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// A staged write is stored as one of these bytes. The value follows stagedPut.
const (
	stagedDelete byte = 0
	stagedPut    byte = 1
)

// stage stores writes without applying them; see record.AdminStage.
func (a *applier) stage(e *objectEdit, writes []record.Write) error {
	for _, w := range writes {
		if a.value = append(a.value[:0], stagedDelete); !w.Delete {
			a.value = append(append(a.value[:0], stagedPut), w.Value...)
		}
		a.key = append(a.objectKey(kindStaged, e.id), w.Key...)
		if err := a.out.Set(a.key, a.value, nil); err != nil {
			return err
		}
	}
	return nil
}

// stepBytes is the size of the staged writes after which one step of a swap ends; see
// record.AdminSwap. All replicas must agree on it, so it is part of the disk format.
const stepBytes = 2 << 20

// stagedWrite decodes the staged write at an iterator. The slices are valid until the iterator moves.
func stagedWrite(it *pebble.Iterator) (key, value []byte, put bool, err error) {
	staged, err := it.ValueAndErr()
	switch {
	case err != nil:
		return nil, nil, false, err
	case len(staged) == 1 && staged[0] == stagedDelete, len(staged) > 0 && staged[0] == stagedPut:
		return it.Key()[objectKeyBytes:], staged[1:], staged[0] == stagedPut, nil
	}
	return nil, nil, false, fmt.Errorf("%w: staged write %x", record.ErrCorrupt, it.Key()[:objectKeyBytes])
}

// applyStaged applies and removes an object's staged writes in key order, until their size reaches
// stepBytes. It reports whether any remain.
//
// It never stops between a delete and a put. Only stored keys have staged deletes, so an object whose
// import has keys is not empty between two steps.
func (a *applier) applyStaged(id actor.ID) (more bool, err error) {
	prefix := appendObjectKey(nil, a.prefix, kindStaged, id)
	it, err := a.out.NewIter(&pebble.IterOptions{LowerBound: prefix, UpperBound: prefixEnd(prefix)})
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, it.Error(), it.Close()) }()
	if !it.First() {
		return false, nil
	}
	first := bytes.Clone(it.Key()) // so that the range tombstones of the steps do not overlap
	for ok, size, deleted := true, 0, false; ok; ok = it.Next() {
		key, value, put, err := stagedWrite(it)
		if err != nil {
			return false, err
		}
		if size >= stepBytes && (!deleted || !put) {
			return true, a.out.DeleteRange(first, it.Key(), nil)
		}
		a.key = append(a.objectKey(kindKey, id), key...)
		if put {
			err = a.out.Set(a.key, value, nil)
		} else {
			err = a.out.Delete(a.key, nil)
		}
		if err != nil {
			return false, err
		}
		size, deleted = size+len(a.key)+len(value), !put
	}
	return false, a.out.DeleteRange(first, prefixEnd(prefix), nil)
}

// discardStaged deletes an object's staged writes.
func (a *applier) discardStaged(id actor.ID) error {
	prefix := appendObjectKey(nil, a.prefix, kindStaged, id)
	it, err := a.out.NewIter(&pebble.IterOptions{LowerBound: prefix, UpperBound: prefixEnd(prefix)})
	if err != nil {
		return err
	}
	found := it.First()
	if err := errors.Join(it.Error(), it.Close()); err != nil || !found {
		return err
	}
	return a.out.DeleteRange(prefix, prefixEnd(prefix), nil)
}

// swappingKeys visits the keys of an object whose swap is unfinished, as they will be afterwards. It
// merges the stored keys with the staged writes, and stops when visit returns false. span returns the
// bounds for either kind of record.
func (p *ObjectSnapshot) swappingKeys(span func(kind byte) pebble.IterOptions, visit func(key, value []byte) bool) (err error) {
	staged, err := p.at.NewIter(new(span(kindStaged)))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, staged.Error(), staged.Close()) }()
	wanted := true
	// visitStaged visits the staged puts up to and including the stored key, and reports whether that
	// key has a staged write. A nil key stands for the end.
	visitStaged := func(stored []byte) (replaced bool, _ error) {
		for ; wanted && staged.Valid(); staged.Next() {
			key, value, put, err := stagedWrite(staged)
			if err != nil || stored != nil && bytes.Compare(key, stored[objectKeyBytes:]) > 0 {
				return replaced, err
			}
			replaced = stored != nil && bytes.Equal(key, stored[objectKeyBytes:])
			wanted = !put || visit(key, value)
		}
		return replaced, staged.Error()
	}
	staged.First()
	err = p.store.scanFrom(p.at, span(kindKey), false, func(stored, value []byte) (bool, error) {
		replaced, err := visitStaged(stored)
		if err == nil && wanted && !replaced {
			wanted = visit(stored[objectKeyBytes:], value)
		}
		return wanted, err
	})
	if err == nil {
		_, err = visitStaged(nil)
	}
	return err
}
