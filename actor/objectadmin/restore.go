package objectadmin

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"

	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/internal/registry"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
)

const (
	// stagedBatchBytes is the size at which a restore commits what it has staged.
	stagedBatchBytes = 2 << 20
	// stagedWriteOverhead approximates the bytes that a write takes besides its key and value.
	stagedWriteOverhead = 48
)

// Errors from Restore. The object is unchanged.
var (
	ErrHasData     = errors.New("actor: the object has data")
	ErrOtherObject = errors.New("actor: the data belongs to another object")
)

// Restore atomically replaces an object's keys, SQL database, alarms and class version with the
// content of an object stream (see [store.Store.ExportObject]), and repairs the object if it is
// damaged. Its sockets are closed and their sessions end, because their clients have seen the replaced
// data. Its idempotency records and durable calls are kept. If Restore fails, the object is unchanged. If the
// outcome is unknown, the object has either all old or all new data. The stream must be of the same
// object, or of the object with the same class and name in another cluster.
//
// The object is stopped meanwhile and restarts afterwards, so content must not be read from the
// network. Unless replace is set, an object that has a key, a page or an alarm gets ErrHasData.
func (a *Admin) Restore(ctx context.Context, target record.Target, replace bool, content io.Reader) error {
	r, err := a.newRestore(target, replace) // before the lock, so that a rejection does not stop the object
	if err != nil {
		return err
	}
	if r.lock, err = a.host.Lock(ctx, target.ID, true); err != nil {
		return err
	}
	defer r.lock.Release()
	if err := r.check(replace); err != nil {
		return err
	}
	return r.lock.Replace(ctx, true, func() (*record.Batch, error) { return r.prepareSwap(ctx, content) })
}

// prepareSwap stages the content, and returns the batch that activates it.
func (r *objectRestore) prepareSwap(ctx context.Context, content io.Reader) (*record.Batch, error) {
	object, err := r.stage(ctx, content)
	switch {
	case err != nil:
		return nil, err
	case !belongsTo(object, r.target):
		return nil, fmt.Errorf("%w, which has the name %q and the ID %s", ErrOtherObject, object.Record.Name, object.ID)
	case object.Record.Version > r.class.Version:
		return nil, &host.StorageVersionError{Stored: object.Record.Version, Known: r.class.Version}
	}
	swap := &record.Batch{
		Class: r.target.Class, Name: object.Record.Name, Version: &object.Record.Version,
		Alarm: record.AlarmChange{Op: record.AlarmDelete},
	}
	if object.Alarm != nil {
		swap.Alarm = record.AlarmChange{Op: record.AlarmSet, Record: *object.Alarm}
	}
	return swap, nil
}

// CheckRestore returns the error with which Restore would now reject any content.
func (a *Admin) CheckRestore(target record.Target, replace bool) error {
	_, err := a.newRestore(target, replace)
	return err
}

func (a *Admin) newRestore(target record.Target, replace bool) (*objectRestore, error) {
	class, err := a.host.Admit(target)
	if err != nil {
		return nil, err
	}
	r := &objectRestore{store: a.store, target: target, class: class}
	return r, r.check(replace)
}

func belongsTo(object store.ExportedObject, target record.Target) bool {
	if target.Name == "" || object.Record.Name == "" {
		return object.ID == target.ID
	}
	return object.Record.Name == target.Name && object.Record.Class == target.Class
}

// objectRestore stages the difference between an object's storage and an object stream.
type objectRestore struct {
	store  *store.Store
	target record.Target
	class  *registry.Class
	lock   *host.WriteLock
	stored store.ObjectRecord

	batch      record.Batch // not yet committed
	batchBytes int
}

// check loads the object's record and rejects an unintended overwrite.
func (r *objectRestore) check(replace bool) (err error) {
	if r.stored, _, err = r.store.Object(r.target.ID); err != nil || replace {
		return err
	}
	_, hasData, alarmErr := r.store.Alarm(r.target.ID)
	page, pageErr := r.store.Page(r.target.ID, r.stored.Bank.Page(1))
	keyErr := r.store.List(r.target.ID, store.Range{}, func(string, []byte) bool { hasData = true; return false })
	jobs, jobsErr := r.store.JobTotals(r.target.ID)
	if err := errors.Join(alarmErr, pageErr, keyErr, jobsErr); err != nil || !hasData && page == nil && jobs.Alarms.Count == 0 {
		return err
	}
	return ErrHasData
}

// stage writes the stream's pages to the inactive bank. It merges the stream's keys with the stored
// ones, which are in the same order, and stages a write for each difference.
func (r *objectRestore) stage(ctx context.Context, content io.Reader) (store.ExportedObject, error) {
	var listErr error
	next, stop := iter.Pull2(func(yield func(string, []byte) bool) { listErr = r.store.List(r.target.ID, store.Range{}, yield) })
	defer stop()
	oldKey, oldValue, more := next()
	// deleteWhile stages the deletion of the next stored keys for which obsolete is true.
	deleteWhile := func(obsolete func(key string) bool) error {
		for ; more && obsolete(oldKey); oldKey, oldValue, more = next() {
			if err := r.write(ctx, record.Write{Key: oldKey, Delete: true}); err != nil {
				return err
			}
		}
		return listErr
	}
	object, err := store.ReadObject(content, func(number uint32, page []byte) error {
		r.batch.Pages = append(r.batch.Pages, record.ChangePage(r.stored.Bank.Other().Page(number), nil, page))
		return r.grow(ctx, record.PageBytes(page))
	}, func(key string, value []byte) error {
		if err := deleteWhile(func(old string) bool { return old < key }); err != nil {
			return err
		}
		if more && oldKey == key {
			unchanged := bytes.Equal(oldValue, value)
			if oldKey, oldValue, more = next(); unchanged {
				return nil
			}
		}
		return r.write(ctx, record.Write{Key: key, Value: bytes.Clone(value)})
	}, func(alarm record.Job) error {
		alarm.Key, alarm.Value = record.JobStaged.Key(string(alarm.Key[1:])), bytes.Clone(alarm.Value)
		r.batch.Jobs = append(r.batch.Jobs, record.JobChange{Job: alarm})
		return r.grow(ctx, alarm.Size())
	})
	if err == nil {
		err = deleteWhile(func(string) bool { return true })
	}
	if err == nil && r.batchBytes > 0 {
		err = r.flush(ctx)
	}
	return object, err
}

func (r *objectRestore) write(ctx context.Context, w record.Write) error {
	r.batch.Writes = append(r.batch.Writes, w)
	return r.grow(ctx, len(w.Key)+len(w.Value)+stagedWriteOverhead)
}

// grow accounts for an addition to the batch, and commits the batch if it is full.
func (r *objectRestore) grow(ctx context.Context, size int) error {
	if r.batchBytes += size; r.batchBytes < stagedBatchBytes {
		return nil
	}
	return r.flush(ctx)
}

func (r *objectRestore) flush(ctx context.Context) error {
	b := r.batch
	b.Class, b.Name, b.Admin = r.target.Class, r.target.Name, record.AdminStage
	r.batch, r.batchBytes = record.Batch{}, 0
	return r.lock.Commit(ctx, &b)
}
