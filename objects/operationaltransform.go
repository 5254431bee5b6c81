package objects

import "slices"

// Splice deletes Delete code units at position At, and puts Insert there. Either part may be empty.
type Splice struct {
	At     int
	Delete int
	Insert []uint16
}

// Edit is a list of one or more splices that are sorted by position and do not overlap. Positions
// count UTF-16 code units in the text before the edit. A splice inserts before the range that it
// deletes. Splices at the same position apply in order.
type Edit []Splice

// Apply returns the edited text, and may modify the slice passed to it. Every splice must lie
// within the text.
func (e Edit) Apply(text []uint16) []uint16 {
	// Working from the end keeps the remaining positions valid.
	for _, s := range slices.Backward(e) {
		text = slices.Replace(text, s.At, s.At+s.Delete, s.Insert...)
	}
	return text
}

// Growth returns the change in the length of the text, in code units.
func (e Edit) Growth() int {
	growth := 0
	for _, s := range e {
		growth += len(s.Insert) - s.Delete
	}
	return growth
}

// Steps splits e into single-splice edits that have the same effect when applied in order. Clients
// need it because an operation carries one splice, and Transform can split a pending edit.
func (e Edit) Steps() []Edit {
	steps := make([]Edit, len(e))
	shift := 0
	for i, s := range e {
		steps[i] = Edit{{At: s.At + shift, Delete: s.Delete, Insert: s.Insert}}
		shift += steps[i].Growth()
	}
	return steps
}

// Transform adjusts two concurrent edits so that each can be applied after the other. The sequences
// (earlier, later2) and (later, earlier2) produce the same text.
//
// If both edits insert at the same position, the earlier edit's text comes first. Text inserted
// into a range that the other edit deletes is kept.
func Transform(earlier, later Edit) (earlier2, later2 Edit) {
	return earlier.rebase(later, true), later.rebase(earlier, false)
}

// rebase adjusts e so that it can be applied after the edit named over. If both insert at the same
// position, e's text goes before the other text if first is true, and after it otherwise.
func (e Edit) rebase(over Edit, first bool) Edit {
	var out Edit
	for _, s := range e {
		if len(s.Insert) > 0 {
			out = append(out, Splice{At: over.shift(s.At, !first), Insert: s.Insert})
		}
		out = over.deleteRemaining(s.At, s.At+s.Delete, out)
	}
	if len(out) == 0 { // an edit always has a splice, even if it has no effect
		out = Edit{{At: over.shift(e[0].At, true)}}
	}
	return out
}

// deleteRemaining appends to out the splices that delete whatever is left of the original range
// [start, end) once e has been applied. Text that e inserted into the range is kept.
func (e Edit) deleteRemaining(start, end int, out Edit) Edit {
	for _, s := range e {
		if s.At >= end {
			break
		}
		if s.At > start {
			out = appendDelete(out, e.shift(start, true), s.At-start)
		}
		start = max(start, s.At+s.Delete)
	}
	if start < end {
		out = appendDelete(out, e.shift(start, true), end-start)
	}
	return out
}

// shift returns where a position ends up after e is applied. If e inserts at exactly that position
// and past is true, the result is the end of the inserted text.
func (e Edit) shift(at int, past bool) int {
	moved := at
	for _, s := range e {
		if s.At > at || s.At == at && !past {
			break
		}
		moved += len(s.Insert) - min(s.Delete, at-s.At)
	}
	return moved
}

// appendDelete appends a deletion, merging it into the last splice if they are adjacent.
func appendDelete(e Edit, at, count int) Edit {
	if n := len(e); n > 0 && e[n-1].At+e[n-1].Delete == at {
		e[n-1].Delete += count
		return e
	}
	return append(e, Splice{At: at, Delete: count})
}
