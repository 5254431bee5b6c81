package builtin

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/cmd/chaos/workload"
	"github.com/holdfast-dev/holdfast/internal/history"
)

// Workloads returns all of them.
func Workloads() []workload.Workload {
	return []workload.Workload{
		counter{counters}, events{logs}, register{}, transfers{}, steps{}, awaits{}, locks{}, chat{rooms}, documents{}, alarms{},
	}
}

// Counters returns the workload "counter" with so many objects.
func Counters(objects int) workload.Workload { return counter{objects} }

// Events returns the workload "events" with so many objects.
func Events(objects int) workload.Workload { return events{objects} }

// Chat returns the workload "chat" with so many rooms.
func Chat(rooms int) workload.Workload { return chat{rooms} }

// Classes returns what the workloads need besides the classes that every node has.
func Classes() map[string]actor.Class {
	return map[string]actor.Class{classAlarms: {New: newAlarmClock}, classSteps: {New: newWalker}, classAwaits: {New: newDelayedCounters}}
}

// byObject returns the calls of each object, and the objects in order.
func byObject(calls []workload.Op) (objects []string, of map[string][]workload.Op) {
	of = make(map[string][]workload.Op)
	for _, o := range calls {
		if of[o.Object] == nil {
			objects = append(objects, o.Object)
		}
		of[o.Object] = append(of[o.Object], o)
	}
	slices.Sort(objects)
	return objects, of
}

// answer reads an object's answer; the zero value if it is none.
func answer[T any](o workload.Op) (value T) {
	if o.OK() {
		_ = json.Unmarshal([]byte(o.Answer), &value) // what is no JSON has no field that a check could miss
	}
	return value
}

// moment turns a time of a run into one that the checkers of histories know.
func moment(d time.Duration) time.Time { return time.Unix(1, 0).Add(d) }

// known turns a call into what the checkers of histories know of it. Its number is set if it was acknowledged.
func known(o workload.Op, token string, read bool, number int64) history.Op {
	h := history.Op{Object: o.Object, Token: token, Read: read, Begun: moment(o.Begun), Refused: o.Outcome == workload.Refused}
	if o.OK() {
		h.Ended, h.Number = moment(o.Ended), number
	}
	return h
}

// anomalies turns what a checker of histories has found into what a report shows. calls are those of the object. What
// shows it is two calls that contradict each other, or one and what was read in the end.
func anomalies(object string, found history.Violations, calls []workload.Op) (all []workload.Anomaly) {
	last := slices.IndexFunc(calls, func(o workload.Op) bool { return o.Final && o.OK() })
	for _, v := range found {
		a := workload.Anomaly{Object: object, Text: strings.TrimPrefix(v.Error(), object+": ")}
		for _, o := range calls {
			if begun := moment(o.Begun); begun.Equal(v.Op.Begun) || begun.Equal(v.Other.Begun) {
				a.Ops = append(a.Ops, o.Number)
			}
		}
		if last >= 0 && len(a.Ops) < 2 {
			a.Ops = append(a.Ops, calls[last].Number)
		}
		all = append(all, a)
	}
	return all
}

// unreadable is the anomaly of an object whose end nobody could read.
func unreadable(object string) workload.Anomaly {
	return workload.Anomaly{Object: object, Text: "nobody could read what is left of it", Undecided: true}
}

// failed returns an error if a call that had to be answered was not.
func failed(o workload.Op) error {
	if o.OK() {
		return nil
	}
	return fmt.Errorf("%s of %s: %s, %d %s", o.Call, o.Object, o.Outcome, o.Status, o.Cause)
}

const (
	get  = http.MethodGet
	post = http.MethodPost
)
