package objectadmin

import (
	"context"
	"errors"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
)

// Admin runs operations on the objects of one host.
type Admin struct {
	host  *host.Host
	store *store.Store
}

// New returns the Admin of a host and its state store.
func New(h *host.Host, s *store.Store) *Admin { return &Admin{host: h, store: s} }

// View is what an operator can see of an object.
type View struct {
	*store.ObjectSnapshot
	host.Activity

	Class         string // the current name of the class
	Name          string // empty if the object is unnamed or its name is unknown
	PrivateTables []string
	Stored        bool // it has a key, a page, an alarm or a stored socket
}

// Inspect returns an object's committed state, including every acknowledged write. It runs no code
// of the class and stores nothing. The caller must close the view.
func (a *Admin) Inspect(ctx context.Context, target record.Target) (*View, error) {
	class, err := a.host.Classes().Find(target.Class)
	if err != nil {
		return nil, err
	}
	view := &View{Class: class.Name, Name: target.Name, PrivateTables: class.PrivateTables}
	err = a.host.ReadCommitted(ctx, []actor.ID{target.ID}, func() (err error) {
		if view.ObjectSnapshot, err = a.store.SnapshotObject(target.ID); err != nil {
			return err
		}
		empty, err := view.Empty()
		view.Stored = !empty
		return err
	})
	if err != nil {
		if view.ObjectSnapshot != nil {
			err = errors.Join(err, view.Close())
		}
		return nil, err
	}
	if view.Name == "" {
		view.Name = view.Record().Name
	}
	view.Activity = a.host.Activity(target.ID)
	return view, nil
}

// Evict ends an object's activation as a reload does, and reports whether it had one. Running
// handlers get 10 s to finish, and BeforeDeactivate runs. Stored sockets stay open.
func (a *Admin) Evict(ctx context.Context, object actor.ID) (wasActive bool, err error) {
	lock, err := a.host.Lock(ctx, object, true)
	if err != nil {
		return false, err
	}
	lock.Release()
	return lock.WasActive(), nil
}

// Protected reports whether the target's class sets [actor.Class.Protected].
func (a *Admin) Protected(target record.Target) bool {
	class, err := a.host.Classes().Find(target.Class)
	return err == nil && class.Protected
}
