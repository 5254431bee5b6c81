package store

import (
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// PageSnapshot is a point-in-time view of an object's pages.
type PageSnapshot struct {
	store    *Store
	id       actor.ID
	at       *pebble.Snapshot
	bank     record.PageBank
	complete bool // the shard was not being restored
}

// SnapshotPages takes a snapshot of an object's pages. It is empty if the shard is being restored.
// Store.Close waits until the snapshot is closed.
func (s *Store) SnapshotPages(id actor.ID) (*PageSnapshot, error) {
	if err := s.acquire(); err != nil {
		return nil, err
	}
	p := &PageSnapshot{store: s, id: id, at: s.db.NewSnapshot()}
	if err := p.load(); err != nil {
		return nil, errors.Join(s.wrapError("read", err), p.Close())
	}
	return p, nil
}

func (p *PageSnapshot) load() (err error) {
	shard := p.store.shardOf(p.id)
	if _, p.complete, err = getCopy(p.at, appendKindKey(nil, shard, kindPosition)); err != nil {
		return err
	}
	data, ok, err := getCopy(p.at, appendObjectKey(nil, shard, kindObject, p.id))
	if !ok {
		return err
	}
	object, err := decodeObject(data)
	p.bank = object.Bank
	return err
}

// Page returns a copy of a page in the active bank, or nil if it does not exist.
func (p *PageSnapshot) Page(number uint32) ([]byte, error) {
	if !p.complete {
		return nil, nil
	}
	return p.store.readPage(p.at, p.id, p.bank.Page(number))
}

// Close releases the snapshot. It must be called once.
func (p *PageSnapshot) Close() error {
	defer p.store.refs.Done()
	return p.at.Close()
}

func (s *Store) readPage(from pebble.Reader, id actor.ID, number uint32) ([]byte, error) {
	page, _, err := getCopy(from, appendPageKey(make([]byte, 0, pageKeyBytes), s.shardOf(id), kindPage, id, number))
	if err != nil {
		return nil, s.wrapError(fmt.Sprintf("read page %d of object %s", number, id), err)
	}
	return page, nil
}
