package host

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
)

// CountObjects scans the shards that this node owns. It returns the number of stored objects by
// Class.IDName, and the number of shards.
func (t *Classes) CountObjects(ctx context.Context) (objects map[string]int, shards int, err error) {
	objects = make(map[string]int)
	owned := t.owned()
	for _, shard := range owned {
		err := t.store.Objects(shard, actor.ID{}, func(_ actor.ID, record store.ObjectRecord) bool {
			objects[record.Class]++
			return ctx.Err() == nil
		})
		if err == nil && ctx.Err() != nil {
			err = fmt.Errorf("actor: count objects: %w", context.Cause(ctx))
		}
		if err != nil {
			return nil, 0, err
		}
	}
	return objects, len(owned), nil
}

// ErrClassServed rejects DeleteObjects for a class that is still registered.
var ErrClassServed = errors.New("actor: the class is in use")

// deletePage is the number of objects that are deleted concurrently.
const deletePage = 256

// DeleteObjects deletes the objects of an unregistered class from the shards that this node owns,
// one batch per object. It stops early on an error or when ctx ends, and can be called again to
// continue. Idempotency records remain until they expire.
func (t *Classes) DeleteObjects(ctx context.Context, idName string) (deleted int, err error) {
	if _, ok := t.current.Load().byIDName[idName]; ok {
		return 0, ErrClassServed
	}
	// Activations outlive their class, and may create a record after the scan has passed it.
	var active []actor.ID
	for _, act := range t.host.activations.all() {
		if act.target.Class == idName {
			active = append(active, act.target.ID)
		}
	}
	for page := range slices.Chunk(active, deletePage) {
		n, err := t.deletePage(ctx, idName, page)
		if deleted += n; err != nil || ctx.Err() != nil {
			return deleted, err
		}
	}
	for _, shard := range t.owned() {
		from, more := actor.ID{}, true
		for more && ctx.Err() == nil {
			var page []actor.ID
			page, from, more, err = t.objectsOf(shard, idName, from)
			if err != nil {
				return deleted, err
			}
			n, err := t.deletePage(ctx, idName, page)
			deleted += n
			if err != nil {
				return deleted, err
			}
		}
	}
	return deleted, nil
}

// objectsOf returns one page of a class's objects, and the start of the next page.
func (t *Classes) objectsOf(shard uint32, idName string, from actor.ID) (page []actor.ID, next actor.ID, more bool, err error) {
	err = t.store.Objects(shard, from, func(id actor.ID, record store.ObjectRecord) bool {
		if more = len(page) == deletePage; more {
			next = id
			return false
		}
		if record.Class == idName {
			page = append(page, id)
		}
		return true
	})
	return page, next, more, err
}

// deletePage deletes objects concurrently. The end of ctx is not an error.
func (t *Classes) deletePage(ctx context.Context, idName string, page []actor.ID) (deleted int, err error) {
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, id := range page {
		wg.Go(func() {
			existed, failure := t.deleteObject(ctx, idName, id)
			mu.Lock()
			defer mu.Unlock()
			if failure == nil && existed {
				deleted++
			} else if failure != nil && err == nil && ctx.Err() == nil {
				err = fmt.Errorf("actor: delete object %s: %w", id, failure)
			}
		})
	}
	wg.Wait()
	return deleted, err
}

// deleteObject ends the object's activation and deletes everything that the object stores.
func (t *Classes) deleteObject(ctx context.Context, idName string, id actor.ID) (existed bool, err error) {
	lock, err := t.host.lockObject(ctx, id, false)
	if err != nil {
		return false, err
	}
	defer lock.release()
	if _, restored := t.current.Load().byIDName[idName]; restored { // by a deployment since the command began
		return false, ErrClassServed
	}
	if _, existed, err = t.store.Object(id); !existed {
		return false, err
	}
	sockets, err := t.store.Sockets(id)
	if err != nil {
		return true, err
	}
	b := &record.Batch{Wipe: true, Auto: &record.AutoReplyChange{}, Quarantine: &record.QuarantineState{}, DeleteIfEmpty: true}
	if t.committer.hasAdmin() {
		b.Admin = record.AdminRepair
	}
	for i := range sockets {
		b.Sockets = append(b.Sockets, record.SocketChange{Op: record.SocketClosed, Socket: sockets[i].Socket})
	}
	return true, lock.commit(ctx, b)
}
