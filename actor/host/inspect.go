package host

import (
	"context"
	"errors"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
)

// ReadCommitted calls read, which may read the state store for the shards of the given objects. If
// it returns nil, this node has owned those shards throughout, so read has seen every write that
// was acknowledged before the call. It neither activates nor blocks an object.
func (h *Host) ReadCommitted(ctx context.Context, objects []actor.ID, read func() error) (err error) {
	ownerships := make([]uint64, len(objects))
	for i, object := range objects {
		if ownerships[i], err = h.committer.Ownership(object); err != nil {
			return err
		}
	}
	if err := read(); err != nil {
		return err
	}
	proofs := make(chan error, len(objects))
	for i, object := range objects {
		h.committer.Prove(object, ownerships[i], func(err error) { proofs <- err })
	}
	for range objects {
		select {
		case err := <-proofs:
			if err != nil {
				return err
			}
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// ObjectView is what an operator can see of an object.
type ObjectView struct {
	*store.ObjectSnapshot

	Class         string // the current name of the class
	Name          string // empty if the object is unnamed or its name is unknown
	PrivateTables []string
	Stored        bool // it has a key, a page, an alarm or a stored socket
	Active        bool // it is in memory
	Stuck         bool // its activation has ended, but a handler is still running
	// TransientSockets counts the open sockets that cannot hibernate, and are therefore not stored.
	TransientSockets int
}

// Inspect returns an object's committed state, including every acknowledged write. It runs no code
// of the class and stores nothing. The caller must close the view.
func (h *Host) Inspect(ctx context.Context, target record.Target) (*ObjectView, error) {
	class, err := h.classes.runnable(target)
	if err != nil {
		return nil, err
	}
	view := &ObjectView{Class: class.name, Name: target.Name, PrivateTables: class.PrivateTables}
	err = h.ReadCommitted(ctx, []actor.ID{target.ID}, func() (err error) {
		if view.ObjectSnapshot, err = h.store.SnapshotObject(target.ID); err != nil {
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
	if act := h.activations.get(target.ID); act != nil {
		_, view.Stuck = act.hasEnded()
		act.mu.Lock()
		defer act.mu.Unlock()
		view.Active = !act.lifecycle.ended()
		for _, socket := range act.sockets.list {
			if socket.transient && view.Active {
				view.TransientSockets++
			}
		}
	}
	return view, nil
}

// Evict ends an object's activation as a reload does, and reports whether it had one. Running
// handlers get 10 s to finish, and BeforeDeactivate runs. Stored sockets stay open.
func (h *Host) Evict(ctx context.Context, object actor.ID) (wasActive bool, err error) {
	lock, err := h.lockObject(ctx, object, true)
	if err != nil {
		return false, err
	}
	lock.release()
	return lock.wasActive, nil
}

// Protected reports whether the target's class sets [actor.Class.Protected].
func (h *Host) Protected(target record.Target) bool {
	class, err := h.classes.runnable(target)
	return err == nil && class.Protected
}
