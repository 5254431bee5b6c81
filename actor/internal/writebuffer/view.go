package writebuffer

import (
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
)

// view is what an object sees beyond the committed state: its writes that are
// gathered in the current batch, and those of sealed batches that are not
// committed yet. It is guarded by the mutex of the activation.
type view struct {
	batch     uint64 // number of the batch that is gathered now; sealed ones have lower numbers
	confirmed uint64 // all batches up to this one are in the Store

	dirty map[string]dirtyValue // newest write of each key that the Store may not have yet
	wiped uint64                // newest batch that deleted everything; hides the Store until it is committed

	// Of the current batch.
	keys     []string // keys that it writes; may name one twice, or one that was rolled back
	bytes    int      // that its writes take at most when they are encoded
	wipe     bool
	modified bool // see Writes.TakeModified

	undone uint32 // times that pages were taken back: what somebody has kept of them is no more true

	txs    int32       // transactions under way
	mark   int32       // of undo, where the innermost of them began
	undo   []undoWrite // of these
	sealed []sealedBatch
}

type dirtyValue struct {
	value []byte // tag byte and bytes, or a page; nil = deleted
	batch uint64 // that wrote it
	base  []byte // of a page: what it was before that batch; nil = not there
	saved int32  // number of its last entry in undo, 0 = none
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

// Current returns the number of the batch that is gathered now.
func (v *view) Current() uint64 { return v.batch }

// Committed returns the number of the last batch that the Store has.
func (v *view) Committed() uint64 { return v.confirmed }

// Get answers from the view. known is false when the Store must be asked.
func (v *view) Get(key string) (value []byte, known bool) {
	if d, ok := v.dirty[key]; ok {
		return d.value, true
	}
	return nil, v.wiped > v.confirmed
}

// Growth returns what a write adds to the size of the current batch.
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

// set is Set with what a page was before, which counts if the current batch has not written it yet.
func (v *view) set(key string, value, base []byte) {
	v.modified = true
	v.bytes += v.Growth(key, value)
	old, had := v.dirty[key]
	now := dirtyValue{value: value, batch: v.batch, base: base, saved: old.saved}
	if had && old.batch == v.batch {
		now.base = old.base
	}
	if v.txs > 0 && old.saved <= v.mark { // else the transaction has saved what was there before it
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

// begin starts a transaction and returns the mark of the one around it, for end.
func (v *view) begin() (around int32) {
	around, v.mark = v.mark, int32(len(v.undo))
	v.txs++
	return around
}

// end ends the innermost transaction. The writes of one that is kept still belong to the
// transactions around it.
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
	if !u.had || u.old.batch <= v.confirmed { // the Store has what was there before
		delete(v.dirty, u.key)
		return
	}
	v.dirty[u.key] = u.old
	if u.old.batch == v.batch {
		v.bytes += writeBytes(u.key, u.old.value)
	}
}

// take seals the writes of the current batch into b, in ascending order of keys and of pages.
func (v *view) take(b *record.Batch) {
	slices.Sort(v.keys)
	v.keys = slices.Compact(v.keys)
	for _, key := range v.keys {
		d, ok := v.dirty[key]
		switch {
		case !ok || d.batch != v.batch:
		case isPage(key):
			b.Pages = append(b.Pages, record.ChangePage(pageNumber(key), d.base, d.value))
			d.base = nil // from now on the next batch's base is the value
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

// commit forgets the writes of batches up to number: the Store has them now.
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

// WritesIn returns a copy of the view's writes in a range, ascending by key, and
// whether the Store is hidden behind them.
func (v *view) WritesIn(r store.Range) (writes []record.Write, hidden bool) {
	for key, d := range v.dirty {
		if key >= r.From && (!r.HasTo || key < r.To) && !isPage(key) {
			writes = append(writes, record.Write{Key: key, Value: d.value, Delete: d.value == nil})
		}
	}
	slices.SortFunc(writes, func(a, b record.Write) int { return strings.Compare(a.Key, b.Key) })
	return writes, v.wiped > v.confirmed
}
