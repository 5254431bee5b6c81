package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// pagesEdit buffers an object's changed pages during an Apply, so that each is written once.
type pagesEdit struct {
	wiped   [2]bool // whether each bank's stored pages are deleted
	changed map[uint32]pageEdit
}

type pageEdit struct {
	data []byte // nil if the page was removed
	sum  uint32
}

// errBadPatch means that the patch itself is wrong, and that this replica's copy of the page is intact.
var errBadPatch = errors.New("invalid page patch")

// patchPages returns the pages that result from b.Pages, and changes nothing.
func (e *objectEdit) patchPages(a *applier, b *record.Batch) (pages [][]byte, err error) {
	pages = make([][]byte, len(b.Pages))
	for i := range b.Pages {
		c := &b.Pages[i]
		if c.Op == record.PageRemoved {
			continue
		}
		var old []byte
		if c.Op == record.PageChanged && !b.Wipe {
			if old, err = e.page(a, c.Number); err != nil {
				return nil, err
			}
		}
		if pages[i], err = c.Apply(old); err != nil {
			return nil, fmt.Errorf("%w: %w", errBadPatch, err)
		}
	}
	return pages, nil
}

// page returns a page, including earlier changes in this Apply. It is nil if there is none.
//
// The checksum must be verified even if the patch applies cleanly. If the owner's copy of a page is
// corrupt, the owner computes a patch that fits this copy but fails on every other replica.
func (e *objectEdit) page(a *applier, number uint32) ([]byte, error) {
	if edit, known := e.pages.changed[number]; known || e.pages.wiped[record.BankOf(number)] {
		return edit.data, nil
	}
	page, err := a.store.readPage(a.store.db, e.id, number)
	if err != nil {
		return nil, err
	}
	a.key = appendPageKey(a.key[:0], a.prefix, kindChecksum, e.id, number)
	sum, ok, err := getCopy(a.store.db, a.key)
	if err != nil || !ok && page == nil {
		return nil, err
	}
	if page == nil || len(sum) != 4 || binary.BigEndian.Uint32(sum) != record.PageChecksum(page) {
		return nil, fmt.Errorf("%w: object %s: this replica's copy of page %d does not match its checksum",
			record.ErrCorrupt, e.id, number&record.MaxPageNumber)
	}
	return page, nil
}

func (e *objectEdit) setPages(b *record.Batch, pages [][]byte) {
	if len(pages) > 0 && e.pages.changed == nil {
		e.pages.changed = make(map[uint32]pageEdit, len(pages))
	}
	for i, page := range pages {
		e.pages.changed[b.Pages[i].Number] = pageEdit{data: page, sum: b.Pages[i].Sum}
	}
}

func (e *objectEdit) deleteBank(a *applier, bank record.PageBank) (err error) {
	e.pages.wiped[bank] = true
	maps.DeleteFunc(e.pages.changed, func(number uint32, _ pageEdit) bool { return record.BankOf(number) == bank })
	for _, kind := range []byte{kindPage, kindChecksum} {
		first := appendPageKey(nil, a.prefix, kind, e.id, bank.Page(0))
		last := appendPageKey(nil, a.prefix, kind, e.id, bank.Page(record.MaxPageNumber))
		err = errors.Join(err, a.out.DeleteRange(first, prefixEnd(last), nil))
	}
	return err
}

func (e *objectEdit) flushPages(a *applier) error {
	numbers := make([]uint32, 0, len(e.pages.changed))
	for number := range e.pages.changed {
		numbers = append(numbers, number)
	}
	slices.Sort(numbers)
	for _, number := range numbers {
		page := e.pages.changed[number]
		var sum []byte
		if page.data != nil {
			a.value = binary.BigEndian.AppendUint32(a.value[:0], page.sum)
			sum = a.value
		}
		if err := errors.Join(a.setPageKey(kindPage, e.id, number, page.data), a.setPageKey(kindChecksum, e.id, number, sum)); err != nil {
			return err
		}
	}
	return nil
}

// setPageKey stores a page or its checksum. A nil value deletes it.
func (a *applier) setPageKey(kind byte, id actor.ID, number uint32, value []byte) error {
	a.key = appendPageKey(a.key[:0], a.prefix, kind, id, number)
	if value == nil {
		return a.out.Delete(a.key, nil)
	}
	return a.out.Set(a.key, value, nil)
}

// Page returns a copy of a page, or nil if it does not exist. The highest bit of number selects the
// [record.PageBank].
func (s *Store) Page(id actor.ID, number uint32) ([]byte, error) {
	if err := s.acquire(); err != nil {
		return nil, err
	}
	defer s.refs.Done()
	return s.readPage(s.db, id, number)
}

// Pages visits a consistent snapshot of both banks in page order, until visit returns an error. A
// page is valid only until visit returns.
func (s *Store) Pages(id actor.ID, visit func(number uint32, page []byte) error) error {
	prefix := appendObjectKey(nil, s.prefixOf(id), kindPage, id)
	span := pebble.IterOptions{LowerBound: prefix, UpperBound: prefixEnd(prefix)}
	var stop error
	err := s.scan(span, false, func(key, value []byte) (bool, error) {
		if len(key) != pageKeyBytes {
			return false, fmt.Errorf("%w: page key %x", record.ErrCorrupt, key)
		}
		stop = visit(binary.BigEndian.Uint32(key[objectKeyBytes:]), value)
		return stop == nil, nil
	})
	return errors.Join(err, stop)
}

func (s *Store) readPage(from pebble.Reader, id actor.ID, number uint32) ([]byte, error) {
	page, _, err := getCopy(from, appendPageKey(make([]byte, 0, pageKeyBytes), s.prefixOf(id), kindPage, id, number))
	if err != nil {
		return nil, s.wrapError(fmt.Sprintf("read page %d of object %s", number, id), err)
	}
	return page, nil
}
