package builtin

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/cmd/chaos/workload"
	"github.com/holdfast-dev/holdfast/internal/retry"
)

const (
	classAwaits  = "ChaosAwaits"
	awaitObjects = 4

	awaitBeforeWrite = time.Millisecond
	// awaitAfterReply is how long a socket handler keeps running after it has written and replied.
	// The runtime does not acknowledge the message until the handler ends, so most failovers
	// redeliver a message that has already taken effect.
	awaitAfterReply = 200 * time.Millisecond
)

// delayedWriteWorkload exercises handlers that wait for a timer before their first write, so that the
// write happens in a continuation. Clients with an even number send WebSocket messages; the others
// send requests with an idempotency key. Each message or request increments a counter of its own.
type delayedWriteWorkload struct{}

func (delayedWriteWorkload) Name() string { return "awaits" }

// Guarantee implements workload.GuaranteeDescriber.
func (delayedWriteWorkload) Guarantee() string {
	return "A message or keyed request takes effect once, even if its handler waits before writing."
}

func (delayedWriteWorkload) Run(ctx context.Context, c *workload.Client) {
	sent := 0
	nextName := func() string {
		sent++
		return fmt.Sprintf("%d-%d", c.Number(), sent)
	}
	for c.Pace(ctx) {
		object, err := c.Object(ctx, classAwaits, c.Random().IntN(awaitObjects))
		if err != nil {
			return
		}
		if c.Number()%2 == 1 {
			name := nextName()
			c.DoOnce(ctx, "chaos-awaits-"+name, object, post, "/increment?name="+name, name)
		} else if err := sendIncrements(ctx, c, object, nextName); err != nil {
			c.NextEndpoint()
		}
	}
}

// opRepeated is a reply that a socket received for the second time.
const opRepeated = "repeated reply"

// sendIncrements sends counter names over one WebSocket until it fails or ctx ends.
//
// This is the workload for plain WebSocket clients, so it must not use the client library, which
// would hide frames that a gateway repeats. The session key makes a new owner replay such frames.
func sendIncrements(ctx context.Context, c *workload.Client, object string, nextName func() string) error {
	dialer := websocket.Dialer{HandshakeTimeout: c.Timeout()}
	url := "ws" + strings.TrimPrefix(c.Endpoint().URL, "http") + "/ids/" + object + "/socket?" + actor.SessionParameter + "=" + rand.Text()
	socket, _, err := dialer.DialContext(ctx, url, nil) //nolint:bodyclose // closed by the library
	if err != nil {
		return err
	}
	defer socket.Close() //nolint:errcheck // nothing is left to send
	for err == nil && c.Pace(ctx) {
		o := workload.Op{Object: object, Socket: true, Request: "increment", Body: nextName(), Start: c.Now(), Outcome: workload.Done}
		deadline := time.Now().Add(c.Timeout())
		err = errors.Join(socket.SetWriteDeadline(deadline), socket.SetReadDeadline(deadline),
			socket.WriteMessage(websocket.TextMessage, []byte(o.Body)))
		for reply := []byte(nil); err == nil && string(reply) != o.Body; {
			if _, reply, err = socket.ReadMessage(); err == nil && string(reply) != o.Body {
				c.Record(workload.Op{Object: object, Socket: true, Request: opRepeated, Body: string(reply), Outcome: workload.Done})
			}
		}
		if err != nil {
			o.Outcome, o.Cause = workload.Unknown, c.Cause(err)
		}
		c.Record(o)
	}
	return err
}

func (delayedWriteWorkload) Read(ctx context.Context, c *workload.Client) error {
	return readUsed(ctx, c, "/counts")
}

func (delayedWriteWorkload) Check(recorded []workload.Op) (found []workload.Anomaly) {
	objects, opsOf := byObject(recorded)
	for _, object := range objects {
		var counts map[string]int
		attempts := make(map[string][]int)
		acknowledged := make(map[string]bool)
		for _, o := range opsOf[object] {
			if o.Final {
				counts = decode[map[string]int](o)
				continue
			}
			if o.Request == opRepeated {
				found = append(found, workload.Anomaly{Object: object, Ops: []int{o.Number}, Text: "the reply to " + o.Body + " arrived twice"})
			}
			attempts[o.Body] = append(attempts[o.Body], o.Number)
			acknowledged[o.Body] = acknowledged[o.Body] || o.OK()
		}
		if counts == nil {
			found = append(found, unreadable(object))
			continue
		}
		for _, name := range slices.Sorted(maps.Keys(attempts)) {
			a := workload.Anomaly{Object: object, Ops: attempts[name]}
			switch n := counts[name]; {
			case n > 1:
				a.Text = fmt.Sprintf("increment %s took effect %d times", name, n)
			case n == 0 && acknowledged[name]:
				a.Text = fmt.Sprintf("increment %s was acknowledged and is lost", name)
			default:
				continue
			}
			found = append(found, a)
		}
	}
	return found
}

// delayedCounterObject is the object that delayedWriteWorkload uses. It stores each counter under its name.
//
//	POST /increment?name=…  increments a counter
//	GET  /socket            a WebSocket: each message names a counter to increment, and is echoed
//	GET  /counts            {name: count}
type delayedCounterObject struct{ state actor.State }

func newDelayedCounterObject(_ context.Context, state actor.State) (http.Handler, error) {
	return &delayedCounterObject{state}, nil
}

// ServeHTTP implements http.Handler.
func (d *delayedCounterObject) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var err error
	switch r.URL.Path {
	case "/socket":
		_, err = d.state.AcceptSocket(w, r, actor.SocketOptions{})
	case "/increment":
		name := r.URL.Query().Get("name")
		err = d.after(r.Context(), awaitBeforeWrite, func(ctx context.Context) error { return d.increment(ctx, name) })
	default:
		err = d.writeCounts(r.Context(), w)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
	}
}

// SocketMessage implements actor.SocketMessageHandler.
func (d *delayedCounterObject) SocketMessage(ctx context.Context, socket actor.Socket, message actor.Message) error {
	err := d.after(ctx, awaitBeforeWrite, func(ctx context.Context) error {
		if err := d.increment(ctx, string(message.Data)); err != nil {
			return err
		}
		return socket.Send(ctx, message)
	})
	if err != nil {
		return err
	}
	return d.state.Outside(ctx, func(ctx context.Context) error {
		retry.Sleep(ctx, awaitAfterReply)
		return nil
	})
}

// after runs f as a separate event after the delay, and waits for its result. This imitates the code
// that follows an await in JavaScript.
func (d *delayedCounterObject) after(ctx context.Context, delay time.Duration, f func(context.Context) error) error {
	timer, err := host.StateOf(d.state).Pending(ctx)
	if err != nil {
		return err
	}
	finished, err := host.StateOf(d.state).Pending(ctx)
	if err != nil {
		timer.Resume(nil)
		return err
	}
	var result error
	time.AfterFunc(delay, func() {
		timer.Resume(func(ctx context.Context) {
			result = f(ctx)
			finished.Resume(nil)
		})
	})
	if err := finished.Await(ctx); err != nil {
		return err
	}
	return result
}

func (d *delayedCounterObject) increment(ctx context.Context, name string) error {
	count, _, err := actor.Get[int](ctx, d.state.Storage(), name)
	if err != nil {
		return err
	}
	return actor.Put(ctx, d.state.Storage(), name, count+1)
}

func (d *delayedCounterObject) writeCounts(ctx context.Context, w http.ResponseWriter) error {
	counts, err := listByName[int](ctx, d.state.Storage(), "")
	if err != nil {
		return err
	}
	return json.NewEncoder(w).Encode(counts)
}
