package builtin

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/cmd/chaos/workload"
	"github.com/holdfast-dev/holdfast/cmd/internal/loadclient"
)

const (
	classSteps  = "ChaosSteps"
	stepObjects = 4
	betweenStep = 20 * time.Millisecond
)

// steps makes calls that write, wait, and write again, under an Idempotency-Key: when the owner dies in between, a call
// that is sent again must not begin a second time.
type steps struct{}

func (steps) Name() string { return "steps" }

// Promise implements workload.Promiser.
func (steps) Promise() string {
	return "A call under an Idempotency-Key that has begun never begins again."
}

func (steps) Run(ctx context.Context, c *workload.Client) {
	for n := 0; c.Rest(ctx); n++ {
		object, err := c.Object(ctx, classSteps, c.Random().IntN(stepObjects))
		if err != nil {
			return
		}
		name := fmt.Sprintf("%d-%d", c.Number(), n)
		c.Once(ctx, "chaos-steps-"+name, object, post, "/go?name="+name, "")
	}
}

func (steps) Read(ctx context.Context, c *workload.Client) error {
	for i := range stepObjects {
		object, err := c.Object(ctx, classSteps, i)
		if err != nil {
			return err
		}
		if o := c.Persist(ctx, object, get, "/gone", ""); !o.OK() {
			return failed(o)
		}
	}
	return nil
}

// gone is how often each of the two steps of a call was made.
type gone struct{ First, Second int }

func (steps) Check(calls []workload.Op) (found []workload.Anomaly) {
	objects, of := byObject(calls)
	for _, object := range objects {
		var last map[string]gone
		sent := make(map[string][]int)
		done := make(map[string]bool)
		for _, o := range of[object] {
			if o.Final {
				last = answer[map[string]gone](o)
				continue
			}
			sent[o.Call] = append(sent[o.Call], o.Number)
			done[o.Call] = done[o.Call] || o.OK()
		}
		if last == nil {
			found = append(found, unreadable(object))
			continue
		}
		for call, ops := range sent {
			made := last[call[len(post+" /go?name="):]]
			text := ""
			switch {
			case made.First > 1 || made.Second > 1:
				text = fmt.Sprintf("%s under one key began %d times and ended %d times", call, made.First, made.Second)
			case done[call] && made != gone{1, 1}:
				text = fmt.Sprintf("%s was acknowledged, but made its first step %d times and its second %d times", call, made.First, made.Second)
			case made.Second > made.First:
				text = fmt.Sprintf("the first step of %s is lost, and its second is not", call)
			}
			if text != "" {
				found = append(found, workload.Anomaly{Object: object, Ops: ops, Text: text})
			}
		}
	}
	return found
}

// walker is an object whose calls take two steps.
//
//	POST /go?name=…  {}
//	GET  /gone       {name:{"First":times,"Second":times}}
//
// Storage: "gone/<name>".
type walker struct{ state *actor.State }

func newWalker(_ context.Context, state *actor.State) (http.Handler, error) {
	return &walker{state}, nil
}

// ServeHTTP implements http.Handler.
func (w *walker) ServeHTTP(out http.ResponseWriter, r *http.Request) {
	var value any = struct{}{}
	var err error
	if r.URL.Path == "/go" {
		err = w.walk(r.Context(), "gone/"+r.FormValue("name"))
	} else {
		value, err = w.gone(r.Context())
	}
	if err != nil {
		panic(err) // the runtime answers, and undoes what was written
	}
	out.Header().Set("Content-Type", "application/json")
	json.NewEncoder(out).Encode(value) //nolint:errcheck // the client is gone
}

func (w *walker) walk(ctx context.Context, key string) error {
	storage := w.state.Storage()
	made, _, err := actor.Get[gone](ctx, storage, key)
	if err != nil {
		return err
	}
	made.First++
	if err := actor.Put(ctx, storage, key, made); err != nil {
		return err
	}
	err = w.state.Outside(ctx, func(ctx context.Context) error {
		loadclient.Pause(ctx, betweenStep)
		return nil
	})
	if err != nil {
		return err
	}
	made.Second++
	return actor.Put(ctx, storage, key, made)
}

func (w *walker) gone(ctx context.Context) (map[string]gone, error) {
	entries, err := actor.List[gone](ctx, w.state.Storage(), actor.ListOptions{Prefix: "gone/"})
	all := make(map[string]gone, len(entries))
	for _, e := range entries {
		all[e.Key[len("gone/"):]] = e.Value
	}
	return all, err
}
