package host

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
)

// Classes are those that a node has, and what is stored of any class in the shards that it owns.
type Classes struct {
	// Fixed after newClasses.
	cfg       *Config // its classes are always there
	store     *store.Store
	committer *committer
	owned     func() []uint32 // the shards
	changed   func()          // called when there are other classes; must not block
	host      *Host

	mu  sync.Mutex // held by Set
	now atomic.Pointer[classSet]
}

// classSet is the classes of a node at a time. It is never changed.
type classSet struct {
	byName   map[string]*hostClass
	byAlias  map[string]*hostClass
	byIDName map[string]*hostClass // which is what targets and records have
}

// newClasses checks the classes of a host and fills in all defaults. The error has all mistakes.
func newClasses(cfg *Config, committer *committer, owned func() []uint32) (*Classes, error) {
	t := &Classes{cfg: cfg, store: cfg.Store, committer: committer, owned: owned, changed: func() {}}
	t.now.Store(&classSet{})
	return t, t.Set(nil)
}

// Set replaces the classes that the node has besides those of [Config], all at once. Clients reach a class
// by its name unless that has a slash, as in "shop/Cart"; objects and programs reach it all the same. The error names all
// mistakes, and then nothing has changed. Objects that are in memory go on with the code that
// they have, until they leave it or [Host.Renew] ends them; nobody reaches those whose class is
// gone. What their class has stored stays.
//
// The nodes of a cluster need not change their classes at the same moment. A call of a class that
// the owner of its object does not have yet is tried again for a while, since it certainly did not run.
func (t *Classes) Set(classes map[string]actor.Class) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	last := t.now.Load()
	next := &classSet{byName: map[string]*hostClass{}, byAlias: map[string]*hostClass{}, byIDName: map[string]*hostClass{}}
	var mistakes []error
	for _, name := range slices.Sorted(maps.Keys(t.cfg.Classes)) {
		c := last.byName[name]
		if c == nil {
			c = &hostClass{Class: t.cfg.Classes[name], name: name}
			if strings.Contains(name, "/") {
				mistakes = append(mistakes, fmt.Errorf("actor: class %q: want a name that stands in a path as one part", name))
			}
		}
		mistakes = append(mistakes, next.add(t.cfg, c))
	}
	for _, name := range slices.Sorted(maps.Keys(classes)) {
		if _, fixed := t.cfg.Classes[name]; fixed {
			mistakes = append(mistakes, fmt.Errorf("actor: class %q is one that the node always has; give the other one another name", name))
			continue
		}
		mistakes = append(mistakes, next.add(t.cfg, &hostClass{Class: classes[name], name: name}))
	}
	if err := errors.Join(mistakes...); err != nil {
		return err
	}
	t.now.Store(next)
	t.changed()
	return nil
}

// add checks a class, fills in its defaults if it is new, and takes it in.
func (s *classSet) add(cfg *Config, c *hostClass) error {
	var mistakes []error
	if c.lru.next == nil { // it is new
		mistakes = append(mistakes, c.Validate(c.name))
		c.fill(cfg)
		c.ids = record.NewIDSource(cfg.Secret, c.IDName)
		if c.Internal {
			c.ids = c.ids.WithoutClients()
		}
		c.lru.init()
	}
	if other := s.byIDName[c.IDName]; other != nil {
		mistakes = append(
			mistakes,
			fmt.Errorf("actor: classes %q and %q would have the same objects: the IDs of both derive from the name %q; "+
				"set IDName of the newer one", other.name, c.name, c.IDName),
		)
	}
	s.byName[c.name] = c
	if c.Alias != "" && s.byAlias[c.Alias] == nil {
		s.byAlias[c.Alias] = c
	}
	s.byIDName[c.IDName] = c
	return errors.Join(mistakes...)
}

// IDs returns what makes and checks the IDs of the class with that name.
func (t *Classes) IDs(class string) (record.IDSource, bool) {
	now := t.now.Load()
	c := cmp.Or(now.byName[class], now.byAlias[class])
	if c == nil {
		return record.IDSource{}, false
	}
	return c.ids, true
}

// IDsFrom returns what makes and checks the IDs that derive from a name, whether or
// not this node has the class.
func (t *Classes) IDsFrom(idName string) record.IDSource {
	if c, ok := t.now.Load().byIDName[idName]; ok {
		return c.ids
	}
	return record.NewIDSource(t.cfg.Secret, idName)
}

// List returns the classes that this node has, by name.
func (t *Classes) List() []record.ClassInfo {
	byName := t.now.Load().byName
	all := make([]record.ClassInfo, 0, len(byName))
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		c := byName[name]
		all = append(all, record.ClassInfo{Name: name, IDName: c.IDName, Version: c.Version, Internal: c.Internal})
	}
	return all
}

// nameOf returns the name by which a class is reached, or idName if there is none.
func (t *Classes) nameOf(idName string) string {
	if c, ok := t.now.Load().byIDName[idName]; ok {
		return c.name
	}
	return idName
}

// runnable returns the class of an object that this node owns. The error says that the
// object cannot run here as long as nodes differ.
func (t *Classes) runnable(target record.Target) (*hostClass, error) {
	class, ok := t.now.Load().byIDName[target.Class]
	if !ok {
		return nil, actor.ErrClassMissing
	}
	if class.Version > 0 && !t.committer.marksVersions() {
		return nil, fmt.Errorf("%w: it has a version, which only nodes heed that run this version of Holdfast", actor.ErrClassMissing)
	}
	return class, nil
}

// target finds the class of an object that has a record. The error is a VersionError if a
// newer version of the class has written the object, and something of that is left.
func (t *Classes) target(object actor.ID) (record.Target, error) {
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
	if class := t.now.Load().byIDName[stored.Class]; class != nil && stored.Version > class.Version {
		empty, err := t.store.Empty(object)
		if err == nil && !empty {
			err = &VersionError{Stored: stored.Version, Known: class.Version}
		}
		if err != nil {
			return record.Target{}, err
		}
	}
	return record.Target{Class: stored.Class, ID: object, Name: stored.Name}, nil
}

// hostClass is a class as a host runs it: every field has its value.
type hostClass struct {
	actor.Class

	name string // by which it is reached
	ids  record.IDSource
	lru  lruEntry // root of the order of use of its activations; guarded by activations.mu
}

// fill replaces zero values by what they mean.
func (c *hostClass) fill(cfg *Config) {
	c.IDName = cmp.Or(c.IDName, c.name)
	c.HandlerTimeout = cmp.Or(c.HandlerTimeout, actor.DefaultHandlerTimeout)
	c.AlarmTimeout = cmp.Or(c.AlarmTimeout, actor.DefaultAlarmTimeout)
	c.IdleTimeout = cmp.Or(c.IdleTimeout, cfg.IdleTimeout)
	c.Mailbox = cmp.Or(c.Mailbox, actor.DefaultMailbox)
	c.Sockets = cmp.Or(c.Sockets, actor.MaxSockets)
	c.MemoryBytes = cmp.Or(c.MemoryBytes, actor.DefaultObjectBytes)
}
