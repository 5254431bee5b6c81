package host

import (
	"context"
	"fmt"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/internal/writebuffer"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// SQLPageStore is the page storage in which package sqlite keeps an object's database. Page writes
// commit in the same batches as key writes. Transactions and DeleteAll also cover the pages.
type SQLPageStore struct {
	act *activation
}

// SQLPage is a page with its number.
type SQLPage struct {
	Number uint32 // at most record.MaxPageNumber
	Data   []byte // at most record.MaxPageBytes; nil removes the page
}

// Pages returns the object's pages.
func (s *State) Pages() SQLPageStore { return SQLPageStore{s.act} }

// Undone returns a counter that changes whenever a rollback or DeleteAll reverts pages. A page
// cache must check it before use.
func (p SQLPageStore) Undone(ctx context.Context) (uint32, error) {
	p.act.mu.Lock()
	defer p.act.mu.Unlock()
	if _, err := p.act.holderLocked(ctx); err != nil {
		return 0, err
	}
	return p.act.writes.PageRollbacks(), nil
}

// Read returns a page, or nil if it does not exist. The caller must not modify it.
func (p SQLPageStore) Read(ctx context.Context, number uint32) ([]byte, error) {
	if number > record.MaxPageNumber {
		return nil, fmt.Errorf("actor: page number %d exceeds the limit of %d", number, record.MaxPageNumber)
	}
	act := p.act
	act.mu.Lock()
	_, err := act.holderLocked(ctx)
	if err != nil {
		act.mu.Unlock()
		return nil, err
	}
	number = act.writes.StoredPage(number)
	page, known := act.writes.Page(number)
	act.mu.Unlock()
	if known {
		return page, nil
	}
	act.host.events.PageRead()
	page, err = act.host.store.Page(act.target.ID, number) // safe without the lock; see getTagged
	return page, act.storageFailed(err)
}

// ReportUsage is [Host.ReportUsage] for a limit of the database. Any goroutine may call it.
func (p SQLPageStore) ReportUsage(limit events.Limit, used, capacity int64) {
	p.act.reportUsage(limit, used, capacity)
}

// Write stores all the pages or, on error, none. It retains their data, which the caller must not
// modify afterwards. It may return ErrBatchTooLarge, and ErrObjectFull unless deletes reports that
// the pages result from deleting rows or tables.
func (p SQLPageStore) Write(ctx context.Context, pages []SQLPage, deletes bool) error {
	act := p.act
	before := make([][]byte, len(pages)) // read without the lock
	var change writebuffer.Usage
	for i, page := range pages {
		var err error
		if before[i], err = p.Read(ctx, page.Number); err != nil {
			return err
		}
		if len(page.Data) > record.MaxPageBytes {
			return actor.ErrValueTooLarge
		}
		if page.Number == 1 {
			change.Pages = usedDatabaseBytes(page.Data) - usedDatabaseBytes(before[i])
		}
	}
	act.mu.Lock()
	defer act.mu.Unlock()
	if _, err := act.holderLocked(ctx); err != nil {
		return err
	}
	growth := 0
	for _, page := range pages {
		growth += act.writes.PageGrowth(act.writes.StoredPage(page.Number), page.Data)
	}
	if !act.hasRoomLocked(growth) {
		return actor.ErrBatchTooLarge
	}
	if err := act.chargeLocked(change, deletes); err != nil {
		return err
	}
	for i, page := range pages {
		act.writes.SetPage(act.writes.StoredPage(page.Number), page.Data, before[i])
	}
	return nil
}

// Defer registers a check of deferred constraints, replacing any pending check.
//
// In a transaction, the check runs at the outermost Commit, which rolls back if the check fails. Outside a
// transaction, it runs when the batch is sealed; a failure then discards the batch and ends the activation.
func (p SQLPageStore) Defer(ctx context.Context, check func(ctx context.Context) error) error {
	p.act.mu.Lock()
	defer p.act.mu.Unlock()
	ev, err := p.act.holderLocked(ctx)
	if err != nil {
		return err
	}
	ev.effects.deferred, ev.effects.deferredBy = check, ev.attributionLocked()
	return nil
}

// OnRollback arranges for undo to run if the open transaction or an enclosing one is rolled back.
// It does nothing outside a transaction, or if the transaction already has an undo function. undo
// must not block or use the object.
func (p SQLPageStore) OnRollback(ctx context.Context, undo func()) error {
	p.act.mu.Lock()
	defer p.act.mu.Unlock()
	ev, err := p.act.holderLocked(ctx)
	if err != nil {
		return err
	}
	if tx := ev.effects.transaction; tx != nil && tx.undo == nil {
		tx.undo = undo
	}
	return nil
}

// checkDeferredLocked runs the pending check of SQLPageStore.Defer, if any, with the lock released.
func (ev *event) checkDeferredLocked() (err error) {
	check := ev.effects.deferred
	if check == nil {
		return nil
	}
	ev.effects.deferred = nil
	ev.act.mu.Unlock()
	defer func() {
		if p := recover(); p != nil { // the handler may have returned, so nothing else would recover
			err = fmt.Errorf("actor: check deferred constraints: panic: %v", p)
		}
		ev.act.mu.Lock()
	}()
	return check(&eventContext{ev: ev, done: ev.act.lifecycle.done})
}

// enforceDeferredLocked ends the activation if a deferred constraint is violated. It may release the
// lock temporarily.
func (ev *event) enforceDeferredLocked() {
	act := ev.act
	if err := ev.checkDeferredLocked(); err != nil && !act.lifecycle.ended() {
		act.endAndUnlock(act.fault("deferred constraint violated", err.Error(), ""), failureBlame{culprits: ev.effects.deferredBy})
		act.mu.Lock()
	}
}
