package objectadmin

import (
	"cmp"
	"context"
	"errors"
	"iter"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/internal/registry"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
)

// ErrHasPages rejects an import because the object already has a database and replace is not set.
var ErrHasPages = errors.New("actor: the object has a database")

// ImportPages atomically replaces the object's pages, and repairs the object if it is damaged. It writes the
// new pages to the inactive page bank, and then switches banks in one final batch. If ImportPages fails, the
// object keeps its old pages. If the outcome is unknown, it has either all old or all new pages.
//
// The object is stopped during the import and restarts afterwards. The batches hold consecutive pages,
// and each must be well below MaxBatchBytes. The iterator must not wait for the network.
// Unless replace is set, ImportPages returns ErrHasPages for an object that already has a database.
func (a *Admin) ImportPages(ctx context.Context, target record.Target, replace bool, batches iter.Seq2[[][]byte, error]) error {
	var startErr error
	class, err := a.admitImport(target, replace) // before the lock, so that a rejection does not stop the object
	if errors.Is(err, errNotMigrated) {
		startErr = a.host.Activate(ctx, target) // the migration can succeed although the constructor fails
	} else if err != nil {
		return err
	}
	lock, err := a.host.Lock(ctx, target.ID, true)
	if err != nil {
		return err
	}
	defer lock.Release()
	stored, err := a.checkImport(target.ID, class, replace)
	if err != nil {
		return errors.Join(err, startErr)
	}
	return lock.Replace(ctx, false, func() (*record.Batch, error) {
		number := uint32(0)
		for pages, err := range batches {
			if err != nil {
				return nil, err
			}
			b := &record.Batch{Class: target.Class, Name: target.Name, Version: &class.Version, Admin: record.AdminStage}
			for _, page := range pages {
				number++
				b.Pages = append(b.Pages, record.ChangePage(stored.Bank.Other().Page(number), nil, page))
			}
			if err := lock.Commit(ctx, b); err != nil {
				return nil, err
			}
		}
		return &record.Batch{Class: target.Class}, nil
	})
}

var errNotMigrated = errors.New("actor: the object must be migrated to the current version of its class before an import")

// CheckImportPages returns the error with which ImportPages would now reject any pages.
func (a *Admin) CheckImportPages(target record.Target, replace bool) error {
	if _, err := a.admitImport(target, replace); !errors.Is(err, errNotMigrated) {
		return err
	}
	return nil
}

// admitImport returns the object's class, also together with errNotMigrated.
func (a *Admin) admitImport(target record.Target, replace bool) (*registry.Class, error) {
	class, err := a.host.Admit(target)
	if err == nil {
		_, err = a.checkImport(target.ID, class, replace)
	}
	return class, err
}

// checkImport returns the object's record, or the reason why its pages must not be replaced.
func (a *Admin) checkImport(object actor.ID, class *registry.Class, replace bool) (stored store.ObjectRecord, err error) {
	from := a.store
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
		return stored, &host.StorageVersionError{Stored: stored.Version, Known: class.Version}
	}
	return stored, errNotMigrated
}
