package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/clustersim"
	"github.com/holdfast-dev/holdfast/internal/wallets"
)

// Size of a simulation's load.
const (
	simClients         = 5
	simObjects         = 3 // of each class
	simThink           = 60 * time.Millisecond
	simTimeout         = 8 * time.Second // longer than the gateway's timeout
	simChatClients     = 4
	simRooms           = 2
	simMessagesPerConn = 60 // mean
)

// simLoad is a set of sequential clients that record their operations.
type simLoad struct {
	sim     *simulation
	cancel  context.CancelFunc
	ctx     context.Context //nolint:containedctx // canceled by stop; calls in flight may end
	stopped chan struct{}
	running sync.WaitGroup

	mu        sync.Mutex       // guards the following fields
	gateways  []string         // nodes that clients may use
	alarms    map[string]int64 // latest acknowledged alarm time of each probeObject
	conns     []*chatConn      // including closed ones
	sessions  []*sessionClient
	completed []keyedExchange
	wallets   map[string]bool             // the IDs of those that were asked to pay
	twoSteps  map[string][]twoStepOutcome // by object
	errs      []error                     // unexpected responses
	strict    bool                        // treat every failure as unexpected
}

// workload is the behavior of one client.
type workload struct {
	think   time.Duration // mean pause between steps
	timeout time.Duration // per request
	step    func(c *simClient)
}

// startDefaultLoad starts a mix of HTTP, chat and paying clients.
func (s *simulation) startDefaultLoad(gateways ...string) *simLoad {
	var usual []workload
	for range simClients {
		usual = append(usual, workload{simThink, simTimeout, (*simClient).randomOp})
	}
	for i := range simChatClients {
		usual = append(usual, chatWorkload(fmt.Sprint("Room/", i%simRooms), simThink, simMessagesPerConn))
	}
	return s.startLoad(gateways, append(usual, workload{2 * simThink, simTimeout, (*simClient).pay})...)
}

// startLoad starts one client per workload.
func (s *simulation) startLoad(gateways []string, workloads ...workload) *simLoad {
	ctx, cancel := context.WithCancel(context.Background())
	l := &simLoad{sim: s, ctx: ctx, cancel: cancel, stopped: make(chan struct{}), gateways: gateways, alarms: make(map[string]int64)}
	l.wallets = make(map[string]bool)
	s.walletIDs, _ = s.Node(s.Up()[0]).Internals().Host.IDs(wallets.ClassName)
	for id, h := range workloads {
		c := l.client(id, h)
		l.running.Go(func() { c.run() })
	}
	return l
}

func (l *simLoad) setGateways(gateways ...string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.gateways = gateways
}

func (l *simLoad) setStrict(strict bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.strict = strict
}

// stop waits for requests in flight and returns the unexpected responses.
func (l *simLoad) stop() error {
	close(l.stopped)
	l.running.Wait()
	l.cancel()
	l.mu.Lock()
	defer l.mu.Unlock()
	return errors.Join(l.errs...)
}

type simClient struct {
	workload

	load   *simLoad
	id     int
	random *rand.Rand
	host   *clustersim.Host
	http   *http.Client
	count  int
}

func (l *simLoad) client(id int, h workload) *simClient {
	host := l.sim.Network.Up("client" + strconv.Itoa(id))
	return &simClient{
		workload: h, load: l, id: id, random: rand.New(rand.NewPCG(l.sim.Random.Uint64(), uint64(id))),
		host: host, http: &http.Client{Transport: &http.Transport{DialContext: host.Dial}},
	}
}

func (c *simClient) run() {
	defer c.http.CloseIdleConnections()
	for {
		timer := time.NewTimer(time.Duration(c.random.Int64N(int64(2 * c.think))))
		select {
		case <-timer.C:
		case <-c.load.stopped:
			timer.Stop()
			return
		}
		c.step(c)
	}
}

// randomOp sends a random operation to a random object and gateway.
func (c *simClient) randomOp() {
	gateway := c.pickGateway()
	number := strconv.Itoa(c.random.IntN(simObjects))
	value := c.newValue()
	key := string(rune('a' + c.random.IntN(2)))
	switch kind := c.random.IntN(21); {
	case kind < 2:
		c.doKeyed("Counter/"+number, opInput{verb: "increment"})
	case kind < 5:
		c.do(gateway, "Counter/"+number, opInput{verb: "increment"})
	case kind < 7:
		c.do(gateway, "Counter/"+number, opInput{verb: "get"})
	case kind < 8:
		c.doKeyed("EventStore/"+number, opInput{verb: "append", value: value})
	case kind < 10:
		c.do(gateway, "EventStore/"+number, opInput{verb: "append", value: value})
	case kind < 11:
		c.do(gateway, "EventStore/"+number, opInput{verb: "list"})
	case kind < 15:
		c.do(gateway, "Probe/"+number, opInput{"put", key, value})
	case kind < 19:
		c.do(gateway, "Probe/"+number, opInput{verb: "get", key: key})
	case kind < 20:
		c.doTwoStep("TwoStep/" + number)
	default:
		c.alarm(gateway, "Probe/"+number)
	}
}

// pickGateway returns a random gateway, or "" if there is none.
func (c *simClient) pickGateway() string {
	c.load.mu.Lock()
	defer c.load.mu.Unlock()
	if len(c.load.gateways) == 0 {
		return ""
	}
	return c.load.gateways[c.random.IntN(len(c.load.gateways))]
}

// newValue returns a unique value.
func (c *simClient) newValue() string {
	c.count++
	return fmt.Sprintf("%d-%d", c.id, c.count)
}

// do executes and records an operation.
func (c *simClient) do(gateway, object string, a opInput) opOutcome {
	at := c.load.sim.history.begin(c.id, object, a)
	result, err := c.execute(gateway, object, a)
	f := c.classify(err)
	c.load.sim.history.end(at, result, f)
	return f
}

// classify maps an error to an outcome and records unexpected errors.
func (c *simClient) classify(err error) opOutcome {
	var status *statusError
	var network *net.OpError
	f, fine := outcomeUnknown, true
	switch {
	case err == nil:
		return outcomeOK
	case errors.As(err, &status) && status.status == http.StatusServiceUnavailable:
		f = outcomeRejected
	case errors.As(err, &status):
		fine = status.status == http.StatusGatewayTimeout && strings.Contains(status.body, "outcome_unknown")
	case errors.As(err, &network) && network.Op == "dial":
		f = outcomeRejected
	}
	c.load.mu.Lock()
	defer c.load.mu.Unlock()
	if !fine || c.load.strict {
		c.load.errs = append(c.load.errs, fmt.Errorf("after %v a client received: %w", time.Since(c.load.sim.started), err))
	}
	return f
}

// execute executes an operation without recording it.
func (c *simClient) execute(gateway, object string, a opInput) (opOutput, error) {
	method, path, body := encodeOp(object, a)
	data, err := c.send(gateway, method, path, body)
	if err != nil {
		return opOutput{}, err
	}
	return decodeOutput(object, a, data)
}

// encodeOp returns the HTTP request for an operation.
func encodeOp(object string, a opInput) (method, path, body string) {
	class, _, _ := strings.Cut(object, "/")
	method = http.MethodPost
	switch class + " " + a.verb {
	case "Counter increment":
		path = "/increment"
	case "Counter get":
		method, path = http.MethodGet, "/get"
	case "EventStore append":
		path, body = "/events", fmt.Sprintf(`{"eventType":"sim","data":%q}`, a.value)
	case "EventStore list":
		method, path = http.MethodGet, "/events"
	case "Probe put":
		path, body = "/put/"+a.key, a.value
	case "Probe get":
		method, path = http.MethodGet, "/get/"+a.key
	}
	return method, object + path, body
}

func decodeOutput(object string, a opInput, data []byte) (opOutput, error) {
	var result struct {
		Value   json.RawMessage // a number or a string
		Version int64
		Events  []struct{ Data string }
	}
	if err := json.Unmarshal(data, &result); err != nil {
		return opOutput{}, err
	}
	t := opOutput{number: result.Version}
	switch class, _, _ := strings.Cut(object, "/"); class {
	case "Counter":
		return t, json.Unmarshal(result.Value, &t.number)
	case "Probe":
		return t, json.Unmarshal(result.Value, &t.text)
	}
	for _, event := range result.Events {
		t.text += event.Data + " "
	}
	if a.verb == "list" {
		t.number = int64(len(result.Events))
	}
	return t, nil
}

func (c *simClient) send(gateway, method, path, body string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(c.load.ctx, c.timeout)
	defer cancel()
	return tryHTTP(ctx, c.http, method, "http://"+gateway+":80/objects/"+c.load.sim.path(path), body)
}

func (c *simClient) fetch(gateway, method, path, body string, result any) error {
	data, err := c.send(gateway, method, path, body)
	if err != nil {
		return err
	}
	return json.Unmarshal(data, result)
}

// alarm sets a probe's alarm.
func (c *simClient) alarm(gateway, object string) {
	var result probeResponse
	if c.classify(c.fetch(gateway, http.MethodPost, object+"/alarm", "", &result)) != outcomeOK {
		return
	}
	c.load.mu.Lock()
	defer c.load.mu.Unlock()
	c.load.alarms[object] = max(c.load.alarms[object], result.Due)
}
