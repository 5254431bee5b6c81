package host

import (
	"cmp"
	"context"
	"errors"
	"iter"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/compute"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
)

// ErrHasPages rejects an import because the object already has a database and replace is not set.
var ErrHasPages = errors.New("actor: the object has a database")

// SQLAdmin gives operators the [SQLPageStore] of the objects that a node owns. It works even if the
// constructor fails, so operators can repair a database that keeps its object from starting.
type SQLAdmin struct {
	host *Host
}

// Databases returns administrative access to the objects' SQL databases.
func (h *Host) Databases() SQLAdmin { return SQLAdmin{h} }

// Pool is [SQLPageStore.Pool].
func (d SQLAdmin) Pool() *compute.Pool { return d.host.conns.pool }

// Import atomically replaces the object's pages, and repairs the object if it is damaged. It writes the
// new pages to the inactive page bank, and then switches banks in one final batch. If Import fails, the
// object keeps its old pages. If the outcome is unknown, it has either all old or all new pages.
//
// The object is stopped during the import and restarts afterwards. Each batch must list its pages
// in ascending order and be well below MaxBatchBytes. The iterator must not wait for the network.
// Unless replace is set, Import returns ErrHasPages for an object that already has a database.
func (d SQLAdmin) Import(ctx context.Context, target record.Target, replace bool, batches iter.Seq2[[]SQLPage, error]) (err error) {
	h := d.host
	var startErr error
	class, err := d.admitImport(target, replace) // before the lock, so that a rejection does not stop the object
	if errors.Is(err, errNotMigrated) {
		startErr = d.start(ctx, target) // the migration can succeed although the constructor fails
	} else if err != nil {
		return err
	}
	lock, err := h.lockObject(ctx, target.ID, true)
	if err != nil {
		return err
	}
	defer lock.release()
	stored, err := d.checkImport(target.ID, class, replace)
	if err != nil {
		return errors.Join(err, startErr)
	}
	if stored.Staged {
		if err := lock.commit(ctx, &record.Batch{Admin: record.AdminDiscard}); err != nil {
			return err
		}
	}
	defer func() {
		if err != nil { // if the discard fails too, the next activation or import repeats it
			lock.propose(&record.Batch{Admin: record.AdminDiscard, DeleteIfEmpty: true})
		}
	}()
	for pages, err := range batches {
		if err != nil {
			return err
		}
		b := &record.Batch{Class: target.Class, Name: target.Name, Version: &class.Version, Admin: record.AdminStage}
		for _, page := range pages {
			b.Pages = append(b.Pages, record.ChangePage(stored.Bank.Other().Page(page.Number), nil, page.Data))
		}
		if err := lock.commit(ctx, b); err != nil {
			return err
		}
	}
	defer h.alarms.retry() // the alarm of a damaged object can run again
	return lock.commit(ctx, &record.Batch{Class: target.Class, Admin: record.AdminSwap})
}

var errNotMigrated = errors.New("actor: the object must be migrated to the current version of its class before an import")

// CheckImport returns the error with which Import would now reject any pages.
func (d SQLAdmin) CheckImport(target record.Target, replace bool) error {
	if _, err := d.admitImport(target, replace); !errors.Is(err, errNotMigrated) {
		return err
	}
	return nil
}

// admitImport returns the object's class, also together with errNotMigrated.
func (d SQLAdmin) admitImport(target record.Target, replace bool) (*registeredClass, error) {
	_, class, err := d.host.admit(target)
	if err == nil {
		_, err = d.checkImport(target.ID, class, replace)
	}
	return class, err
}

// checkImport returns the object's record, or the reason why its pages must not be replaced.
func (d SQLAdmin) checkImport(object actor.ID, class *registeredClass, replace bool) (stored store.ObjectRecord, err error) {
	from := d.host.store
	if stored, _, err = from.Object(object); err != nil {
		return stored, err
	}
	if !replace {
		if first, err := from.Page(object, stored.Bank.Page(1)); first != nil || err != nil {
			return stored, cmp.Or(err, ErrHasPages)
		}
	}
	switch empty, err := from.Empty(object); {
	case err != nil || empty || stored.Version == class.Version:
		return stored, err
	case stored.Version > class.Version:
		return stored, &StorageVersionError{Stored: stored.Version, Known: class.Version}
	}
	return stored, errNotMigrated
}

// start activates the object and waits until its constructor has run.
func (d SQLAdmin) start(ctx context.Context, target record.Target) error {
	outcome := make(chan error, 2) // the activation can fail while the body runs
	ev := newEvent(events.Import, func(err error) { outcome <- err })
	ev.name = target.Name
	ev.body = func(context.Context, *event) { outcome <- nil }
	if _, err := d.host.deliver(target, ev); err != nil {
		return err
	}
	select {
	case err := <-outcome:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
