package objectadmin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/internal/registry"
	"github.com/holdfast-dev/holdfast/actor/store"
)

// Classes is a node's class registry together with the operations on all objects of a class.
type Classes struct {
	*registry.Registry

	host  *host.Host
	store *store.Store
}

// Classes returns the host's classes.
func (a *Admin) Classes() Classes { return Classes{a.host.Classes(), a.host, a.store} }

// CountObjects counts the objects with data in the shards that this node owns. It returns the counts
// keyed by Class.IDName, and the number of shards scanned.
func (c Classes) CountObjects(ctx context.Context) (objects map[string]int, shards int, err error) {
	objects = make(map[string]int)
	owned := c.host.Shards().Owned()
	for _, shard := range owned {
		if err := c.store.CountObjects(ctx, shard, objects); err != nil {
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
func (c Classes) DeleteObjects(ctx context.Context, idName string) (deleted int, err error) {
	if _, err := c.Find(idName); err == nil {
		return 0, ErrClassServed
	}
	// Delete active objects first. They could otherwise store a record after the scan has passed their ID.
	for page := range slices.Chunk(c.host.ActiveObjects(idName), deletePage) {
		n, err := c.deletePage(ctx, idName, page)
		if deleted += n; err != nil || ctx.Err() != nil {
			return deleted, err
		}
	}
	for _, shard := range c.host.Shards().Owned() {
		from, more := actor.ID{}, true
		for more && ctx.Err() == nil {
			var page []actor.ID
			page, from, more, err = c.objectsOf(shard, idName, from)
			if err != nil {
				return deleted, err
			}
			n, err := c.deletePage(ctx, idName, page)
			deleted += n
			if err != nil {
				return deleted, err
			}
		}
	}
	return deleted, nil
}

func (c Classes) objectsOf(shard uint32, idName string, from actor.ID) (page []actor.ID, next actor.ID, more bool, err error) {
	err = c.store.Objects(shard, from, func(id actor.ID, record store.ObjectRecord) bool {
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

// deletePage deletes objects concurrently. If ctx ends, it stops early without returning an error.
func (c Classes) deletePage(ctx context.Context, idName string, page []actor.ID) (deleted int, err error) {
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, id := range page {
		wg.Go(func() {
			existed, failure := c.deleteObject(ctx, idName, id)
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

func (c Classes) deleteObject(ctx context.Context, idName string, id actor.ID) (existed bool, err error) {
	lock, err := c.host.Lock(ctx, id, false)
	if err != nil {
		return false, err
	}
	defer lock.Release()
	if _, err := c.Find(idName); err == nil { // a deployment has restored the class meanwhile
		return false, ErrClassServed
	}
	empty, err := c.store.Empty(id) // CountObjects does not count an empty object either
	if err == nil {
		_, err = lock.Delete(ctx)
	}
	return !empty, err
}
