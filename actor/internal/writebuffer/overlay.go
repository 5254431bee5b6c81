package writebuffer

import (
	"encoding/binary"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
)

// overlay holds the key and page writes of the open batch and of sealed, uncommitted batches. Reads
// consult it before the state store.
type overlay struct {
	batch     uint64 // number of the open batch
	confirmed uint64 // number of the last committed batch

	dirty map[string]dirtyValue // latest uncommitted write of each key
	wiped uint64                // latest batch that deleted everything; reads ignore the store until that batch commits

	// State of the open batch.
	keys       []string // may contain duplicates and rolled-back keys
	bytes      int      // upper bound on the encoded size of the writes
	wipe       bool
	modified   bool // see Buffer.TakeModified
	checkpoint bool // see Buffer.AtCheckpoint

	pageRollbacks uint32

	depth  int32       // transaction nesting depth
	mark   int32       // length of undo when the innermost transaction began
	undo   []undoWrite // undo log
	sealed []sealedBatch
}

type dirtyValue struct {
	value []byte // tagged value or page; nil if deleted
	batch uint64 // batch that wrote the value
	base  []byte // page content before that batch; nil if absent
	saved int32  // 1-based index of the key's last undo entry; 0 if none
}

type sealedBatch struct {
	number uint64
	keys   []string
}

type undoWrite struct {
	key string
	old dirtyValue
	had bool
}

func newOverlay() overlay { return overlay{batch: 1} }

// Current returns the number of the open batch.
func (o *overlay) Current() uint64 { return o.batch }

// Committed returns the number of the last committed batch.
func (o *overlay) Committed() uint64 { return o.confirmed }

// Get returns the uncommitted value of key. If known is false, the caller must read the store.
func (o *overlay) Get(key string) (value []byte, known bool) {
	if d, ok := o.dirty[key]; ok {
		return d.value, true
	}
	return nil, o.wiped > o.confirmed
}

// Growth returns the bytes that a write would add to the open batch.
func (o *overlay) Growth(key string, value []byte) int {
	n := writeBytes(key, value)
	if d, ok := o.dirty[key]; ok && d.batch == o.batch {
		n -= writeBytes(key, d.value)
	}
	return n
}

func writeBytes(key string, value []byte) int {
	if isPage(key) {
		return record.PageBytes(value)
	}
	return record.WriteBytes(key, value)
}

// Set writes a key; a nil value deletes it.
func (o *overlay) Set(key string, value []byte) { o.set(key, value, nil) }

// set implements Set and SetPage. base is used only for the batch's first write of the key.
func (o *overlay) set(key string, value, base []byte) {
	o.modified, o.checkpoint = true, false
	o.bytes += o.Growth(key, value)
	old, had := o.dirty[key]
	now := dirtyValue{value: value, batch: o.batch, base: base, saved: old.saved}
	if had && old.batch == o.batch {
		now.base = old.base
	}
	if o.depth > 0 && old.saved <= o.mark { // first write in this transaction
		o.undo = append(o.undo, undoWrite{key, old, had})
		now.saved = int32(len(o.undo))
	}
	if o.dirty == nil {
		o.dirty = make(map[string]dirtyValue)
	}
	o.dirty[key] = now
	if !had || old.batch != o.batch {
		o.keys = append(o.keys, key)
	}
}

func (o *overlay) deleteAll() {
	clear(o.dirty)
	o.keys, o.bytes = nil, 0
	o.wipe, o.wiped = true, o.batch
	o.pageRollbacks++
}

// begin starts a transaction. The result must be passed to end.
func (o *overlay) begin() (outer int32) {
	outer, o.mark = o.mark, int32(len(o.undo))
	o.depth++
	return outer
}

// end commits or rolls back the innermost transaction. An enclosing transaction can still roll back
// the writes of a committed one.
func (o *overlay) end(outer int32, keep bool) {
	if !keep {
		for i := len(o.undo) - 1; i >= int(o.mark); i-- {
			o.revert(o.undo[i])
		}
		o.undo = o.undo[:o.mark]
	}
	o.mark = outer
	if o.depth--; o.depth > 0 {
		return
	}
	for _, u := range o.undo {
		if d, ok := o.dirty[u.key]; ok {
			d.saved = 0
			o.dirty[u.key] = d
		}
	}
	o.undo = nil
}

func (o *overlay) revert(u undoWrite) {
	if isPage(u.key) {
		o.pageRollbacks++
	}
	o.bytes -= writeBytes(u.key, o.dirty[u.key].value)
	if !u.had || u.old.batch <= o.confirmed { // the store has the previous value
		delete(o.dirty, u.key)
		return
	}
	o.dirty[u.key] = u.old
	if u.old.batch == o.batch {
		o.bytes += writeBytes(u.key, u.old.value)
	}
}

// seal copies the open batch's writes to b, sorted by key and page number, and opens the next
// batch.
func (o *overlay) seal(b *record.Batch) {
	slices.Sort(o.keys)
	o.keys = slices.Compact(o.keys)
	for _, key := range o.keys {
		d, ok := o.dirty[key]
		switch {
		case !ok || d.batch != o.batch:
		case isPage(key):
			b.Pages = append(b.Pages, record.ChangePage(pageNumber(key), d.base, d.value))
			d.base = nil // later patches are based on d.value
			o.dirty[key] = d
		default:
			b.Writes = append(b.Writes, record.Write{Key: key, Value: d.value, Delete: d.value == nil})
		}
	}
	b.Wipe = o.wipe
	o.sealed = append(o.sealed, sealedBatch{o.batch, o.keys})
	o.batch++
	o.keys = nil
	o.bytes = 0
	o.wipe = false
}

// commit drops the writes of batches up to number, which are now in the store.
func (o *overlay) commit(number uint64) {
	for len(o.sealed) > 0 && o.sealed[0].number <= number {
		b := o.sealed[0]
		for _, key := range b.keys {
			if d, ok := o.dirty[key]; ok && d.batch == b.number {
				delete(o.dirty, key)
			}
		}
		o.sealed = o.sealed[1:]
	}
	if len(o.sealed) == 0 {
		o.sealed = nil
	}
	o.confirmed = number
	if len(o.dirty) == 0 {
		o.dirty = nil
	}
}

// WritesIn returns the uncommitted writes in r, sorted by key. If hidden is true, a DeleteAll has
// not committed yet, and the caller must ignore the stored keys.
func (o *overlay) WritesIn(r store.Range) (writes []record.Write, hidden bool) {
	for key, d := range o.dirty {
		if r.Contains(key) && !isPage(key) {
			writes = append(writes, record.Write{Key: key, Value: d.value, Delete: d.value == nil})
		}
	}
	slices.SortFunc(writes, func(a, b record.Write) int { return strings.Compare(a.Key, b.Key) })
	return writes, o.wiped > o.confirmed
}

// pagePrefix starts the overlay keys of SQL pages. It is invalid UTF-8, so it cannot collide with a
// user's key.
const pagePrefix = 0xff

func pageKey(number uint32) string {
	key := [5]byte{pagePrefix}
	binary.BigEndian.PutUint32(key[1:], number)
	return string(key[:])
}

func isPage(key string) bool { return len(key) > 0 && key[0] == pagePrefix }

func pageNumber(key string) uint32 { return binary.BigEndian.Uint32([]byte(key[1:])) }

// StoredPage maps a page number into the active bank.
func (w *Buffer) StoredPage(number uint32) uint32 { return w.stored.bank.Page(number) }

// Page is like Get for a page. The caller must not modify the result.
func (o *overlay) Page(number uint32) (page []byte, known bool) { return o.Get(pageKey(number)) }

// PageGrowth returns the bytes that SetPage would add to the open batch.
func (o *overlay) PageGrowth(number uint32, page []byte) int { return o.Growth(pageKey(number), page) }

// SetPage writes a page, or deletes it if page is nil. base is the previous content, from which the
// patch is computed. The caller must not modify either slice afterwards.
func (w *Buffer) SetPage(number uint32, page, base []byte) {
	w.set(pageKey(number), page, base)
	if page == nil {
		w.stored.maybeEmpty = true
	}
}

// PageRollbacks returns a counter that changes when page writes are rolled back or all data is
// deleted. When the counter changes, the caller must discard its cached pages.
func (o *overlay) PageRollbacks() uint32 { return o.pageRollbacks }
