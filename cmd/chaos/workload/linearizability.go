package workload

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sort"
	"time"

	"github.com/anishathalye/porcupine"
)

// searchTimeout limits the linearizability check of one object. After a timeout, the result is undecided.
const searchTimeout = 20 * time.Second

// Linearizable checks that each object's history is linearizable with respect to model. For each
// object that fails, it returns an anomaly that shows the shortest failing prefix of the history.
//
// The input and output functions convert an operation to the arguments of model.Step. If an
// operation's outcome is unknown, Step gets a nil output and must accept it. Such an operation may
// take effect at any time after it started.
func Linearizable(history []Op, model porcupine.Model, input, output func(Op) any) (found []Anomaly) {
	objects := make(map[string][]Op)
	for _, o := range history {
		if o.Outcome != Rejected {
			objects[o.Object] = append(objects[o.Object], o)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(objects)) {
		ops := objects[name]
		ordered := func(ops []Op) porcupine.CheckResult {
			return porcupine.CheckOperationsTimeout(model, operations(ops, input, output), searchTimeout)
		}
		switch ordered(ops) {
		case porcupine.Ok:
			continue
		case porcupine.Unknown:
			text := fmt.Sprintf("the linearizability check of %d operations timed out after %v", len(ops), searchTimeout)
			found = append(found, Anomaly{Object: name, Text: text, Undecided: true})
			continue
		case porcupine.Illegal:
		}
		// Find the shortest failing prefix by binary search. This works because every prefix of a
		// linearizable history is linearizable.
		slices.SortFunc(ops, func(a, b Op) int { return int(a.End - b.End) })
		shortest := sort.Search(len(ops)-1, func(i int) bool { return ordered(upTo(ops, i)) == porcupine.Illegal })
		ops = upTo(ops, shortest)
		found = append(found, Anomaly{
			Object: name, Ops: numbers(ops), Visualization: visualize(model, operations(ops, input, output)),
			Text: fmt.Sprintf("no order of %d operations explains their responses; the last is %s", len(ops), ops[shortest].Request),
		})
	}
	return found
}

// upTo returns the history at the moment when ops[last] ended. Operations that were still in flight
// are marked Unknown. ops must be sorted by End.
func upTo(ops []Op, last int) []Op {
	known := slices.Clone(ops[:last+1])
	for _, o := range ops[last+1:] {
		if o.Start <= ops[last].End {
			o.Outcome = Unknown
			known = append(known, o)
		}
	}
	return known
}

func operations(ops []Op, input, output func(Op) any) []porcupine.Operation {
	var last time.Duration
	for _, o := range ops {
		last = max(last, o.End)
	}
	all := make([]porcupine.Operation, len(ops))
	for i, o := range ops {
		all[i] = porcupine.Operation{Input: input(o), Call: int64(o.Start), Return: int64(o.End)}
		if o.Outcome == Unknown {
			all[i].Return = int64(last + 1)
		} else {
			all[i].Output = output(o)
		}
	}
	return all
}

// assignRows packs operations into as few rows of the visualization as possible. A client may need
// several rows, because an operation with an unknown outcome overlaps the client's later operations.
func assignRows(ops []porcupine.Operation) []porcupine.Operation {
	slices.SortFunc(ops, func(a, b porcupine.Operation) int { return cmp.Compare(a.Call, b.Call) })
	var ends []int64 // end of the last operation in each row
	for i, o := range ops {
		row := slices.IndexFunc(ends, func(end int64) bool { return end < o.Call })
		if row < 0 {
			row, ends = len(ends), append(ends, 0)
		}
		ops[i].ClientId, ends[row] = row, o.Return
	}
	return ops
}

func numbers(ops []Op) []int {
	all := make([]int, len(ops))
	for i, o := range ops {
		all[i] = o.Number
	}
	return all
}

func visualize(model porcupine.Model, ops []porcupine.Operation) string {
	_, info := porcupine.CheckOperationsVerbose(model, assignRows(ops), searchTimeout)
	var page bytes.Buffer
	if err := porcupine.Visualize(model, info, &page); err != nil {
		return ""
	}
	return page.String()
}
