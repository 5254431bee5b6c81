package builtin

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/cmd/chaos/workload"
	"github.com/holdfast-dev/holdfast/internal/retry"
)

const (
	classSteps  = "ChaosSteps"
	stepObjects = 4
	betweenStep = 20 * time.Millisecond
)

// interruptedHandlerWorkload sends requests with idempotency keys. The handler writes, waits and
// writes again. If the owner fails between the writes, a retry must not start the handler again.
type interruptedHandlerWorkload struct{}

func (interruptedHandlerWorkload) Name() string { return "steps" }

// Guarantee implements workload.GuaranteeDescriber.
func (interruptedHandlerWorkload) Guarantee() string {
	return "A request with an idempotency key starts at most once."
}

func (interruptedHandlerWorkload) Run(ctx context.Context, c *workload.Client) {
	for n := 0; c.Pace(ctx); n++ {
		object, err := c.Object(ctx, classSteps, c.Random().IntN(stepObjects))
		if err != nil {
			return
		}
		name := fmt.Sprintf("%d-%d", c.Number(), n)
		c.DoOnce(ctx, "chaos-steps-"+name, object, post, "/go?name="+name, "")
	}
}

func (interruptedHandlerWorkload) Read(ctx context.Context, c *workload.Client) error {
	return readAll(ctx, c, classSteps, stepObjects, "/gone")
}

type handlerStepCounts struct{ First, Second int }

func (interruptedHandlerWorkload) Check(recorded []workload.Op) (found []workload.Anomaly) {
	objects, opsOf := byObject(recorded)
	for _, object := range objects {
		var last map[string]handlerStepCounts
		sent := make(map[string][]int)
		done := make(map[string]bool)
		for _, o := range opsOf[object] {
			if o.Final {
				last = decode[map[string]handlerStepCounts](o)
				continue
			}
			sent[o.Request] = append(sent[o.Request], o.Number)
			done[o.Request] = done[o.Request] || o.OK()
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
				text = fmt.Sprintf("request %s began %d times and ended %d times with the same idempotency key", call, made.First, made.Second)
			case done[call] && made != handlerStepCounts{1, 1}:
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

// twoStepObject handles each request in two steps, with a yield point in between.
//
//	POST /go?name=…  {}
//	GET  /gone       {name:{"First":times,"Second":times}}
//
// Storage: "gone/<name>" holds the handlerStepCounts of a request.
type twoStepObject struct{ state actor.State }

func newTwoStepObject(_ context.Context, state actor.State) (http.Handler, error) {
	return &twoStepObject{state}, nil
}

// ServeHTTP implements http.Handler.
func (w *twoStepObject) ServeHTTP(out http.ResponseWriter, r *http.Request) {
	var value any = struct{}{}
	var err error
	if r.URL.Path == "/go" {
		err = w.runSteps(r.Context(), "gone/"+r.FormValue("name"))
	} else {
		value, err = listByName[handlerStepCounts](r.Context(), w.state.Storage(), "gone/")
	}
	if err != nil {
		panic(err) // panicking makes the runtime discard the event's writes
	}
	out.Header().Set("Content-Type", "application/json")
	json.NewEncoder(out).Encode(value) //nolint:errcheck // the client is gone
}

func (w *twoStepObject) runSteps(ctx context.Context, key string) error {
	storage := w.state.Storage()
	made, _, err := actor.Get[handlerStepCounts](ctx, storage, key)
	if err != nil {
		return err
	}
	made.First++
	if err := actor.Put(ctx, storage, key, made); err != nil {
		return err
	}
	err = w.state.Outside(ctx, func(ctx context.Context) error {
		retry.Sleep(ctx, betweenStep)
		return nil
	})
	if err != nil {
		return err
	}
	made.Second++
	return actor.Put(ctx, storage, key, made)
}
