package main

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/anishathalye/porcupine"
)

// opInput is an operation on an object.
type opInput struct {
	verb  string // increment, get, put, append, list
	key   string
	value string
}

// opOutput is an operation's result. number is a counter value, or the version written or read.
type opOutput struct {
	number int64
	text   string // value of a key, or tokens of a log
}

type opOutcome int

const (
	outcomeUnknown opOutcome = iota // also used while the operation is in flight
	outcomeOK
	outcomeRejected // certainly not applied
	outcomeApplied  // unknown to the client, but found in the final state
)

type opRecord struct {
	client  int
	object  string // class/name
	input   opInput
	output  opOutput
	outcome opOutcome
	started int64 // logical timestamps, all distinct
	ended   int64
}

// opHistory records the operations of all clients for the linearizability check.
type opHistory struct {
	mu    sync.Mutex // guards the following fields
	clock int64
	ops   []opRecord
}

// begin records an invocation and returns its index.
func (l *opHistory) begin(client int, object string, a opInput) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.clock++
	l.ops = append(l.ops, opRecord{client: client, object: object, input: a, started: l.clock})
	return len(l.ops) - 1
}

// end records the result.
func (l *opHistory) end(at int, result opOutput, f opOutcome) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.clock++
	entry := &l.ops[at]
	entry.output, entry.outcome, entry.ended = result, f, l.clock
}

// counts returns the number of operations by outcome.
func (l *opHistory) counts() (known, rejected, unknown int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, entry := range l.ops {
		switch entry.outcome {
		case outcomeOK:
			known++
		case outcomeRejected:
			rejected++
		case outcomeUnknown, outcomeApplied:
			unknown++
		}
	}
	return known, rejected, unknown
}

// resolveUnknown determines which writes with an unknown outcome were applied, by looking for their
// unique values in the object's final write log. This keeps the linearizability search tractable.
// resolveUnknown returns an error if an acknowledged write is missing or misplaced.
func (l *opHistory) resolveUnknown(object string, values []string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	at := make(map[string]int64, len(values))
	for i, value := range values {
		at[value] = int64(i + 1)
	}
	var errs []error
	for i := range l.ops {
		entry := &l.ops[i]
		if entry.object != object || entry.input.value == "" {
			continue
		}
		number, there := at[entry.input.value]
		switch {
		case entry.outcome == outcomeOK && number != entry.output.number:
			errs = append(errs, fmt.Errorf("%s: %s was acknowledged as number %d and is number %d: a write was lost", object,
				entry.input.value, entry.output.number, number))
		case entry.outcome == outcomeUnknown && there:
			entry.outcome, entry.output = outcomeApplied, opOutput{number: number}
		case entry.outcome == outcomeUnknown:
			entry.outcome = outcomeRejected
		}
	}
	if len(errs) > 0 {
		return fmt.Errorf("%w (and %d more)", errs[0], len(errs)-1)
	}
	return nil
}

func (a opInput) isRead() bool { return a.verb == "get" || a.verb == "list" }

// check verifies that each object's history is linearizable. An operation with an unknown outcome
// may take effect at any time after its invocation, or never.
func (l *opHistory) check() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	histories := make(map[string][]porcupine.Operation)
	for _, entry := range l.ops {
		op := porcupine.Operation{ClientId: entry.client, Input: entry.input, Call: entry.started, Output: entry.output, Return: entry.ended}
		switch {
		case entry.outcome == outcomeRejected, entry.outcome == outcomeUnknown && entry.input.isRead():
			continue
		case entry.outcome == outcomeApplied:
			op.Return = l.clock + int64(len(l.ops))
		case entry.outcome == outcomeUnknown:
			// Let the operation return after all others. The checker can then order it last, which is the same
			// as never applying it.
			op.Output, op.Return = nil, l.clock+int64(len(l.ops))
		}
		histories[entry.object] = append(histories[entry.object], op)
	}
	var errs []error
	for _, object := range slices.Sorted(maps.Keys(histories)) {
		class, _, _ := strings.Cut(object, "/")
		model, ok := models()[class]
		if !ok {
			errs = append(errs, fmt.Errorf("object %s: no model for its class", object))
			continue
		}
		if !porcupine.CheckOperations(model, histories[object]) {
			errs = append(errs, fmt.Errorf("object %s: history of %d operations is not linearizable%s", object,
				len(histories[object]), tail(histories[object])))
		}
	}
	return errors.Join(errs...)
}

// tail formats the last operations of a history.
func tail(history []porcupine.Operation) string {
	const most = 12
	var b strings.Builder
	for _, op := range history[max(0, len(history)-most):] {
		fmt.Fprintf(&b, "\n  %d–%d client %d %+v: %+v", op.Call, op.Return, op.ClientId, op.Input, op.Output)
	}
	return b.String()
}

// models returns the sequential specification of each class.
func models() map[string]porcupine.Model {
	return map[string]porcupine.Model{"Counter": model(counterStep), "EventStore": model(logStep), "Probe": model(registerStep)}
}

// modelState is the state of an object in the linearizability model. It holds a counter's value, an
// event log's entries, or a probeObject's two values and version.
type modelState struct {
	number int64
	a, b   string
}

// model builds a porcupine model from a step function.
func model(step func(modelState, opInput) (modelState, opOutput)) porcupine.Model {
	return porcupine.Model{
		Init: func() any { return modelState{} },
		Step: func(state, input, output any) (bool, any) {
			next, want := step(state.(modelState), input.(opInput))
			return output == nil || output.(opOutput) == want, next
		},
	}
}

func counterStep(s modelState, a opInput) (modelState, opOutput) {
	if a.verb == "increment" {
		s.number++
	}
	return s, opOutput{number: s.number}
}

func logStep(s modelState, a opInput) (modelState, opOutput) {
	if a.verb == "list" {
		return s, opOutput{number: s.number, text: s.a}
	}
	s.number++
	s.a += a.value + " "
	return s, opOutput{number: s.number}
}

func registerStep(s modelState, a opInput) (modelState, opOutput) {
	register := &s.a
	if a.key == "b" {
		register = &s.b
	}
	if a.verb == "get" {
		return s, opOutput{number: s.number, text: *register}
	}
	s.number++
	*register = a.value
	return s, opOutput{number: s.number}
}

func TestHistoryResolveUnknown(t *testing.T) {
	l := &opHistory{}
	for _, value := range []string{"x", "y", "z"} {
		l.begin(0, "EventStore/l", opInput{verb: "append", value: value})
	}
	l.end(2, opOutput{number: 1}, outcomeOK)
	if err := l.resolveUnknown("EventStore/l", []string{"z", "y"}); err != nil {
		t.Errorf("resolveUnknown() = %v, want no error", err)
	}
	want := []opOutcome{outcomeRejected, outcomeApplied, outcomeOK}
	for i, entry := range l.ops {
		if entry.outcome != want[i] {
			t.Errorf("outcome of %s = %v, want %v", entry.input.value, entry.outcome, want[i])
		}
	}
	if err := l.check(); err != nil {
		t.Errorf("check() = %v, want no error", err)
	}
	if err := l.resolveUnknown("EventStore/l", []string{"y"}); err == nil {
		t.Error("resolveUnknown() without an acknowledged entry = nil, want an error")
	}
	l.end(1, opOutput{number: 3}, outcomeApplied)
	if err := l.check(); err == nil {
		t.Error("check() with an impossible position = nil, want an error")
	}
}

func TestLinearizabilityChecker(t *testing.T) {
	put, other := opInput{"put", "a", "x"}, opInput{"put", "b", "y"}
	increment, get := opInput{verb: "increment"}, opInput{verb: "get", key: "a"}
	add, list := opInput{verb: "append", value: "x"}, opInput{verb: "list"}
	call := func(object string, a opInput, started, ended, number int64, text string) opRecord {
		return opRecord{object: object, input: a, output: opOutput{number, text}, outcome: outcomeOK, started: started, ended: ended}
	}
	unknown := func(object string, a opInput, started int64) opRecord {
		return opRecord{object: object, input: a, started: started}
	}
	rejected := opRecord{object: "Counter/c", input: increment, outcome: outcomeRejected, started: 1, ended: 2}
	tests := []struct {
		name string
		ops  []opRecord
		want string
	}{
		{"counted", []opRecord{call("Counter/c", increment, 1, 2, 1, ""), call("Counter/c", get, 3, 4, 1, "")}, ""},
		{"at the same time", []opRecord{call("Counter/c", increment, 1, 4, 2, ""), call("Counter/c", increment, 2, 3, 1, "")}, ""},
		{"given twice", []opRecord{call("Counter/c", increment, 1, 2, 1, ""), call("Counter/c", increment, 3, 4, 1, "")}, "Counter/c"},
		{"lost", []opRecord{call("Counter/c", increment, 1, 2, 1, ""), call("Counter/c", get, 3, 4, 0, "")}, "Counter/c"},
		{
			"unknown, later seen",
			[]opRecord{unknown("Counter/c", increment, 1), call("Counter/c", get, 2, 3, 0, ""), call("Counter/c", get, 4, 5, 1, "")},
			"",
		},
		{"unknown, never seen", []opRecord{unknown("Counter/c", increment, 1), call("Counter/c", get, 4, 5, 0, "")}, ""},
		{
			"unknown, seen and gone",
			[]opRecord{unknown("Counter/c", increment, 1), call("Counter/c", get, 2, 3, 1, ""), call("Counter/c", get, 4, 5, 0, "")},
			"Counter/c",
		},
		{"rejected, and seen", []opRecord{rejected, call("Counter/c", get, 4, 5, 1, "")}, "Counter/c"},
		{"unknown read", []opRecord{unknown("Counter/c", get, 1), call("Counter/c", increment, 2, 3, 1, "")}, ""},
		{"stale read", []opRecord{
			call("Probe/p", put, 1, 2, 1, ""), call("Probe/p", other, 3, 4, 2, ""),
			call("Probe/p", get, 5, 6, 1, "x"),
		}, "Probe/p"},
		{"registers", []opRecord{call("Probe/p", put, 1, 2, 1, ""), call("Probe/p", other, 3, 4, 2, ""), call("Probe/p", get, 5, 6, 2, "x")}, ""},
		{"log", []opRecord{call("EventStore/l", add, 1, 2, 1, ""), call("EventStore/l", list, 3, 4, 1, "x ")}, ""},
		{"log that lost an entry", []opRecord{call("EventStore/l", add, 1, 2, 1, ""), call("EventStore/l", list, 3, 4, 0, "")}, "EventStore/l"},
		{"log that forgot and went on", []opRecord{call("EventStore/l", add, 1, 2, 1, ""), call("EventStore/l", add, 3, 4, 1, "")}, "EventStore/l"},
		{"unknown class", []opRecord{call("Clock/x", get, 1, 2, 1, "")}, "no model"},
	}
	for _, test := range tests {
		checkVerdict(t, test.name, (&opHistory{clock: 9, ops: test.ops}).check(), test.want)
	}
}

func checkVerdict(t *testing.T, name string, err error, want string) {
	t.Helper()
	switch {
	case want == "" && err != nil:
		t.Errorf("%s: %v, want no error", name, err)
	case want != "" && (err == nil || !strings.Contains(err.Error(), want)):
		t.Errorf("%s: error %v, want one with %q", name, err, want)
	}
}
