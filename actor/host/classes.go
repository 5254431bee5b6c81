package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
)

// ClassRegistry is the class registry of a node.
type ClassRegistry struct {
	// Immutable.
	cfg     *Config // holds the static classes
	store   *store.Store
	owned   func() []uint32 // returns the owned shards
	changed func()          // called after Set; must not block
	host    *Host

	mu      sync.Mutex // held by Set
	current atomic.Pointer[classSet]
}

// classSet is an immutable snapshot of the registry.
type classSet struct {
	byName   map[string]*registeredClass
	byAlias  map[string]*registeredClass
	byIDName map[string]*registeredClass // targets and records use the ID name
}

func newClasses(cfg *Config, owned func() []uint32) (*ClassRegistry, error) {
	t := &ClassRegistry{cfg: cfg, store: cfg.Store, owned: owned, changed: func() {}}
	t.current.Store(&classSet{})
	return t, t.Set(nil)
}

// Set atomically replaces the dynamic classes, which are those not in [Config]. If any is invalid,
// it reports all errors and changes nothing. Clients cannot address a name that contains a slash,
// such as "shop/Cart"; objects and the embedding program can.
//
// Active objects keep their code until they are evicted or [Host.Reload] ends them. Objects of a
// removed class become unreachable but keep their data. Nodes need not call Set simultaneously: a
// request for a class that the owner lacks is rejected and retried.
func (t *ClassRegistry) Set(classes map[string]actor.Class) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	last := t.current.Load()
	next := &classSet{byName: map[string]*registeredClass{}, byAlias: map[string]*registeredClass{}, byIDName: map[string]*registeredClass{}}
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(t.cfg.Classes)) {
		c := last.byName[name]
		if c == nil {
			c = &registeredClass{Class: t.cfg.Classes[name], name: name}
			if strings.Contains(name, "/") {
				errs = append(errs, fmt.Errorf("actor: class %q: the name must not contain a slash", name))
			}
		}
		errs = append(errs, next.add(t.cfg, c))
	}
	for _, name := range slices.Sorted(maps.Keys(classes)) {
		if _, fixed := t.cfg.Classes[name]; fixed {
			errs = append(errs, fmt.Errorf("actor: class %q is compiled into the node; choose another name", name))
			continue
		}
		errs = append(errs, next.add(t.cfg, &registeredClass{Class: classes[name], name: name}))
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	t.current.Store(next)
	t.changed()
	return nil
}

// add registers a class. If the class is new, add also validates it and applies the defaults.
func (s *classSet) add(cfg *Config, c *registeredClass) error {
	var errs []error
	if c.lru.next == nil { // not initialized yet
		errs = append(errs, c.Validate(c.name))
		c.setDefaults(cfg)
		c.ids = record.NewIDSource(cfg.Secret, c.IDName)
		if c.Internal {
			c.ids = c.ids.WithoutClients()
		}
		c.lru.init()
	}
	if other := s.byIDName[c.IDName]; other != nil {
		errs = append(
			errs,
			fmt.Errorf("actor: classes %q and %q would have the same objects: the IDs of both derive from the name %q; "+
				"set IDName of the newer one", other.name, c.name, c.IDName),
		)
	}
	s.byName[c.name] = c
	if c.Alias != "" && s.byAlias[c.Alias] == nil {
		s.byAlias[c.Alias] = c
	}
	s.byIDName[c.IDName] = c
	return errors.Join(errs...)
}

// IDs returns the ID source of the class with that name or alias.
func (t *ClassRegistry) IDs(class string) (record.IDSource, bool) {
	now := t.current.Load()
	c := cmp.Or(now.byName[class], now.byAlias[class])
	if c == nil {
		return record.IDSource{}, false
	}
	return c.ids, true
}

// IDsFrom returns the ID source for an ID name, even if no such class is registered.
func (t *ClassRegistry) IDsFrom(idName string) record.IDSource {
	if c, ok := t.current.Load().byIDName[idName]; ok {
		return c.ids
	}
	return record.NewIDSource(t.cfg.Secret, idName)
}

// List returns the registered classes, sorted by name.
func (t *ClassRegistry) List() []record.ClassInfo {
	byName := t.current.Load().byName
	all := make([]record.ClassInfo, 0, len(byName))
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		c := byName[name]
		all = append(all, record.ClassInfo{Name: name, IDName: c.IDName, Version: c.Version, Internal: c.Internal})
	}
	return all
}

// Aliases returns the aliases by which clients can reach a class, in no particular order.
func (t *ClassRegistry) Aliases() []string {
	now := t.current.Load()
	var aliases []string
	for alias, c := range now.byAlias {
		if now.byName[alias] == nil && !c.Internal {
			aliases = append(aliases, alias)
		}
	}
	return aliases
}

// nameOf returns the name of a class, or idName if it is not registered.
func (t *ClassRegistry) nameOf(idName string) string {
	if c, ok := t.current.Load().byIDName[idName]; ok {
		return c.name
	}
	return idName
}

// runnable returns the target's class, or ErrClassMissing if this node cannot run it.
func (t *ClassRegistry) runnable(target record.Target) (*registeredClass, error) {
	class, ok := t.current.Load().byIDName[target.Class]
	if !ok {
		return nil, actor.ErrClassMissing
	}
	return class, nil
}

// target looks up the class of a stored object. It returns a StorageVersionError if the object holds data
// from a newer version of the class.
func (t *ClassRegistry) target(object actor.ID) (record.Target, error) {
	stored, ok, err := t.store.Object(object)
	if err != nil {
		return record.Target{}, err
	}
	if !ok {
		return record.Target{}, fmt.Errorf("%w: object %s has no record", actor.ErrUnknownClass, object)
	}
	if damaged, err := t.store.Damaged(object); err != nil || damaged {
		return record.Target{}, cmp.Or(err, actor.ErrDamaged)
	}
	if class := t.current.Load().byIDName[stored.Class]; class != nil && stored.Version > class.Version {
		empty, err := t.store.Empty(object)
		if err == nil && !empty {
			err = &StorageVersionError{Stored: stored.Version, Known: class.Version}
		}
		if err != nil {
			return record.Target{}, err
		}
	}
	return record.Target{Class: stored.Class, ID: object, Name: stored.Name}, nil
}

type registeredClass struct {
	actor.Class

	name string
	ids  record.IDSource
	lru  lruEntry // sentinel of the class's LRU list; guarded by activationTable.mu

	validTypes sync.Map // the types of objects that have passed ValidateType, as keys
}

// validateObject checks the optional methods of what the constructor has returned.
func (c *registeredClass) validateObject(object any) error {
	t := reflect.TypeOf(object)
	if _, valid := c.validTypes.Load(t); valid || t == nil {
		return nil
	}
	err := c.ValidateType(t)
	if err == nil {
		c.validTypes.Store(t, true)
	}
	return err
}

func (c *registeredClass) setDefaults(cfg *Config) {
	c.IDName = cmp.Or(c.IDName, c.name)
	c.HandlerTimeout = cmp.Or(c.HandlerTimeout, actor.DefaultHandlerTimeout)
	c.AlarmTimeout = cmp.Or(c.AlarmTimeout, actor.DefaultAlarmTimeout)
	c.IdleTimeout = cmp.Or(c.IdleTimeout, cfg.IdleTimeout)
	c.StorageBytes = cmp.Or(c.StorageBytes, cfg.StorageBytes)
	c.Mailbox = cmp.Or(c.Mailbox, actor.DefaultMailbox)
	c.Sockets = cmp.Or(c.Sockets, actor.MaxSockets)
	c.MemoryBytes = cmp.Or(c.MemoryBytes, actor.DefaultObjectBytes)
}

// CountObjects counts the objects with data in the shards that this node owns. It returns the counts
// keyed by Class.IDName, and the number of shards scanned.
func (t *ClassRegistry) CountObjects(ctx context.Context) (objects map[string]int, shards int, err error) {
	objects = make(map[string]int)
	owned := t.owned()
	for _, shard := range owned {
		if err := t.store.CountObjects(ctx, shard, objects); err != nil {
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
func (t *ClassRegistry) DeleteObjects(ctx context.Context, idName string) (deleted int, err error) {
	if _, ok := t.current.Load().byIDName[idName]; ok {
		return 0, ErrClassServed
	}
	// Delete active objects first. They could otherwise store a record after the scan has passed their ID.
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

func (t *ClassRegistry) objectsOf(shard uint32, idName string, from actor.ID) (page []actor.ID, next actor.ID, more bool, err error) {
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

// deletePage deletes objects concurrently. If ctx ends, it stops early without returning an error.
func (t *ClassRegistry) deletePage(ctx context.Context, idName string, page []actor.ID) (deleted int, err error) {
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

func (t *ClassRegistry) deleteObject(ctx context.Context, idName string, id actor.ID) (existed bool, err error) {
	lock, err := t.host.lockObject(ctx, id, false)
	if err != nil {
		return false, err
	}
	defer lock.release()
	if _, restored := t.current.Load().byIDName[idName]; restored { // a deployment has restored the class meanwhile
		return false, ErrClassServed
	}
	empty, err := t.store.Empty(id) // CountObjects does not count an empty object either
	if err == nil {
		_, err = lock.deleteObject(ctx)
	}
	return !empty, err
}
