package host

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"

	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
)

const (
	// stagedBatchBytes is the size at which a restore commits what it has staged.
	stagedBatchBytes = 2 << 20
	// stagedWriteOverhead approximates the bytes that a write takes besides its key and value.
	stagedWriteOverhead = 48
)

// Errors from RestoreObject. The object is unchanged.
var (
	ErrHasData     = errors.New("actor: the object has data")
	ErrOtherObject = errors.New("actor: the data belongs to another object")
)

// RestoreObject atomically replaces an object's keys, SQL database, alarm and class version with the
// content of an object stream (see [store.Store.ExportObject]), and repairs the object if it is
// damaged. Its sockets are closed and their sessions end, because their clients have seen the replaced
// data. Its idempotency records are kept. If RestoreObject fails, the object is unchanged. If the
// outcome is unknown, the object has either all old or all new data. The stream must be of the same
// object, or of the object with the same class and name in another cluster.
//
// The object is stopped meanwhile and restarts afterwards, so content must not be read from the
// network. Unless replace is set, an object that has a key, a page or an alarm gets ErrHasData.
func (h *Host) RestoreObject(ctx context.Context, target record.Target, replace bool, content io.Reader) (err error) {
	r, err := h.newRestore(target, replace) // before the lock, so that a rejection does not stop the object
	if err != nil {
		return err
	}
	if r.lock, err = h.lockObject(ctx, target.ID, true); err != nil {
		return err
	}
	defer r.lock.release()
	if err := r.check(replace); err != nil {
		return err
	}
	if r.stored.Staged {
		if err := r.lock.commit(ctx, &record.Batch{Admin: record.AdminDiscard}); err != nil {
			return err
		}
	}
	defer func() {
		if err != nil { // if the discard fails too, the next activation or import repeats it
			r.lock.propose(&record.Batch{Admin: record.AdminDiscard, DeleteIfEmpty: true})
		}
	}()
	object, err := r.stage(ctx, content)
	switch {
	case err != nil:
		return err
	case !belongsTo(object, target):
		return fmt.Errorf("%w, which has the name %q and the ID %s", ErrOtherObject, object.Record.Name, object.ID)
	case object.Record.Version > r.class.Version:
		return &StorageVersionError{Stored: object.Record.Version, Known: r.class.Version}
	}
	swap := &record.Batch{
		Class: target.Class, Name: object.Record.Name, Version: &object.Record.Version,
		Alarm: record.AlarmChange{Op: record.AlarmDelete}, Admin: record.AdminSwap,
	}
	if object.Alarm != nil {
		swap.Alarm = record.AlarmChange{Op: record.AlarmSet, Record: *object.Alarm}
	}
	defer h.alarms.retry() // the alarm of a damaged object can run again
	if err := r.commit(ctx, swap); err != nil {
		return err
	}
	_ = r.lock.finishSwap(ctx) // the restore has committed; if this fails, the next activation or lock continues
	return nil
}

// CheckRestore returns the error with which RestoreObject would now reject any content.
func (h *Host) CheckRestore(target record.Target, replace bool) error {
	_, err := h.newRestore(target, replace)
	return err
}

func (h *Host) newRestore(target record.Target, replace bool) (*objectRestore, error) {
	_, class, err := h.admit(target)
	if err != nil {
		return nil, err
	}
	r := &objectRestore{store: h.store, target: target, class: class}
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
	class  *registeredClass
	lock   *adminWriteLock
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
	if err := errors.Join(alarmErr, pageErr, keyErr); err != nil || !hasData && page == nil {
		return err
	}
	return ErrHasData
}

// commit commits the swap, and detaches the object's sockets in the same batch. The next activation
// gets their close events. If this node fails before it has told the gateways, they learn it when they attach.
func (r *objectRestore) commit(ctx context.Context, swap *record.Batch) error {
	sockets, err := r.store.Sockets(r.target.ID)
	if err != nil {
		return err
	}
	for i := range sockets {
		swap.Sockets = append(swap.Sockets, record.SocketChange{
			Op: record.SocketSession, Socket: sockets[i].Socket, Conn: record.DetachedConn(uint64(i)), Number: sockets[i].Number,
		})
	}
	r.lock.committed = func() {
		for i := range sockets {
			conn := sockets[i].Conn
			r.lock.host.gateways.Deliver(conn.Gateway(), r.target.ID,
				record.Frame{Kind: record.FrameClose, Socket: conn, Code: closeRestart, Reason: "the object was restored"})
		}
	}
	defer func() { r.lock.committed = nil }()
	return r.lock.commit(ctx, swap)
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
	return r.lock.commit(ctx, &b)
}
