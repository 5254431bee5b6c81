package writebuffer

import (
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
)

// overlay holds the key and page writes of the open batch and of sealed, uncommitted batches. Reads
// consult it before the state store.
type view struct {
	batch     uint64 // number of the open batch
	confirmed uint64 // number of the last committed batch

	dirty map[string]dirtyValue // latest uncommitted write of each key
	wiped uint64                // latest batch that deleted everything; hides the store until it commits

	// State of the open batch.
	keys     []string // may contain duplicates and rolled-back keys
	bytes    int      // upper bound on the encoded size of the writes
	wipe     bool
	modified bool // see Buffer.TakeModified

	undone uint32

	txs    int32       // transaction nesting depth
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

func newView() view { return view{batch: 1} }

// Current returns the number of the open batch.
func (v *view) Current() uint64 { return v.batch }

// Committed returns the number of the last committed batch.
func (v *view) Committed() uint64 { return v.confirmed }

// Get returns the uncommitted value of key. If known is false, the caller must read the store.
func (v *view) Get(key string) (value []byte, known bool) {
	if d, ok := v.dirty[key]; ok {
		return d.value, true
	}
	return nil, v.wiped > v.confirmed
}

// Growth returns the bytes that a write would add to the open batch.
func (v *view) Growth(key string, value []byte) int {
	n := writeBytes(key, value)
	if d, ok := v.dirty[key]; ok && d.batch == v.batch {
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
func (v *view) Set(key string, value []byte) { v.set(key, value, nil) }

// set implements Set and SetPage. base is used only for the batch's first write of the key.
func (v *view) set(key string, value, base []byte) {
	v.modified = true
	v.bytes += v.Growth(key, value)
	old, had := v.dirty[key]
	now := dirtyValue{value: value, batch: v.batch, base: base, saved: old.saved}
	if had && old.batch == v.batch {
		now.base = old.base
	}
	if v.txs > 0 && old.saved <= v.mark { // first write in this transaction
		v.undo = append(v.undo, undoWrite{key, old, had})
		now.saved = int32(len(v.undo))
	}
	if v.dirty == nil {
		v.dirty = make(map[string]dirtyValue)
	}
	v.dirty[key] = now
	if !had || old.batch != v.batch {
		v.keys = append(v.keys, key)
	}
}

// deleteAll hides everything written before.
func (v *view) deleteAll() {
	clear(v.dirty)
	v.keys, v.bytes = nil, 0
	v.wipe, v.wiped = true, v.batch
	v.undone++
}

// begin starts a transaction. The result must be passed to end.
func (v *view) begin() (around int32) {
	around, v.mark = v.mark, int32(len(v.undo))
	v.txs++
	return around
}

// end commits or rolls back the innermost transaction. An enclosing transaction can still roll back
// the writes of a committed one.
func (v *view) end(around int32, keep bool) {
	if !keep {
		for i := len(v.undo) - 1; i >= int(v.mark); i-- {
			v.revert(v.undo[i])
		}
		v.undo = v.undo[:v.mark]
	}
	v.mark = around
	if v.txs--; v.txs > 0 {
		return
	}
	for _, u := range v.undo {
		if d, ok := v.dirty[u.key]; ok {
			d.saved = 0
			v.dirty[u.key] = d
		}
	}
	v.undo = nil
}

func (v *view) revert(u undoWrite) {
	if isPage(u.key) {
		v.undone++
	}
	v.bytes -= writeBytes(u.key, v.dirty[u.key].value)
	if !u.had || u.old.batch <= v.confirmed { // the store has the previous value
		delete(v.dirty, u.key)
		return
	}
	v.dirty[u.key] = u.old
	if u.old.batch == v.batch {
		v.bytes += writeBytes(u.key, u.old.value)
	}
}

// seal copies the open batch's writes to b, sorted by key and page number, and opens the next
// batch.
func (v *view) take(b *record.Batch) {
	slices.Sort(v.keys)
	v.keys = slices.Compact(v.keys)
	for _, key := range v.keys {
		d, ok := v.dirty[key]
		switch {
		case !ok || d.batch != v.batch:
		case isPage(key):
			b.Pages = append(b.Pages, record.ChangePage(pageNumber(key), d.base, d.value))
			d.base = nil // later patches are based on d.value
			v.dirty[key] = d
		default:
			b.Writes = append(b.Writes, record.Write{Key: key, Value: d.value, Delete: d.value == nil})
		}
	}
	b.Wipe = v.wipe
	v.sealed = append(v.sealed, sealedBatch{v.batch, v.keys})
	v.batch++
	v.keys = nil
	v.bytes = 0
	v.wipe = false
}

// commit drops the writes of batches up to number, which are now in the store.
func (v *view) commit(number uint64) {
	for len(v.sealed) > 0 && v.sealed[0].number <= number {
		b := v.sealed[0]
		for _, key := range b.keys {
			if d, ok := v.dirty[key]; ok && d.batch == b.number {
				delete(v.dirty, key)
			}
		}
		v.sealed = v.sealed[1:]
	}
	if len(v.sealed) == 0 {
		v.sealed = nil
	}
	v.confirmed = number
	if len(v.dirty) == 0 {
		v.dirty = nil
	}
}

// WritesIn returns the uncommitted writes in r, sorted by key. hidden reports that an uncommitted
// DeleteAll hides all stored keys.
func (v *view) WritesIn(r store.Range) (writes []record.Write, hidden bool) {
	for key, d := range v.dirty {
		if key >= r.From && (!r.HasTo || key < r.To) && !isPage(key) {
			writes = append(writes, record.Write{Key: key, Value: d.value, Delete: d.value == nil})
		}
	}
	slices.SortFunc(writes, func(a, b record.Write) int { return strings.Compare(a.Key, b.Key) })
	return writes, v.wiped > v.confirmed
}
