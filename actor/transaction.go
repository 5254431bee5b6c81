package actor

import (
	"context"
	"errors"
	"time"

	"github.com/holdfast-dev/holdfast/actor/internal/writebuffer"
)

// Transaction is the storage between Storage.Begin, or the start of the function given to
// Storage.Transaction, and Commit or Rollback. After that every method returns ErrRolledBack.
// What goes through the Storage itself meanwhile belongs to the transaction, too.
type Transaction struct {
	*Storage

	// Fixed.
	ev     *event
	outer  *Transaction // nil: there is none
	begun  writebuffer.Savepoint
	checks bool // Commit checks deferred constraints: it is the outermost, and none were deferred before it

	// Guarded by act.mu.
	over bool
	undo func() // see Pages.OnRollback
}

// Begin starts a transaction of keys and the alarm; sockets take no part. It must end
// by Commit or Rollback in the same event, and until then outside waits return
// ErrInTransaction. An event that ends without that fails as if it had panicked. A
// transaction that begins in another one is its part: if it is undone the outer one is as it was.
//
//	tx, err := storage.Begin(ctx)
//	if err != nil {
//		return err
//	}
//	defer tx.Rollback() // nothing after Commit
func (s *Storage) Begin(ctx context.Context) (*Transaction, error) {
	act := s.act
	act.mu.Lock()
	defer act.mu.Unlock()
	ev, err := act.enterLocked(ctx)
	if err != nil {
		return nil, err
	}
	tx := &Transaction{Storage: s, ev: ev, outer: ev.effects.transaction, begun: act.writes.BeginTransaction()}
	tx.checks = tx.outer == nil && ev.effects.deferred == nil
	ev.effects.transaction = tx
	return tx, nil
}

// Commit keeps what the transaction wrote: it becomes durable with all else that the event
// writes. It returns ErrInTransaction, and changes nothing, while a transaction that began in
// this one is open. If a deferred constraint of the object's database does not hold, Commit
// rolls the transaction back and returns that error.
func (t *Transaction) Commit() error {
	t.act.mu.Lock()
	defer t.act.mu.Unlock()
	switch {
	case t.over:
		return ErrRolledBack
	case t.act.life.ended:
		return ErrEnded
	case t.ev.effects.transaction != t:
		return ErrInTransaction
	}
	var err error
	if t.checks {
		if err = t.ev.checkDeferredLocked(); t.over {
			return ErrRolledBack
		}
	}
	t.endLocked(err == nil)
	return err
}

// Rollback undoes what the transaction wrote, at once, with all that began in it. It does
// nothing if the transaction is over.
func (t *Transaction) Rollback() {
	t.act.mu.Lock()
	defer t.act.mu.Unlock()
	if t.over {
		return
	}
	for !t.over {
		t.ev.effects.transaction.endLocked(false) // this one, or one that is open in it
	}
	if t.checks && !t.act.life.ended {
		_ = t.ev.checkDeferredLocked() // what it deferred is undone; that must not count as deferred before the next transaction
	}
}

// endLocked ends the innermost transaction of its event.
func (t *Transaction) endLocked(keep bool) {
	t.over = true
	t.ev.effects.transaction = t.outer
	t.act.writes.EndTransaction(t.begun, keep)
	switch {
	case t.undo == nil:
	case !keep:
		t.undo()
	case t.outer != nil && t.outer.undo == nil:
		t.outer.undo = t.undo
	}
}

// Transaction runs f in a transaction. If f returns an error or panics, what it wrote is
// undone, and an error of f is returned; so it is after Rollback. The activation goes
// on. For the rest see Begin.
func (s *Storage) Transaction(ctx context.Context, f func(ctx context.Context, tx *Transaction) error) error {
	tx, err := s.Begin(ctx)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	if err := f(ctx, tx); err != nil {
		return err
	}
	if err := tx.Commit(); !errors.Is(err, ErrRolledBack) {
		return err
	}
	return nil // f has ended it
}

func (t *Transaction) usable() error {
	t.act.mu.Lock()
	defer t.act.mu.Unlock()
	if t.over {
		return ErrRolledBack
	}
	return nil
}

// Get implements KV.
func (t *Transaction) Get(ctx context.Context, key string) ([]byte, bool, error) {
	if err := t.usable(); err != nil {
		return nil, false, err
	}
	return t.Storage.Get(ctx, key)
}

// GetMany implements KV.
func (t *Transaction) GetMany(ctx context.Context, keys []string) (map[string][]byte, error) {
	if err := t.usable(); err != nil {
		return nil, err
	}
	return t.Storage.GetMany(ctx, keys)
}

// Put implements KV.
func (t *Transaction) Put(ctx context.Context, key string, value []byte) error {
	return t.putTagged(ctx, tagRaw, key, value)
}

// PutMany implements KV.
func (t *Transaction) PutMany(ctx context.Context, values map[string][]byte) error {
	if err := t.usable(); err != nil {
		return err
	}
	return t.Storage.PutMany(ctx, values)
}

// Delete implements KV.
func (t *Transaction) Delete(ctx context.Context, key string) (bool, error) {
	if err := t.usable(); err != nil {
		return false, err
	}
	return t.Storage.Delete(ctx, key)
}

// DeleteMany implements KV.
func (t *Transaction) DeleteMany(ctx context.Context, keys []string) (int, error) {
	if err := t.usable(); err != nil {
		return 0, err
	}
	return t.Storage.DeleteMany(ctx, keys)
}

// List implements KV.
func (t *Transaction) List(ctx context.Context, opt ListOptions) ([]Entry, error) {
	if err := t.usable(); err != nil {
		return nil, err
	}
	return t.Storage.List(ctx, opt)
}

// Alarm is Storage.Alarm.
func (t *Transaction) Alarm(ctx context.Context) (at time.Time, ok bool, err error) {
	if err := t.usable(); err != nil {
		return time.Time{}, false, err
	}
	return t.Storage.Alarm(ctx)
}

// SetAlarm is Storage.SetAlarm.
func (t *Transaction) SetAlarm(ctx context.Context, at time.Time) error {
	if err := t.usable(); err != nil {
		return err
	}
	return t.Storage.SetAlarm(ctx, at)
}

// DeleteAlarm is Storage.DeleteAlarm.
func (t *Transaction) DeleteAlarm(ctx context.Context) error {
	if err := t.usable(); err != nil {
		return err
	}
	return t.Storage.DeleteAlarm(ctx)
}

// Begin starts a transaction in this one.
func (t *Transaction) Begin(ctx context.Context) (*Transaction, error) {
	if err := t.usable(); err != nil {
		return nil, err
	}
	return t.Storage.Begin(ctx)
}

// Transaction runs f in a transaction in this one.
func (t *Transaction) Transaction(ctx context.Context, f func(ctx context.Context, tx *Transaction) error) error {
	if err := t.usable(); err != nil {
		return err
	}
	return t.Storage.Transaction(ctx, f)
}

func (t *Transaction) getTagged(ctx context.Context, key string) ([]byte, bool, error) {
	if err := t.usable(); err != nil {
		return nil, false, err
	}
	return t.Storage.getTagged(ctx, key)
}

func (t *Transaction) putTagged(ctx context.Context, tag byte, key string, value []byte) error {
	if err := t.usable(); err != nil {
		return err
	}
	return t.Storage.putTagged(ctx, tag, key, value)
}

func (t *Transaction) listTagged(ctx context.Context, opt ListOptions) ([]Entry, error) {
	if err := t.usable(); err != nil {
		return nil, err
	}
	return t.Storage.listTagged(ctx, opt)
}
