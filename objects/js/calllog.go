package js

import (
	"crypto/sha256"
	"encoding/binary"

	"github.com/holdfast-dev/holdfast/actor/idempotency"
	"github.com/holdfast-dev/holdfast/objects/js/builtin"
)

// callLogView compares the calls of one attempt with the part of the call log that it has read. See
// "Idempotency keys behind a Worker" in DESIGN.md.
type callLogView struct {
	counts map[callDigest]uint64   // how often the attempt has made each call
	made   map[builtin.CallID]bool // the calls of the attempt

	records    int                                    // the number of records read
	complete   bool                                   // the latest read has found no further record
	logged     map[builtin.CallID]idempotency.CallKey // their calls
	keys       map[idempotency.CallKey]bool           // the derived keys among them
	unrepeated int                                    // the logged calls with a key that the attempt has not made
}

func newCallLogView() callLogView {
	return callLogView{
		counts: make(map[callDigest]uint64), made: make(map[builtin.CallID]bool),
		logged: make(map[builtin.CallID]idempotency.CallKey), keys: make(map[idempotency.CallKey]bool),
	}
}

// addCall records that the attempt has made a call, and returns its ID. Identical calls are told
// apart by their number.
func (l *callLogView) addCall(digest callDigest) builtin.CallID {
	l.counts[digest]++
	sum := sha256.Sum256(binary.BigEndian.AppendUint64(digest[:], l.counts[digest]))
	id := builtin.CallID(sum[:])
	l.made[id] = true
	if l.logged[id] != (idempotency.CallKey{}) {
		l.unrepeated--
	}
	return id
}

// addRecord records the next record of the log. An empty one means that the log has ended.
func (l *callLogView) addRecord(calls []builtin.LoggedCall) {
	if l.complete = len(calls) == 0; l.complete {
		return
	}
	l.records++
	for _, c := range calls {
		if l.logged[c.ID] = c.Key; c.Key == (idempotency.CallKey{}) {
			continue
		}
		if l.keys[c.Key] = true; !l.made[c.ID] {
			l.unrepeated++
		}
	}
}

func (l *callLogView) has(id builtin.CallID) bool {
	_, ok := l.logged[id]
	return ok
}
