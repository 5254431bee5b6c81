package handlertest

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
)

// waitTimeout is how long a client waits for progress. It is long enough for several consecutive
// stepTimeout steps.
const waitTimeout = 4 * time.Minute

// A response is the result of one HTTP request.
type response struct {
	Status int // 0 if no response arrived
	Body   string
}

// outputs returns the complete outputs in the body.
func (r response) outputs() (all []output) {
	decoder := json.NewDecoder(strings.NewReader(r.Body))
	for r.Status == http.StatusOK {
		var o output
		if decoder.Decode(&o) != nil {
			break
		}
		all = append(all, o)
	}
	return all
}

func (r response) rejected() bool { return r.Status == http.StatusServiceUnavailable }

func (r response) inProgress() bool {
	return r.Status == http.StatusConflict && strings.Contains(r.Body, "idempotency_in_progress")
}

func (r response) retryable() bool {
	return r.Status == 0 || r.Status == http.StatusGatewayTimeout || r.rejected() || r.inProgress()
}

// A history holds all observations from running one program.
type history struct {
	storedState // the object's final storage, except that Calls and Posts come from the peer object

	Responses map[int][]response // by handler
	Frames    []output
	Queried   []tag       // the rows that an operator saw
	Errors    []violation // noticed by the client itself
}

// A client triggers the handlers of one program and records their history.
type client struct {
	program program
	name    string // the object's name
	base    string // the URL of the object, without its name
	http    *http.Client
	dialer  *websocket.Dialer
	session string
	// repeatKeyed is false for a runtime without idempotency keys.
	repeatKeyed bool

	// socketLock is a channel because waiting for a mutex would stop synctest's virtual clock.
	socketLock chan struct{}
	socket     *websocket.Conn
	closed     chan struct{} // closed when the reader of socket has returned

	mu      sync.Mutex
	history history
}

func newClient(p program, base, name string, httpClient *http.Client, dialer *websocket.Dialer) *client {
	return &client{
		program: p, name: name, base: base, http: httpClient, dialer: dialer, session: rand.Text(), repeatKeyed: true,
		socketLock: make(chan struct{}, 1), history: history{Responses: make(map[int][]response)},
	}
}

func (c *client) record(f func(*history)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f(&c.history)
}

func (c *client) fail(r rule, format string, args ...any) {
	c.record(func(h *history) { h.Errors = append(h.Errors, violation{r, fmt.Sprintf(format, args...)}) })
}

func millis(n int) time.Duration { return time.Duration(n) * time.Millisecond }

// poll calls done with growing pauses, and reports whether it returned true within waitTimeout.
func poll(done func() bool) bool {
	deadline := time.Now().Add(waitTimeout)
	for pause := 50 * time.Millisecond; !done(); pause = min(2*pause, 5*time.Second) {
		if time.Now().After(deadline) {
			return false
		}
		time.Sleep(pause)
	}
	return true
}

func do(ctx context.Context, client *http.Client, method, url, key string, body []byte) response {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	request := must(http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body)))
	if key != "" {
		request.Header.Set("Idempotency-Key", key)
	}
	r, err := client.Do(request)
	if err != nil {
		return response{Body: err.Error()}
	}
	defer r.Body.Close()
	data, _ := io.ReadAll(r.Body) // ignore the error: the checker detects a truncated body by its missing last output
	return response{r.StatusCode, string(data)}
}

// connect opens the WebSocket at base, and reports whether that resumed the session.
func (c *client) connect(ctx context.Context, base string) (resumed bool) {
	url := "ws" + strings.TrimPrefix(base, "http") + c.name + "/socket?" + actor.SessionParameter + "=" + c.session
	if c.program.Relay {
		url = "ws" + strings.TrimPrefix(base, "http") + c.name + "/relay"
	}
	var socket *websocket.Conn
	var r *http.Response
	var err error
	if !poll(func() bool {
		socket, r, err = c.dialer.DialContext(ctx, url, nil)
		return err == nil
	}) {
		c.fail(ruleSocket, "connect: %v", err)
		return false
	}
	closed := make(chan struct{})
	c.socket, c.closed = socket, closed
	go func() {
		defer close(closed)
		for {
			var frame output
			if err := socket.ReadJSON(&frame); err != nil {
				if websocket.IsUnexpectedCloseError(err) {
					c.fail(ruleSocket, "%v", err)
				}
				return
			}
			c.record(func(h *history) { h.Frames = append(h.Frames, frame) })
		}
	}()
	return r.Header.Get(actor.SessionHeader) == "resumed"
}

// openOutbound makes the object open the socket for its calls, if it needs one. The first calls are then
// sent in the turns that make them.
func (c *client) openOutbound(ctx context.Context) {
	if via := c.program.Via; via == bindingSocket || via == bindingServiceSocket {
		r := do(ctx, c.http, http.MethodPost, c.base+c.name+"/connect", "", marshal(job{Peer: c.name + "-peer", Via: via}))
		if r.Status != http.StatusOK {
			c.fail(ruleSocket, "open an outbound socket: %v", r)
		}
	}
}

// disconnect drops the connection without a close frame.
func (c *client) disconnect() {
	if c.socket != nil {
		c.socket.Close()
		<-c.closed
		c.socket = nil
	}
}

// resume drops the connection and resumes the session at base.
func (c *client) resume(ctx context.Context, base string) {
	c.socketLock <- struct{}{}
	defer func() { <-c.socketLock }()
	time.Sleep(2 * networkDelay) // give the gateway time to read every message
	c.disconnect()
	if !c.connect(ctx, base) {
		c.fail(ruleSocket, "the session was not resumed")
	}
}

func (c *client) send(j job) bool {
	c.socketLock <- struct{}{}
	defer func() { <-c.socketLock }()
	return c.socket != nil && c.socket.WriteJSON(j) == nil
}

// trigger triggers every handler and waits for the HTTP responses.
func (c *client) trigger(ctx context.Context) {
	var requests sync.WaitGroup
	defer requests.Wait()
	for id, h := range c.program.Handlers {
		time.Sleep(millis(h.Delay))
		j := job{ID: id, Steps: h.Steps, FailsAt: slices.IndexFunc(h.Steps, step.fails), Peer: c.name + "-peer", RPC: c.program.RPC}
		j.Via, j.Durable = c.program.Via, c.program.Durable
		path := "/execute"
		if h.On == onAlarm {
			path = "/schedule"
		} else if h.On.durable() {
			if path = "/" + string(h.On); h.fails() {
				j.RetryFor = 1000
			}
		} else if c.program.Target == targetWorker && j.RPC {
			path = "/rpc"
		}
		post := func(key string) response {
			r := do(ctx, c.http, http.MethodPost, c.base+c.name+path, key, marshal(j))
			c.record(func(h *history) { h.Responses[id] = append(h.Responses[id], r) })
			return r
		}
		switch {
		case h.On == onMessage:
			c.send(j)
		case h.On == onKeyed && c.repeatKeyed:
			first := fmt.Sprintf("%s-%d", c.name, id)
			key := first
			if c.program.timedKey(id) {
				first += fmt.Sprint(";t=", time.Now().UnixMilli())
				key = first + ";retry"
			}
			requests.Go(func() {
				time.Sleep(10 * time.Millisecond)
				post(key) // this duplicate usually arrives while the first attempt is running
			})
			requests.Go(func() {
				if post(first).retryable() && !poll(func() bool { return !post(key).retryable() }) {
					c.fail(ruleProgress, "handler %d: retries never got a final response", id)
				}
				post(key)
			})
		default:
			requests.Go(func() { post("") })
		}
	}
}

// flush waits until all messages and frames sent so far have arrived. It sends a marker job and
// waits for the reply. id must be negative, so that the checker ignores the job.
func (c *client) flush(id int) {
	var arrived bool
	if c.send(job{ID: id, Steps: []step{stepPut, stepSend}}) {
		poll(func() bool {
			c.record(func(h *history) {
				arrived = slices.ContainsFunc(h.Frames, func(o output) bool { return o.Tag.handler == id })
			})
			select {
			case <-c.closed:
				return true
			default:
				return arrived
			}
		})
	}
	if !arrived {
		c.fail(ruleSocket, "a message sent after the program got no reply")
	}
}

// settle waits until all handlers, alarms and calls have finished.
func (c *client) settle(ctx context.Context) {
	c.flush(-1)
	c.flushCalls(ctx, -3)
	var r response
	if !poll(func() bool {
		r = do(ctx, c.http, http.MethodGet, c.base+c.name+"/busy", "", nil)
		return r.Body == "0"
	}) {
		c.fail(ruleProgress, "handlers or alarms never finished: %v", r)
	}
	c.flush(-2)
	c.flushCalls(ctx, -4)
}

// flushCalls is like flush for durable calls. The marker follows those to the object, and then those to its peer.
func (c *client) flushCalls(ctx context.Context, id int) {
	if !c.program.Durable {
		return
	}
	marker := marshal(job{ID: id, Steps: []step{stepPost}, Peer: c.name + "-peer"})
	sent := poll(func() bool {
		return do(ctx, c.http, http.MethodPost, c.base+c.name+"/call", "", marker).Status == http.StatusOK
	})
	if !sent || !poll(func() bool {
		r := do(ctx, c.http, http.MethodGet, c.base+c.name+"-peer/state", "", nil)
		return r.Status == http.StatusOK &&
			slices.ContainsFunc(decode[storedState]([]byte(r.Body)).Posts, func(o output) bool { return o.Tag.handler == id })
	}) {
		c.fail(ruleProgress, "a durable call sent after the program never arrived")
	}
}

// finish reads the storage of the object and its peer, disconnects, and returns the history.
func (c *client) finish(ctx context.Context) history {
	read := func(name string, via binding) (state storedState) {
		r := do(ctx, c.http, http.MethodGet, c.base+name+"/state?via="+string(via), "", nil)
		if r.Status != http.StatusOK || json.Unmarshal([]byte(r.Body), &state) != nil {
			c.fail(ruleProgress, "read the state of %s: %v", name, r)
		}
		return state
	}
	state := read(c.name, "")
	peer := read(c.name+"-peer", c.program.Via)
	state.Calls, state.Posts = peer.Calls, peer.Posts
	c.disconnect()
	c.history.storedState = state
	return c.history
}
