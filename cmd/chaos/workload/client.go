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

// ErrNoClass means that the nodes do not have a class: the workload that needs it is left out.
var ErrNoClass = errors.New("no node has the class")

// Client uses objects as one client does, one call at a time. It stays with a node until that
// does not answer, and then goes to the next, as behind a load balancer. Now and then it goes back to its first node: else all
// clients would gather at the one that failed least, and the others would go untested.
type Client struct {
	run    *Run
	name   string // of the workload
	number int
	random *rand.Rand
	final  bool

	door  int
	done  int                           // calls so far
	calls map[string]*loadclient.Client // by URL
}

// Number returns the client's number among those of its workload, from 0 on.
func (c *Client) Number() int { return c.number }

// Random returns the client's source of random numbers, which the run's seed determines.
func (c *Client) Random() *rand.Rand { return c.random }

// Rest waits for the next call to be due, and reports whether the run goes on.
func (c *Client) Rest(ctx context.Context) bool {
	if c.run.cfg.Stay {
		c.Return()
	}
	every := c.run.cfg.Every
	return loadclient.Pause(ctx, every/2+time.Duration(c.random.Int64N(int64(every)+1)))
}

// Object returns an object of a class that belongs to the workload: the same for all its clients that ask for the
// same number, and new in every run. It tries until ctx ends; the only other error is ErrNoClass.
func (c *Client) Object(ctx context.Context, class string, number int) (string, error) {
	return c.run.object(ctx, c, fmt.Sprint(c.name, " ", class, " ", number), class)
}

// Objects returns all objects that the workload's clients have called so far, in order.
func (c *Client) Objects() []string {
	called := make(map[string]bool)
	for _, o := range c.run.Since(0) {
		if o.Workload == c.name {
			called[o.Object] = true
		}
	}
	return slices.Sorted(maps.Keys(called))
}

// make has a node think of an ID.
func (c *Client) make(ctx context.Context, class string) (string, error) {
	for {
		o := c.at().Do(ctx, http.MethodPost, "/ids/"+class, "")
		var made struct{ ID string }
		if o.Kind == loadclient.Succeeded && json.Unmarshal(o.Body, &made) == nil && made.ID != "" {
			return class + "/" + made.ID, nil
		}
		if o.Status == http.StatusNotFound {
			return "", fmt.Errorf("%w: %s", ErrNoClass, class)
		}
		c.door++
		if !loadclient.Pause(ctx, retryPause) {
			return "", fmt.Errorf("make an object of class %s: %w: %s", class, context.Cause(ctx), o.Cause)
		}
	}
}

// returnEvery is after how many answers a client goes back to its first node.
const returnEvery = 10

// retryPause is between two tries of a call that has to succeed.
const retryPause = 100 * time.Millisecond

// Call calls an object, once, and returns what became of it. If ctx ends meanwhile the call still gets its answer.
func (c *Client) Call(ctx context.Context, object, method, path, body string) Op {
	return c.call(ctx, Op{Object: object, Call: method + " " + path, Body: body})
}

// Once calls an object with an Idempotency-Key, and again with the same key until it knows the outcome: so
// the call takes effect once, however often it is sent. If ctx ends before, the last outcome stands.
func (c *Client) Once(ctx context.Context, key, object, method, path, body string) Op {
	for {
		o := c.call(ctx, Op{Object: object, Call: method + " " + path, Body: body, Key: key})
		if o.Outcome == Done || !loadclient.Pause(ctx, retryPause) {
			return o
		}
	}
}

// Persist makes a call that changes nothing, and makes it again until it is done or ctx ends.
func (c *Client) Persist(ctx context.Context, object, method, path, body string) Op {
	for {
		o := c.Call(ctx, object, method, path, body)
		if o.Outcome == Done || !loadclient.Pause(ctx, retryPause) {
			return o
		}
	}
}

func (c *Client) call(ctx context.Context, o Op) Op {
	method, path, _ := strings.Cut(o.Call, " ")
	header := http.Header{}
	if o.Key != "" {
		header.Set("Idempotency-Key", o.Key)
	}
	o.Begun = c.run.Now()
	o.Door = c.Door().Node
	o.Workload, o.Client = c.name, c.number
	c.run.begin(c, o)
	answer := c.at().DoWith(context.WithoutCancel(ctx), header, method, "/ids/"+o.Object+path, o.Body)
	o.Outcome, o.Status, o.Answer, o.Cause = outcome(answer), answer.Status, string(answer.Body), answer.Cause
	if o.Outcome != Done {
		o.Answer = ""
		c.door++
	} else if c.done++; c.done%returnEvery == 0 && !c.final {
		c.Return()
	}
	return c.Record(o)
}

// outcome says what an answer means for the call's effect.
func outcome(o loadclient.Outcome) Outcome {
	switch o.Kind {
	case loadclient.Succeeded:
		return Done
	case loadclient.Rejected:
		return Refused
	case loadclient.Unknown:
		return Unknown
	case loadclient.Unexpected:
	}
	switch {
	case o.Code == "idempotency_in_progress":
		return Unknown
	case o.Status == http.StatusTooManyRequests:
		return Refused
	case o.Status > 0 && o.Status < http.StatusInternalServerError:
		return Done // the object's own no, or one to a bad request
	}
	return Unknown
}

// Record writes something down that was no call, as a message on a socket. Begun is now if it is 0.
func (c *Client) Record(o Op) Op {
	o.Workload, o.Client, o.Final, o.Ended = c.name, c.number, c.final, c.run.Now()
	if o.Begun == 0 {
		o.Begun = o.Ended
	}
	if o.Door == "" {
		o.Door = c.Door().Node
	}
	return c.run.record(c, o)
}

// Now returns the time since the begin of the run, as Record wants it.
func (c *Client) Now() time.Duration { return c.run.Now() }

// Door returns the node that the client uses now.
func (c *Client) Door() Door {
	doors := c.run.cfg.Doors()
	return doors[c.door%len(doors)]
}

// Leave has the client go to the next node, as after a connection was lost.
func (c *Client) Leave() { c.door++ }

// Return has the client go back to the node that it began with.
func (c *Client) Return() { c.door = c.number }

// Timeout returns how long the client waits for an answer.
func (c *Client) Timeout() time.Duration { return c.run.cfg.Timeout }

// at returns what makes calls at the client's node.
func (c *Client) at() *loadclient.Client {
	url := c.Door().URL
	if c.calls[url] == nil {
		c.calls[url] = loadclient.NewClient(url, c.run.cfg.Timeout)
	}
	return c.calls[url]
}

func (c *Client) close() {
	for _, at := range c.calls {
		at.Close()
	}
}
