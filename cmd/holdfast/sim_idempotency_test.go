package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

// Retry timing for requests with an idempotency key.
const (
	keyedPause  = 30 * time.Millisecond
	keyedGiveUp = 30 * time.Second // how long retries continue after the load is stopped
)

// keyedExchange is a request with an idempotency key and the response that a retry must replay.
type keyedExchange struct {
	path, key, body string
	response        string
}

// doKeyed retries an operation with one idempotency key and records it as a single operation.
func (c *simClient) doKeyed(object string, a opInput) opOutcome {
	at := c.load.sim.history.begin(c.id, object, a)
	method, path, body := encodeOp(object, a)
	if method != http.MethodPost {
		panic("a call that only reads needs no key")
	}
	result, err := c.retryKeyed(path, body)
	var t opOutput
	f := outcomeUnknown
	if err == nil {
		if t, err = decodeOutput(object, a, []byte(result)); err == nil {
			f = outcomeOK
		}
	}
	c.load.sim.history.end(at, t, f)
	return f
}

// retryKeyed retries a request through random gateways. It stops at a permanent error. If it runs
// out of time, it returns the last error.
func (c *simClient) retryKeyed(path, body string) (result string, err error) {
	k := keyedExchange{path: path, key: c.newValue(), body: body}
	ctx, cancel := context.WithCancel(c.load.ctx)
	defer cancel()
	go func() {
		select {
		case <-c.load.stopped:
			time.AfterFunc(keyedGiveUp, cancel)
		case <-ctx.Done():
		}
	}()
	for {
		err := errNoGateway
		if gateway := c.pickGateway(); gateway != "" {
			k.response, _, err = c.sendKeyed(ctx, gateway, k)
		}
		var status *statusError
		switch again := errors.As(err, &status) && strings.Contains(status.body, "idempotency_in_progress"); {
		case err == nil:
			c.load.mu.Lock()
			c.load.completed = append(c.load.completed, k)
			c.load.mu.Unlock()
			return k.response, nil
		case errors.Is(err, errNoGateway), again:
		case status != nil && status.status < http.StatusInternalServerError:
			return "", err
		default:
			c.classify(err)
		}
		timer := time.NewTimer(keyedPause)
		select {
		case <-timer.C:
		case <-ctx.Done():
			return "", err
		}
	}
}

var errNoGateway = errors.New("no gateway available")

// sendKeyed sends a request without retrying it.
func (c *simClient) sendKeyed(ctx context.Context, gateway string, k keyedExchange) (result string, replayed bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	url := "http://" + gateway + ":80/objects/" + k.path
	status, header, result, err := sendKeyed(ctx, c.http, url, k.key, k.body)
	if err == nil && status != http.StatusOK {
		err = &statusError{method: http.MethodPost, url: url, status: status, body: result}
	}
	return result, header.Get("Idempotency-Replayed") == "true", err
}

// checkReplays repeats a sample of completed requests and expects the same responses.
func (l *simLoad) checkReplays(c *simClient, random *rand.Rand) error {
	const most = 20
	l.mu.Lock()
	responded := slices.Clone(l.completed)
	l.mu.Unlock()
	random.Shuffle(len(responded), func(i, j int) { responded[i], responded[j] = responded[j], responded[i] })
	up := l.sim.Up()
	var errs []error
	for i, k := range responded[:min(most, len(responded))] {
		errs = append(errs, l.sim.Eventually("replay of key "+k.key, 5*time.Second, func() error {
			result, replayed, err := c.sendKeyed(l.sim.t.Context(), up[i%len(up)], k)
			if err == nil && (result != k.response || !replayed) {
				err = fmt.Errorf("%s got response %q, and is now %q, replayed: %v", k.path, k.response, result, replayed)
			}
			return err
		}))
	}
	return errors.Join(errs...)
}

// twoStepObject is a class whose handler writes twice, with a yield point in between.
//
//	POST /do  value  "done"
//	GET /log         {"messages":["first VALUE", "second VALUE", …]}
type twoStepObject struct {
	state actor.State
	last  int64
}

// twoStepDelay separates the two writes.
const twoStepDelay = 20 * time.Millisecond

func newTwoStepObject(ctx context.Context, state actor.State) (http.Handler, error) {
	last, _, err := actor.Get[int64](ctx, state.Storage(), "last")
	return &twoStepObject{state, last}, err
}

// ServeHTTP implements http.Handler.
func (p *twoStepObject) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if err := p.serve(w, r); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
	}
}

func (p *twoStepObject) serve(w http.ResponseWriter, r *http.Request) error {
	ctx := r.Context()
	if r.URL.Path == "/log" {
		var log roomLog
		lines, err := actor.List[string](ctx, p.state.Storage(), actor.ListOptions{Prefix: "said/"})
		for _, e := range lines {
			log.Messages = append(log.Messages, e.Value)
		}
		return errors.Join(err, json.NewEncoder(w).Encode(log))
	}
	value, err := io.ReadAll(r.Body)
	if err != nil {
		return err
	}
	if err := p.appendLine(ctx, "first "+string(value)); err != nil {
		return err
	}
	if err := p.state.Outside(ctx, func(context.Context) error { time.Sleep(twoStepDelay); return nil }); err != nil {
		return err
	}
	if err := p.appendLine(ctx, "second "+string(value)); err != nil {
		return err
	}
	_, err = io.WriteString(w, "done")
	return err
}

func (p *twoStepObject) appendLine(ctx context.Context, line string) error {
	p.last++
	return errors.Join(
		actor.Put(ctx, p.state.Storage(), "last", p.last),
		actor.Put(ctx, p.state.Storage(), fmt.Sprintf("said/%09d", p.last), line))
}

// twoStepOutcome is the result of a request to a twoStepObject.
type twoStepOutcome struct {
	value string
	done  bool // if done is false and known is true, the request was partially applied
	known bool
}

func (c *simClient) doTwoStep(object string) {
	value := c.newValue()
	_, err := c.retryKeyed(object+"/do", value)
	var status *statusError
	f := twoStepOutcome{value: value, done: err == nil, known: err == nil}
	if errors.As(err, &status) && strings.Contains(status.body, "partially_applied") {
		f.known = true
	}
	c.load.mu.Lock()
	defer c.load.mu.Unlock()
	if c.load.twoSteps == nil {
		c.load.twoSteps = make(map[string][]twoStepOutcome)
	}
	c.load.twoSteps[object] = append(c.load.twoSteps[object], f)
}

// checkTwoSteps checks that each successful request made both of its writes exactly once. A
// partially applied request must have made only its first write.
func (l *simLoad) checkTwoSteps(c *simClient) error {
	var errs []error
	for object, outcomes := range l.twoSteps {
		var log roomLog
		if err := c.fetch(l.sim.Up()[0], http.MethodGet, object+"/log", "", &log); err != nil {
			return err
		}
		times := make(map[string]int)
		for _, line := range log.Messages {
			times[line]++
		}
		for _, f := range outcomes {
			first, second := times["first "+f.value], times["second "+f.value]
			whole, half := first == 1 && second == 1, first == 1 && second == 0
			if f.known && (f.done && !whole || !f.done && !half) || !f.known && !whole && !half && first+second > 0 {
				errs = append(errs, fmt.Errorf("%s: %+v was written %d and %d times", object, f, first, second))
			}
		}
	}
	return errors.Join(errs...)
}
