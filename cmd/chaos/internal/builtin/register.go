package builtin

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/holdfast-dev/holdfast/cmd/chaos/workload"
)

const (
	busyRegisters  = 4
	quietRegisters = 8
	quietRatio     = 6 // one in this many requests goes to a rarely written register
)

// registerWorkload checks that compare-and-set registers are linearizable.
//
// Half of the clients only read, each from a fixed register through a fixed node. They detect a
// former owner that serves stale data. Their registers are rarely written, because during a pending
// write the output gate would hold back the stale response and hide the bug.
type registerWorkload struct{}

func (registerWorkload) Name() string { return "register" }

// CheckLive looks only for stale reads, because the full linearizability check can be slow.
func (registerWorkload) CheckLive(recorded []workload.Op) (found []workload.Anomaly) {
	objects, opsOf := byObject(recorded)
	for _, object := range objects {
		if a, ok := findStaleRead(opsOf[object]); ok {
			a.Object = object
			found = append(found, a)
		}
	}
	return found
}

// Guarantee implements workload.GuaranteeDescriber.
func (registerWorkload) Guarantee() string {
	return "All operations are linearizable."
}

func (registerWorkload) Run(ctx context.Context, c *workload.Client) {
	if c.Number()%2 == 1 {
		readOnly(ctx, c)
		return
	}
	versions := make(map[string]int64) // last versions that this client saw
	for c.Pace(ctx) {
		number := c.Random().IntN(busyRegisters)
		if c.Random().IntN(quietRatio) == 0 {
			number = busyRegisters + c.Random().IntN(quietRegisters)
		}
		object, err := c.Object(ctx, classEvents, number)
		if err != nil {
			return
		}
		if _, read := versions[object]; !read || c.Random().IntN(4) == 0 {
			if o := c.Do(ctx, object, get, versionOnlyPath, ""); o.OK() {
				versions[object] = decode[eventLogPage](o).CurrentVersion
			}
			continue
		}
		o := c.Do(ctx, object, post, "/events", fmt.Sprintf(`{"eventType":"set","expectedVersion":%d}`, versions[object]))
		if o.OK() {
			versions[object]++
		} else {
			delete(versions, object)
		}
	}
}

// versionOnlyPath requests an empty range of events, which returns only the current version.
const versionOnlyPath = "/events?from=2147483647"

func readOnly(ctx context.Context, c *workload.Client) {
	for c.Pace(ctx) {
		object, err := c.Object(ctx, classEvents, busyRegisters+c.Number()/2%quietRegisters)
		if err != nil {
			return
		}
		c.ResetEndpoint()
		c.Do(ctx, object, get, versionOnlyPath, "")
	}
}

// Read does nothing: the check needs no final state.
func (registerWorkload) Read(context.Context, *workload.Client) error { return nil }

// registerInput is the input of an operation in the linearizability model.
type registerInput struct {
	read     bool
	expected int64
}

type registerOutput struct {
	conflict bool
	version  int64 // the version that the operation read or wrote
}

func (r registerWorkload) Check(recorded []workload.Op) []workload.Anomaly {
	// Report a stale read if there is one, because it is easier to understand than a linearizability failure.
	found := r.CheckLive(recorded)
	rest := slices.DeleteFunc(slices.Clone(recorded), func(o workload.Op) bool {
		return slices.ContainsFunc(found, func(a workload.Anomaly) bool { return a.Object == o.Object })
	})
	return append(found, checkLinearizable(rest)...)
}

// findStaleRead finds an operation that returned an outdated version. A version is outdated if a
// newer one had been returned before the operation started.
func findStaleRead(recorded []workload.Op) (found workload.Anomaly, ok bool) {
	type observation struct {
		workload.Op

		version int64
	}
	var all []observation
	for _, o := range recorded {
		if o.OK() {
			a := decode[struct{ Version, CurrentVersion int64 }](o)
			all = append(all, observation{o, a.Version + a.CurrentVersion})
		}
	}
	byEnd := slices.SortedFunc(slices.Values(all), func(a, b observation) int { return cmp.Compare(a.End, b.End) })
	var newest observation
	for _, t := range all {
		for ; len(byEnd) > 0 && byEnd[0].End < t.Start; byEnd = byEnd[1:] {
			if byEnd[0].version > newest.version {
				newest = byEnd[0]
			}
		}
		if t.version < newest.version {
			return workload.Anomaly{
				Ops: []int{newest.Number, t.Number},
				Text: fmt.Sprintf("version %d was returned through %s, %v after version %d had been returned through %s",
					t.version, t.Node, (t.Start - newest.End).Round(time.Millisecond), newest.version, newest.Node),
			}, true
		}
	}
	return workload.Anomaly{}, false
}

func checkLinearizable(recorded []workload.Op) []workload.Anomaly {
	model := porcupine.Model{
		Init: func() any { return int64(0) },
		Step: func(state, input, output any) (bool, any) {
			version, in := state.(int64), input.(registerInput) //nolint:errcheck // the types are of this model
			fits := in.expected == version
			out, responded := output.(registerOutput)
			switch {
			case in.read:
				return !responded || out.version == version, version
			case !responded && fits:
				return true, version + 1
			case !responded:
				return true, version
			case out.conflict:
				return !fits, version
			}
			return fits && out.version == version+1, version + 1
		},
		DescribeOperation: func(input, output any) string {
			in := input.(registerInput) //nolint:errcheck // as above
			if in.read {
				return fmt.Sprintf("read → %+v", output)
			}
			return fmt.Sprintf("set if %d → %+v", in.expected, output)
		},
	}
	input := func(o workload.Op) any {
		if strings.HasPrefix(o.Request, get) {
			return registerInput{read: true}
		}
		var body struct{ ExpectedVersion int64 }
		_ = json.Unmarshal([]byte(o.Body), &body) // encoded by Run
		return registerInput{expected: body.ExpectedVersion}
	}
	output := func(o workload.Op) any {
		got := decode[struct{ Version, CurrentVersion int64 }](o)
		return registerOutput{o.Status == http.StatusConflict, got.Version + got.CurrentVersion}
	}
	return workload.Linearizable(recorded, model, input, output)
}
