package termhistory

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/internal/field"
)

// historyVersion is the format version of an encoded History.
const historyVersion = 1

// maxSpans limits a history to the newest terms of a log.
const maxSpans = 128

// Span is a run of consecutive log entries that have the same term.
type Span struct {
	Term        uint64
	First, Last uint64 // log indexes, inclusive
	// ID distinguishes two leaderships that used the same term number. It is the time, in Unix
	// nanoseconds, at which the leader appended the term's first entry, or 0 if that is unknown.
	ID uint64
}

// History describes a replica's log, including the part that has been truncated.
type History struct {
	// Spans are in log order. They need not cover the whole log; nothing is known about a gap.
	Spans     []Span
	LastIndex uint64
	// Committed is an index up to which the replica knows its log to be committed.
	Committed uint64
	// Confirmed is set by a leader that has committed an entry of its term and has just heard from
	// a quorum. Only such a leader can prove that its history is the one that the group follows.
	Confirmed bool
}

// TermAt returns the term of the entry at index, or 0 if it is unknown.
func (h History) TermAt(index uint64) uint64 {
	for _, s := range h.Spans {
		if s.First <= index && index <= s.Last {
			return s.Term
		}
	}
	return 0
}

// Conflict returns a log index at which the two histories differ in a way that Raft rules out: one
// term had two leaderships, or different entries are committed at one index. It returns 0 if there
// is no evidence of that. The result does not depend on when the histories were taken.
func (h History) Conflict(other History) (index uint64) {
	committed := min(h.Committed, other.Committed)
	for _, a := range h.Spans {
		for _, b := range other.Spans {
			if a.Term == b.Term && a.ID != 0 && b.ID != 0 && a.ID != b.ID {
				return min(a.First, b.First)
			}
			if first := max(a.First, b.First); a.Term != b.Term && first <= min(a.Last, b.Last, committed) {
				return first
			}
		}
	}
	return 0
}

// lacksCommitted reports whether h is known to lack the last entry that other has committed.
func (h History) lacksCommitted(other History) bool {
	mine, theirs := h.TermAt(other.Committed), other.TermAt(other.Committed)
	return h.LastIndex < other.Committed || mine != 0 && theirs != 0 && mine != theirs
}

// mayLead reports whether h, the history of the leader of term, has what Raft guarantees a leader to
// have: the follower's committed entries, and the start of any entries of its own term. A new leader
// sends requests before it has logged an entry of its term, so Conflict alone would miss a follower
// with entries of another leadership. An outdated history can also fail; the leader then retries.
func (h History) mayLead(term uint64, follower History) bool {
	ofTerm := func(s Span) bool { return s.Term == term }
	if slices.ContainsFunc(follower.Spans, ofTerm) && !slices.ContainsFunc(h.Spans, ofTerm) {
		return false
	}
	return !h.lacksCommitted(follower)
}

// Encode returns a version byte, a flag byte, and unsigned varints: the last index, the committed
// index, the number of spans, and the four fields of each span.
func (h History) Encode() []byte {
	data := []byte{historyVersion, 0}
	if h.Confirmed {
		data[1] = 1
	}
	for _, n := range []uint64{h.LastIndex, h.Committed, uint64(len(h.Spans))} {
		data = binary.AppendUvarint(data, n)
	}
	for _, s := range h.Spans {
		for _, n := range []uint64{s.Term, s.First, s.Last, s.ID} {
			data = binary.AppendUvarint(data, n)
		}
	}
	return data
}

// Decode is the inverse of History.Encode.
func Decode(data []byte) (History, error) {
	r := field.NewReader(data)
	if version := r.Byte(); !r.Failed() && version != historyVersion {
		return History{}, fmt.Errorf("cluster: decode term history of version %d: %w", version, codec.ErrUnknownVersion)
	}
	flag := r.Byte()
	h := History{Confirmed: flag == 1, LastIndex: r.Uvarint(), Committed: r.Uvarint()}
	count := r.Uvarint()
	if flag > 1 || count > maxSpans {
		r.Fail()
	}
	var previous Span
	for i := uint64(0); i < count && !r.Failed(); i++ {
		s := Span{Term: r.Uvarint(), First: r.Uvarint(), Last: r.Uvarint(), ID: r.Uvarint()}
		if s.Term == 0 || s.First <= previous.Last || s.Last < s.First {
			r.Fail()
		}
		h.Spans, previous = append(h.Spans, s), s
	}
	if !r.Done() {
		return History{}, fmt.Errorf("cluster: decode term history: %w", codec.ErrCorrupt)
	}
	return h, nil
}

// upTo returns a copy of the spans without the entries after index.
func upTo(spans []Span, index uint64) []Span {
	var kept []Span
	for _, s := range spans {
		if s.First <= index {
			s.Last = min(s.Last, index)
			kept = append(kept, s)
		}
	}
	return kept
}
