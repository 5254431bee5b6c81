package host

import (
	"context"
	"fmt"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// Pages is the page storage in which package sqlite keeps an object's database. Pages share
// batches, transactions and DeleteAll with the object's keys.
type Pages struct {
	act *activation
}

// Page is a page with its number.
type Page struct {
	Number uint32 // at most record.MaxPageNumber
	Data   []byte // at most record.MaxPageBytes; nil removes the page
}

// Pages returns the object's pages.
func (s *State) Pages() Pages { return Pages{s.act} }

// Undone returns a counter that changes whenever a rollback or DeleteAll reverts pages. A page
// cache must check it before use.
func (p Pages) Undone(ctx context.Context) (uint32, error) {
	p.act.mu.Lock()
	defer p.act.mu.Unlock()
	if _, err := p.act.holderLocked(ctx); err != nil {
		return 0, err
	}
	return p.act.writes.PageRollbacks(), nil
}

// Read returns a page, or nil if it does not exist. The caller must not modify it.
func (p Pages) Read(ctx context.Context, number uint32) ([]byte, error) {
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
	page, err = act.host.store.Page(act.target.ID, number) // as in getTagged
	return page, act.storageFailed(err)
}

// Write stores all the pages or, on error, none. It retains their data, which the caller must not
// modify afterwards. It may return ErrBatchTooLarge.
func (p Pages) Write(ctx context.Context, pages []Page) error {
	act := p.act
	if !act.host.committer.hasPages() {
		return act.storageFailed(actor.ErrSQLFeatureLevel)
	}
	before := make([][]byte, len(pages)) // read without the lock
	for i, page := range pages {
		var err error
		if before[i], err = p.Read(ctx, page.Number); err != nil {
			return err
		}
		if len(page.Data) > record.MaxPageBytes {
			return actor.ErrValueTooLarge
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
	for i, page := range pages {
		act.writes.SetPage(act.writes.StoredPage(page.Number), page.Data, before[i])
	}
	return nil
}
