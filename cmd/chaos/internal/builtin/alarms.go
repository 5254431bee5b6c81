package builtin

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/cmd/chaos/workload"
)

const (
	classAlarms  = "ChaosAlarms"
	alarmObjects = 8
	// maxAlarmLateness is how late an alarm may fire. It allows time for a failover, and for the
	// new owner to work through the overdue alarms.
	maxAlarmLateness = 30 * time.Second
	maxAlarmDelay    = 5 * time.Second
)

// alarmWorkload checks that no alarm is early, lost or very late.
type alarmWorkload struct{}

func (alarmWorkload) Name() string { return "alarms" }

// Guarantee implements workload.GuaranteeDescriber.
func (alarmWorkload) Guarantee() string {
	return "Every alarm fires promptly, and never early."
}

func (alarmWorkload) Run(ctx context.Context, c *workload.Client) {
	for n := 0; c.Pace(ctx); n++ {
		number := c.Random().IntN(alarmObjects)
		if c.Number() == 0 && n%2 == 0 {
			number = alarmObjects + n // use this object only once: setting another alarm would hide a lost one
		}
		object, err := c.Object(ctx, classAlarms, number)
		if err != nil {
			return
		}
		in := time.Duration(c.Random().Int64N(int64(maxAlarmDelay)))
		c.Do(ctx, object, post, fmt.Sprintf("/set?name=%d-%d&in=%d", c.Number(), n, in.Milliseconds()), "")
	}
}

// Read waits until the pending alarms have fired, and reads how late each one was.
func (alarmWorkload) Read(ctx context.Context, c *workload.Client) error {
	deadline := c.Now() + maxAlarmDelay + maxAlarmLateness
	for _, object := range c.Objects() {
		for {
			o := c.DoWithRetry(ctx, object, get, "/fired", "")
			if !o.OK() {
				return opError(o)
			}
			if decode[alarmReport](o).Waiting == 0 || c.Now() > deadline || !c.Pace(ctx) {
				break
			}
		}
	}
	return nil
}

// alarmReport holds the number of pending alarms, and the lateness of each fired alarm in
// milliseconds.
type alarmReport struct {
	Waiting int              `json:"waiting"`
	Late    map[string]int64 `json:"late"`
}

func (alarmWorkload) Check(recorded []workload.Op) (found []workload.Anomaly) {
	objects, opsOf := byObject(recorded)
	for _, object := range objects {
		var last *alarmReport
		for _, o := range opsOf[object] {
			if o.Final && o.OK() {
				r := decode[alarmReport](o)
				last = &r
			}
		}
		if last == nil {
			found = append(found, unreadable(object))
			continue
		}
		for _, o := range opsOf[object] {
			if o.Final || !o.OK() {
				continue
			}
			name := decode[struct{ Name string }](o).Name
			late, there := last.Late[name]
			text := ""
			switch {
			case !there:
				text = fmt.Sprintf("alarm %s was set and has not fired", name)
			case late < 0:
				text = fmt.Sprintf("alarm %s fired %d ms early", name, -late)
			case tooLate(recorded, o, time.Duration(late)*time.Millisecond):
				text = fmt.Sprintf("alarm %s fired %d ms late", name, late)
			}
			if text != "" {
				found = append(found, workload.Anomaly{Object: object, Text: text, Ops: []int{o.Number}})
			}
		}
	}
	return found
}

// tooLate reports whether an alarm fired more than maxAlarmLateness after its due time. Periods in
// which all of the workload's requests failed do not count toward the lateness.
func tooLate(recorded []workload.Op, set workload.Op, late time.Duration) bool {
	from, to := set.Start, set.End+maxAlarmDelay+late
	responded, failing := from, false
	for _, o := range recorded {
		if late <= maxAlarmLateness {
			break
		}
		if o.Outcome != workload.Done {
			failing = true
			continue
		}
		if failing {
			late -= max(0, min(o.End, to)-responded)
		}
		responded, failing = max(responded, o.End), false
	}
	return late > maxAlarmLateness
}

// multiAlarmObject implements many named alarms on top of the single alarm that an object has.
//
//	POST /set?name=…&in=milliseconds  {"name":…}
//	GET  /fired                       {"waiting":n,"late":{name:milliseconds}}
//
// The storage key "due/<name>" holds a named alarm's due time, and "late/<name>" holds how late it
// fired. The key "armed" holds the time to which the object's own alarm is set.
type multiAlarmObject struct{ storage actor.Storage }

func newMultiAlarmObject(_ context.Context, state actor.State) (http.Handler, error) {
	return &multiAlarmObject{state.Storage()}, nil
}

// ServeHTTP implements http.Handler.
func (a *multiAlarmObject) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var value any
	var err error
	if r.URL.Path == "/set" {
		value, err = a.set(r.Context(), r.FormValue("name"), r.FormValue("in"))
	} else {
		value, err = a.report(r.Context())
	}
	if err != nil {
		panic(err) // panicking makes the runtime discard the event's writes
	}
	w.Header().Set("Content-Type", "application/json")
	json.NewEncoder(w).Encode(value) //nolint:errcheck // the client is gone
}

func (a *multiAlarmObject) set(ctx context.Context, name, in string) (any, error) {
	after, err := strconv.ParseInt(in, 10, 64)
	if err != nil {
		return nil, err
	}
	if err := actor.Put(ctx, a.storage, "due/"+name, time.Now().UnixMilli()+after); err != nil {
		return nil, err
	}
	return map[string]string{"name": name}, a.arm(ctx)
}

// arm sets the alarm to the earliest due time.
func (a *multiAlarmObject) arm(ctx context.Context) error {
	due, err := actor.List[int64](ctx, a.storage, actor.ListOptions{Prefix: "due/"})
	if err != nil || len(due) == 0 {
		return err
	}
	first := due[0].Value
	for _, d := range due {
		first = min(first, d.Value)
	}
	if err := actor.Put(ctx, a.storage, "armed", first); err != nil {
		return err
	}
	return a.storage.SetAlarm(ctx, time.UnixMilli(first))
}

// Alarm fires all named alarms that are due. It also fires the one that the object's alarm was set
// for, even if that one is not due yet. An early call is therefore recorded as a negative lateness.
func (a *multiAlarmObject) Alarm(ctx context.Context, _ actor.AlarmInfo) error {
	due, err := actor.List[int64](ctx, a.storage, actor.ListOptions{Prefix: "due/"})
	if err != nil {
		return err
	}
	armed, _, err := actor.Get[int64](ctx, a.storage, "armed")
	if err != nil {
		return err
	}
	now := time.Now().UnixMilli()
	for _, d := range due {
		if d.Value > max(now, armed) {
			continue
		}
		if _, err := a.storage.Delete(ctx, d.Key); err != nil {
			return err
		}
		if err := actor.Put(ctx, a.storage, "late/"+d.Key[len("due/"):], now-d.Value); err != nil {
			return err
		}
	}
	return a.arm(ctx)
}

func (a *multiAlarmObject) report(ctx context.Context) (any, error) {
	waiting, err := actor.List[int64](ctx, a.storage, actor.ListOptions{Prefix: "due/"})
	if err != nil {
		return nil, err
	}
	late, err := listByName[int64](ctx, a.storage, "late/")
	return alarmReport{Waiting: len(waiting), Late: late}, err
}
