package workload

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/internal/loadclient"
)

// ErrNoClass reports that the nodes lack a class. The workload that needs it is skipped.
var ErrNoClass = errors.New("no node has the class")

// Client sends one request at a time and records it in the history. It is not safe for concurrent
// use.
//
// After a failed request, the client moves to the next node. It periodically returns to its initial
// node, because otherwise all clients would gather at the node that fails least.
type Client struct {
	run    *Run
	name   string // workload name
	number int
	random *rand.Rand
	final  bool

	endpoint    int
	done        int                           // responses received
	httpClients map[string]*loadclient.Client // by URL
}

// Number returns the client's zero-based index within its workload.
func (c *Client) Number() int { return c.number }

// Random returns the client's random number generator, which is derived from the run's seed.
func (c *Client) Random() *rand.Rand { return c.random }

// Pace waits until the next request is due. It returns false when ctx ends.
func (c *Client) Pace(ctx context.Context) bool {
	if c.run.cfg.Sticky {
		c.ResetEndpoint()
	}
	every := c.run.cfg.Every
	return loadclient.Pause(ctx, every/2+time.Duration(c.random.Int64N(int64(every)+1)))
}

// Object returns the workload's object with the given class and number, as "Class/ID". Each run
// creates new objects on first use, and all clients of a workload share them. Object returns
// [ErrNoClass] if the nodes lack the class, and retries after other errors until ctx ends.
func (c *Client) Object(ctx context.Context, class string, number int) (string, error) {
	return c.run.object(ctx, c, fmt.Sprint(c.name, " ", class, " ", number), class)
}

// Objects returns the objects that the workload has used so far, sorted.
func (c *Client) Objects() []string {
	called := make(map[string]bool)
	for _, o := range c.run.Since(0) {
		if o.Workload == c.name {
			called[o.Object] = true
		}
	}
	return slices.Sorted(maps.Keys(called))
}

func (c *Client) newObject(ctx context.Context, class string) (string, error) {
	for {
		o := c.httpClient().Do(ctx, http.MethodPost, "/ids/"+class, "")
		var made struct{ ID string }
		if o.Kind == loadclient.Succeeded && json.Unmarshal(o.Body, &made) == nil && made.ID != "" {
			return class + "/" + made.ID, nil
		}
		if o.Status == http.StatusNotFound {
			return "", fmt.Errorf("%w: %s", ErrNoClass, class)
		}
		c.endpoint++
		if !loadclient.Pause(ctx, retryPause) {
			return "", fmt.Errorf("create an object of class %s: %w: %s", class, context.Cause(ctx), o.Cause)
		}
	}
}

// returnEvery is the number of responses after which a client returns to its initial node.
const returnEvery = 10

const retryPause = 100 * time.Millisecond

// Do sends a request once and returns the recorded operation. It waits for the response even if ctx
// ends.
func (c *Client) Do(ctx context.Context, object, method, path, body string) Op {
	return c.send(ctx, Op{Object: object, Request: method + " " + path, Body: body})
}

// DoOnce sends a request with an idempotency key and retries until it is [Done], so it takes effect
// exactly once. If ctx ends first, DoOnce returns the last attempt.
func (c *Client) DoOnce(ctx context.Context, key, object, method, path, body string) Op {
	for {
		o := c.send(ctx, Op{Object: object, Request: method + " " + path, Body: body, Key: key})
		if o.Outcome == Done || !loadclient.Pause(ctx, retryPause) {
			return o
		}
	}
}

// DoWithRetry sends a read-only request and retries until it is [Done] or ctx ends.
func (c *Client) DoWithRetry(ctx context.Context, object, method, path, body string) Op {
	for {
		o := c.Do(ctx, object, method, path, body)
		if o.Outcome == Done || !loadclient.Pause(ctx, retryPause) {
			return o
		}
	}
}

func (c *Client) send(ctx context.Context, o Op) Op {
	method, path, _ := strings.Cut(o.Request, " ")
	header := http.Header{}
	if o.Key != "" {
		header.Set("Idempotency-Key", o.Key)
	}
	o.Start = c.run.Now()
	o.Node = c.Endpoint().Node
	o.Workload, o.Client = c.name, c.number
	c.run.begin(c, o)
	response := c.httpClient().DoWith(context.WithoutCancel(ctx), header, method, "/ids/"+o.Object+path, o.Body)
	o.Outcome, o.Status, o.Response, o.Cause = outcome(response), response.Status, string(response.Body), response.Cause
	if o.Outcome != Done {
		o.Response = ""
		c.endpoint++
	} else if c.done++; c.done%returnEvery == 0 && !c.final {
		c.ResetEndpoint()
	}
	return c.Record(o)
}

func outcome(o loadclient.Outcome) Outcome {
	switch o.Kind {
	case loadclient.Succeeded:
		return Done
	case loadclient.Rejected:
		return Rejected
	case loadclient.Unknown:
		return Unknown
	case loadclient.Unexpected:
	}
	switch {
	case o.Code == "idempotency_in_progress":
		return Unknown
	case o.Status == http.StatusTooManyRequests:
		return Rejected
	case o.Status > 0 && o.Status < http.StatusInternalServerError:
		return Done // a 4xx status is a definite result
	}
	return Unknown
}

// Record adds an operation to the history. Use it for operations other than HTTP requests, such as
// socket messages. If o.Start is zero, Record uses the current time.
func (c *Client) Record(o Op) Op {
	o.Workload, o.Client, o.Final, o.End = c.name, c.number, c.final, c.run.Now()
	if o.Start == 0 {
		o.Start = o.End
	}
	if o.Node == "" {
		o.Node = c.Endpoint().Node
	}
	return c.run.record(c, o)
}

// Now returns the time since the start of the run.
func (c *Client) Now() time.Duration { return c.run.Now() }

// Endpoint returns the node that the client currently uses.
func (c *Client) Endpoint() Endpoint {
	endpoints := c.run.cfg.Endpoints()
	return endpoints[c.endpoint%len(endpoints)]
}

// NextEndpoint moves the client to the next node.
func (c *Client) NextEndpoint() { c.endpoint++ }

// ResetEndpoint moves the client back to its initial node.
func (c *Client) ResetEndpoint() { c.endpoint = c.number }

// Timeout returns the request timeout.
func (c *Client) Timeout() time.Duration { return c.run.cfg.Timeout }

func (c *Client) httpClient() *loadclient.Client {
	url := c.Endpoint().URL
	if c.httpClients[url] == nil {
		c.httpClients[url] = loadclient.NewClient(url, c.run.cfg.Timeout)
	}
	return c.httpClients[url]
}

func (c *Client) close() {
	for _, at := range c.httpClients {
		at.Close()
	}
}
