package workload

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/internal/retry"
	"github.com/holdfast-dev/holdfast/transport/client"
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

	secret   string // of the guest as whom the client acts; empty for an anonymous client
	endpoint int
	done     int                       // responses received
	requests int                       // requests sent
	nodes    map[string]*client.Client // by URL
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
	return retry.Sleep(ctx, every/2+time.Duration(c.random.Int64N(int64(every)+1)))
}

// Object returns the workload's object with the given class and number, as "Class/ID". Each run
// creates new objects on first use, and all clients of a workload share them. Object returns
// [ErrNoClass] if the nodes lack the class, and retries after other errors until ctx ends.
func (c *Client) Object(ctx context.Context, class string, number int) (string, error) {
	return c.run.object(ctx, c, fmt.Sprint(c.name, " ", class, " ", number), class)
}

// namePrefix distinguishes a name from an ID in Op.Object.
const namePrefix = "@"

// Named returns the object with a name, as "Class/@NAME". Use it where the rules give no access by ID. Unlike the
// objects of [Client.Object], it may exist before the run, and it does not count for the outages of its shard.
func Named(class, name string) string { return class + "/" + namePrefix + name }

// reference resolves the result of Client.Object or Named.
func reference(node *client.Client, object string) client.Object {
	class, id, _ := strings.Cut(object, "/")
	if name, ok := strings.CutPrefix(id, namePrefix); ok {
		return node.Object(class, name)
	}
	return node.ObjectByID(class, id)
}

// SignInAsGuest makes the client act as a guest in its later requests and sockets, and returns the guest's subject.
// Each run has new guests. Within a workload the same number gives the same guest, so Workload.Read can act as any
// of them. It retries until ctx ends, unless the nodes refuse the guest.
func (c *Client) SignInAsGuest(ctx context.Context, number int) (subject string, err error) {
	c.close()
	clear(c.nodes)
	c.secret = fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, c.run.guestSeed, c.name, " ", number)))
	for {
		if _, subject, err = c.newNode(ctx); err == nil {
			return subject, nil
		}
		c.endpoint++
		failure, _ := errors.AsType[*client.Error](err)
		if failure == nil || failure.Err == nil && outcomeOfStatus(failure.Status) == Done || !retry.Sleep(ctx, retryPause) {
			return "", fmt.Errorf("sign in as a guest: %w", err)
		}
	}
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
		var id string
		node, err := c.node(ctx)
		if err == nil {
			id, err = node.NewID(ctx, class)
		}
		if err == nil {
			return class + "/" + id, nil
		}
		if failure, ok := errors.AsType[*client.Error](err); ok && failure.Status == http.StatusNotFound {
			return "", fmt.Errorf("%w: %s", ErrNoClass, class)
		}
		c.endpoint++
		if !retry.Sleep(ctx, retryPause) {
			return "", fmt.Errorf("create an object of class %s: %w: %s", class, context.Cause(ctx), c.Cause(err))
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
		if o.Outcome == Done || !retry.Sleep(ctx, retryPause) {
			return o
		}
	}
}

// DoWithRetry sends a read-only request and retries until it is [Done] or ctx ends.
func (c *Client) DoWithRetry(ctx context.Context, object, method, path, body string) Op {
	for {
		o := c.Do(ctx, object, method, path, body)
		if o.Outcome == Done || !retry.Sleep(ctx, retryPause) {
			return o
		}
	}
}

func (c *Client) send(ctx context.Context, o Op) Op {
	o.Start = c.run.Now()
	o.Node = c.Endpoint().Node
	o.Workload, o.Client = c.name, c.number
	c.run.begin(c, o)
	c.attempt(context.WithoutCancel(ctx), &o)
	if o.Outcome != Done {
		o.Response = ""
		c.endpoint++
	} else if c.done++; c.done%returnEvery == 0 && !c.final {
		c.ResetEndpoint()
	}
	return c.Record(o)
}

// attempt sends the request of o once, and fills in its result.
func (c *Client) attempt(ctx context.Context, o *Op) {
	method, path, _ := strings.Cut(o.Request, " ")
	r, err := http.NewRequestWithContext(ctx, method, path, strings.NewReader(o.Body))
	if err != nil {
		o.Outcome, o.Cause = Rejected, err.Error()
		return
	}
	node, err := c.node(ctx)
	if err != nil {
		o.Outcome, o.Cause = Rejected, c.Cause(err)
		return
	}
	if o.Key != "" {
		r.Header.Set("Idempotency-Key", o.Key)
	}
	response, err := reference(node, o.Object).WithoutKeys().Do(ctx, r)
	if failure, ok := errors.AsType[*client.Error](err); ok {
		o.Outcome, o.Status, o.Response, o.Cause = outcomeOf(failure), failure.Status, string(failure.Body), c.Cause(err)
		if c.secret != "" && failure.Status == http.StatusUnauthorized { // the next request signs in again
			o.Outcome = Rejected
			c.close()
			clear(c.nodes)
		}
		return
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body) // already in memory
	o.Outcome, o.Status, o.Response = outcomeOfStatus(response.StatusCode), response.StatusCode, string(body)
	if o.Status >= http.StatusMultipleChoices {
		o.Cause = strconv.Itoa(o.Status)
	}
}

func outcomeOf(e *client.Error) Outcome {
	switch {
	case e.Err == nil && e.Code == "", e.Code == "partially_applied": // the checks examine these responses
		return outcomeOfStatus(e.Status)
	case e.Unknown:
		return Unknown
	case e.Err != nil:
		return Rejected
	}
	return outcomeOfStatus(e.Status)
}

// outcomeOfStatus is stricter than the client library: it also takes an object at its word that
// status 503 had no effect.
func outcomeOfStatus(status int) Outcome {
	switch {
	case status == http.StatusServiceUnavailable, status == http.StatusInsufficientStorage, status == http.StatusTooManyRequests:
		return Rejected
	case status < http.StatusInternalServerError:
		return Done // a 4xx status is a definite result
	}
	return Unknown
}

// Cause describes the failure of a request or socket in a few words, for Op.Cause. Failures of one
// kind get the same text, so that reports can count them. It is safe for concurrent use.
func (c *Client) Cause(err error) string {
	failure, _ := errors.AsType[*client.Error](err)
	closed, _ := errors.AsType[*websocket.CloseError](err)
	network, _ := errors.AsType[*net.OpError](err)
	_, unresolved := errors.AsType[*net.DNSError](err)
	dial := network != nil && network.Op == "dial" || failure != nil && !failure.Unknown
	timeout := errors.Is(err, context.DeadlineExceeded) || os.IsTimeout(err) || network != nil && network.Timeout()
	switch {
	case failure != nil && failure.Err == nil:
		return strings.TrimSpace(fmt.Sprint(failure.Status, " ", failure.Code))
	case closed != nil && closed.Code != websocket.CloseAbnormalClosure:
		return fmt.Sprint("closed with ", closed.Code)
	case unresolved:
		return "no such host"
	case errors.Is(err, syscall.ECONNREFUSED):
		return "connection refused"
	case dial && timeout:
		return "connect timeout"
	case dial:
		return "cannot connect"
	case timeout:
		return "no response in " + c.Timeout().String()
	}
	return "connection lost"
}

// Connect opens a socket that reconnects and resends by itself, beginning at the current endpoint.
// The caller must close it. onStatus runs on the socket's goroutine, and gets the node of the status.
// A guest first signs in, and gets an error if no node answers for 30 s.
func (c *Client) Connect(object, path string, onStatus func(node string, s client.Status)) (*client.Socket, error) {
	first := c.endpoint
	if c.run.cfg.Sticky {
		first = c.number
	}
	urls := func() (all []string) {
		endpoints := c.run.cfg.Endpoints()
		for i := range endpoints {
			all = append(all, endpoints[(first+i)%len(endpoints)].URL)
		}
		if c.run.cfg.Sticky {
			return all[:1]
		}
		return all
	}
	cluster, err := client.New(client.Config{
		Endpoints: urls(), AttemptTimeout: c.Timeout(),
		Transport: &http.Transport{DialContext: (&net.Dialer{Timeout: dialTimeout}).DialContext, DisableKeepAlives: true},
	})
	if err != nil {
		return nil, err
	}
	if c.secret != "" {
		if _, err := cluster.SignInAsGuest(context.Background(), c.secret); err != nil {
			return nil, fmt.Errorf("sign in as a guest: %w", err)
		}
	}
	report := func(s client.Status) {
		if s.Err != nil {
			_ = cluster.SetEndpoints(urls()) // nodes may have been replaced; after an error, the old list stays
		}
		node := s.Endpoint
		for _, e := range c.run.cfg.Endpoints() {
			if e.URL == s.Endpoint {
				node = e.Node
			}
		}
		onStatus(node, s)
	}
	return reference(cluster, object).Connect(client.SocketOptions{Path: path, Heartbeat: c.Timeout() / 3, OnStatus: report}), nil
}

// Record adds an operation to the history. Use it for operations other than HTTP requests, such as
// socket messages. If o.Start is zero, Record uses the current time. If o.Node is set, Record may be
// called from the onStatus function of Connect.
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

// requestsPerConnection limits the use of a connection, so that a load balancer can pick another node.
const requestsPerConnection = 50

// node returns the library client for the current endpoint. It makes one attempt per call, so that
// the history has every rejection and every unknown outcome. It does not route to the owner, so that
// requests also reach nodes that wrongly believe they are the owner.
func (c *Client) node(ctx context.Context) (node *client.Client, err error) {
	if c.requests++; c.requests%requestsPerConnection == 0 {
		c.close()
	}
	if node = c.nodes[c.Endpoint().URL]; node == nil {
		node, _, err = c.newNode(ctx)
	}
	return node, err
}

const dialTimeout = 2 * time.Second

// newNode creates the library client for the current endpoint, and signs it in if c is a guest.
func (c *Client) newNode(ctx context.Context) (node *client.Client, subject string, err error) {
	url, dialer := c.Endpoint().URL, &net.Dialer{Timeout: dialTimeout}
	node, err = client.New(client.Config{
		Endpoints: []string{url}, Timeout: c.Timeout(), AttemptTimeout: c.Timeout(), MaxAttempts: 1, NoDirectRouting: true,
		Transport: &http.Transport{DialContext: dialer.DialContext, MaxConnsPerHost: 1, IdleConnTimeout: 90 * time.Second},
	})
	if err != nil {
		return nil, "", err
	}
	if c.secret != "" {
		if subject, err = node.SignInAsGuest(ctx, c.secret); err != nil {
			node.CloseIdleConnections()
			return nil, "", err
		}
	}
	c.nodes[url] = node
	return node, subject, nil
}

func (c *Client) close() {
	for _, node := range c.nodes {
		node.CloseIdleConnections()
	}
}
