package store

import (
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

// stage stores writes without applying them; see record.AdminStageWrites.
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

// unstage deletes an object's staged writes. If apply is set, it applies them first.
func (a *applier) unstage(id actor.ID, apply bool) error {
	first := appendObjectKey(nil, a.shard, kindStaged, id)
	it, err := a.out.NewIter(&pebble.IterOptions{LowerBound: first, UpperBound: prefixEnd(first)})
	if err != nil {
		return err
	}
	found := it.First()
	for ok := found && apply; ok && err == nil; ok = it.Next() {
		a.key = append(a.objectKey(kindKey, id), it.Key()[objectKeyBytes:]...)
		var staged []byte
		switch staged, err = it.ValueAndErr(); {
		case err != nil:
		case len(staged) == 1 && staged[0] == stagedDelete:
			err = a.out.Delete(a.key, nil)
		case len(staged) > 0 && staged[0] == stagedPut:
			err = a.out.Set(a.key, staged[1:], nil)
		default:
			err = fmt.Errorf("%w: staged write of object %s", record.ErrCorrupt, id)
		}
	}
	if err := errors.Join(err, it.Error(), it.Close()); err != nil || !found {
		return err
	}
	return a.out.DeleteRange(first, prefixEnd(first), nil)
}
