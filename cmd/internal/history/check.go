package history

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
)

// ViolationKind classifies a violation.
type ViolationKind int

// Kinds of violations.
const (
	Lost      ViolationKind = iota // an acknowledged write is missing
	Duplicate                      // a number was returned twice, or a write took effect twice
	Stale                          // a read missed a write that had already been acknowledged or seen by another read
	Reordered                      // two writes took effect in the opposite of their real-time order
	Invalid                        // a response is impossible for another reason
)

// ViolationError describes a result that a linearizable object cannot produce.
type ViolationError struct {
	Kind  ViolationKind
	Op    Op // the operation that shows the violation, if any
	Other Op // the operation that Op contradicts; zero if Op contradicts the final state
	text  string
}

// Error implements error.
func (v ViolationError) Error() string { return v.text }

// Violations lists the violations in the history of one object.
type Violations []ViolationError

// Err joins the violations into one error. It returns nil if there are none.
func (v Violations) Err() error {
	errs := make([]error, len(v))
	for i := range v {
		errs[i] = v[i]
	}
	return errors.Join(errs...)
}

func (v *Violations) add(kind ViolationKind, o Op, format string, args ...any) {
	*v = append(*v, ViolationError{Kind: kind, Op: o, text: fmt.Sprintf(format, args...)})
}

// against records the operation that the most recent violation contradicts.
func (v Violations) against(other Op) { v[len(v)-1].Other = other }

// CheckCounter checks the history of a counter that went from 0 to value. No number may be returned
// twice or lost. Each operation must see all increments that were acknowledged before it began.
func CheckCounter(ops []Op, value int64) Violations {
	var found Violations
	sent := 0
	var writes, done []Op
	for _, o := range ops {
		if !o.Read {
			sent++
		}
		if o.Acknowledged() {
			done = append(done, o)
			if !o.Read {
				writes = append(writes, o)
			}
		}
	}
	slices.SortStableFunc(writes, func(a, b Op) int { return cmp.Compare(a.Number, b.Number) })
	for i, o := range writes {
		if i > 0 && o.Number == writes[i-1].Number {
			found.add(Duplicate, o, "%s: number %d was returned twice", o.Object, o.Number)
			found.against(writes[i-1])
		}
		if o.Number < 1 || o.Number > int64(sent) {
			found.add(Invalid, o, "%s: number %d is impossible after %d increments", o.Object, o.Number, sent)
		}
		if o.Number > value {
			found.add(Lost, o, "%s: number %d was acknowledged, the counter is at %d: a write was lost", o.Object, o.Number, value)
		}
	}
	if value < int64(len(writes)) || value > int64(sent) {
		found.add(Invalid, Op{}, "counter is at %d after %d to %d increments", value, len(writes), sent)
	}
	return append(found, checkOrder(inOrder(done))...)
}

// inOrder sorts operations into their only possible linearization: by number, writes before reads.
func inOrder(done []Op) []Op {
	slices.SortStableFunc(done, func(a, b Op) int {
		return cmp.Or(cmp.Compare(a.Number, b.Number), cmp.Compare(readsLast(a), readsLast(b)), a.Started.Compare(b.Started))
	})
	return done
}

func readsLast(o Op) int {
	if o.Read {
		return 1
	}
	return 0
}

// LogEntry is an entry of a log.
type LogEntry struct {
	Token  string
	Number int64 // 0 if the log does not number its entries
}

// CheckLog checks the history of an append-only log against its final entries. Every acknowledged
// write must appear exactly once, in real-time order, with the number that its client received. No
// read may be stale. For a read, Op.Number is the number of the newest entry that it saw.
func CheckLog(ops []Op, log []LogEntry) Violations {
	var found Violations
	byToken := make(map[string]Op, len(ops))
	var reads []Op
	for _, o := range ops {
		switch {
		case !o.Read:
			byToken[o.Token] = o
		case o.Acknowledged():
			reads = append(reads, o)
		}
	}
	seen := make(map[string]bool, len(log))
	var done []Op
	for i, e := range log {
		o, ok := byToken[e.Token]
		if !ok {
			found.add(Invalid, Op{}, "entry %d, %q, was never appended", i+1, e.Token)
			continue
		}
		switch {
		case seen[e.Token]:
			found.add(Duplicate, o, "%s: %q appears twice", o.Object, e.Token)
		case e.Number != 0 && e.Number != int64(i+1):
			found.add(Invalid, o, "%s: entry %d has number %d", o.Object, i+1, e.Number)
		case o.Number != 0 && o.Number != e.Number:
			found.add(Lost, o, "%s: %q was acknowledged as %d and is number %d", o.Object, e.Token, o.Number, e.Number)
		}
		seen[e.Token] = true
		o.Number = int64(i + 1) // the actual position, whatever the client was told
		done = append(done, o)
	}
	for _, o := range ops {
		if !o.Read && o.Acknowledged() && !seen[o.Token] {
			if o.Number < 1 || o.Number > int64(len(log)) {
				found.add(Lost, o, "%s: %q was acknowledged and is lost: it is not among the %d entries", o.Object, o.Token, len(log))
				continue
			}
			instead := log[o.Number-1].Token
			found.add(Lost, o, "%s: %q was acknowledged and is lost: its number %d was assigned to %q", o.Object, o.Token, o.Number, instead)
			found.against(byToken[instead])
		}
	}
	for _, o := range reads {
		if o.Number > int64(len(log)) {
			found.add(Lost, o, "%s: entry %d was read, the log has %d", o.Object, o.Number, len(log))
		}
	}
	return append(found, checkOrder(inOrder(append(done, reads...)))...)
}

// checkOrder finds operations that took effect out of real-time order. done must be in
// linearization order.
func checkOrder(done []Op) Violations {
	var found Violations
	var earliestEnd *Op // of the operations after done[i], the one that was acknowledged first
	for i := len(done) - 1; i >= 0; i-- {
		o := &done[i]
		if earliestEnd != nil && earliestEnd.Ended.Before(o.Started) {
			switch {
			case o.Read:
				found.add(Stale, *o, "%s: a read saw %d when %d had been acknowledged before it began", o.Object, o.Number, earliestEnd.Number)
			case earliestEnd.Read:
				found.add(Invalid, *o, "%s: a read saw %d before its write began", o.Object, earliestEnd.Number)
			default:
				found.add(Reordered, *o, "%s: %d %q took effect after %d %q, which began when it had been acknowledged",
					o.Object, earliestEnd.Number, earliestEnd.Token, o.Number, o.Token)
			}
			found.against(*earliestEnd)
		}
		if o.Acknowledged() && (earliestEnd == nil || o.Ended.Before(earliestEnd.Ended)) {
			earliestEnd = o
		}
	}
	return found
}
