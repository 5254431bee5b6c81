package workload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/internal/retry"
	"github.com/holdfast-dev/holdfast/transport/client"
)

// Endpoint is the public listener of a node.
type Endpoint struct {
	Node string
	URL  string // such as http://127.0.0.1:8080
}

// Config configures the clients of a run.
type Config struct {
	Workloads []Workload
	Clients   int               // clients per workload
	ClientsOf map[string]int    // overrides Clients, by workload name
	Sticky    bool              // if set, clients return to their initial endpoint at each Pace, even after a failure
	Every     time.Duration     // mean interval between a client's requests
	Timeout   time.Duration     // request timeout
	Seed      uint64            // seeds Client.Random
	Endpoints func() []Endpoint // returns the current endpoints; the result must not be empty
}

// Run drives the clients of a set of workloads and records their history.
type Run struct {
	cfg       Config
	start     time.Time
	guestSeed string // from which the secrets of guests derive

	mu      sync.Mutex // guards the following fields
	history []Op
	pending map[*Client]Op // requests in flight
	objects map[string]*sharedObject
	missing map[string]error // by workload name; set if the nodes lack a class that the workload needs
}

// sharedObject is an object that clients share. ready is closed when name and err are set.
type sharedObject struct {
	ready chan struct{}
	name  string
	err   error
}

// NewRun returns a run whose clock starts now.
func NewRun(cfg Config) *Run {
	return &Run{
		cfg: cfg, start: time.Now(), guestSeed: client.NewGuestSecret(),
		pending: make(map[*Client]Op), objects: make(map[string]*sharedObject), missing: make(map[string]error),
	}
}

// Now returns the time since the start of the run.
func (r *Run) Now() time.Duration { return time.Since(r.start) }

// RunClients runs all clients until ctx ends, and waits for their requests in flight.
func (r *Run) RunClients(ctx context.Context) {
	var clients sync.WaitGroup
	for i, w := range r.cfg.Workloads {
		for number := range r.clients(w) {
			c := r.client(w.Name(), i, number)
			clients.Go(func() {
				defer c.close()
				if retry.Sleep(ctx, time.Duration(c.random.Int64N(int64(r.cfg.Every)+1))) { // stagger the starts
					w.Run(ctx, c)
				}
			})
		}
	}
	clients.Wait()
}

func (r *Run) clients(w Workload) int { return cmp.Or(r.cfg.ClientsOf[w.Name()], r.cfg.Clients) }

func (r *Run) client(name string, workload, number int) *Client {
	return &Client{
		run: r, name: name, number: number, endpoint: number, nodes: make(map[string]*client.Client),
		random: rand.New(rand.NewPCG(r.cfg.Seed, uint64(workload)<<32|uint64(number))),
	}
}

// Read reads the final state of every workload that was not skipped.
func (r *Run) Read(ctx context.Context) error {
	errs := make([]error, len(r.cfg.Workloads))
	var readers sync.WaitGroup
	for i, w := range r.cfg.Workloads {
		if r.Missing(w.Name()) != nil {
			continue
		}
		c := r.client(w.Name(), i, r.clients(w))
		c.final = true
		readers.Go(func() {
			defer c.close()
			if err := w.Read(ctx, c); err != nil {
				errs[i] = fmt.Errorf("%s: read the final state: %w", w.Name(), err)
			}
		})
	}
	readers.Wait()
	return errors.Join(errs...)
}

// Missing returns an [ErrNoClass] error if the named workload was skipped, and nil otherwise.
func (r *Run) Missing(name string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.missing[name]
}

// History returns the completed operations, sorted by Start.
func (r *Run) History() []Op {
	r.mu.Lock()
	defer r.mu.Unlock()
	history := slices.Clone(r.history)
	slices.SortStableFunc(history, func(a, b Op) int { return int(a.Start - b.Start) })
	return history
}

// Since returns the completed operations whose Number is at least first.
func (r *Run) Since(first int) []Op {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.history[first:])
}

func (r *Run) begin(c *Client, o Op) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.pending[c] = o
}

func (r *Run) record(c *Client, o Op) Op {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.pending, c)
	o.Number = len(r.history)
	r.history = append(r.history, o)
	return o
}

// CheckLive runs every [LiveChecker] on the history so far.
func (r *Run) CheckLive() []Anomaly {
	r.mu.Lock()
	history := slices.Clone(r.history)
	for _, o := range r.pending { // include requests in flight, because they may have taken effect
		o.Number, o.Outcome, o.End = len(history), Unknown, r.Now()
		history = append(history, o)
	}
	r.mu.Unlock()
	slices.SortStableFunc(history, func(a, b Op) int { return int(a.Start - b.Start) })
	return check(r.cfg.Workloads, history, func(w Workload, part []Op) []Anomaly {
		if early, ok := w.(LiveChecker); ok {
			return early.CheckLive(part)
		}
		return nil
	})
}

// object returns the object with the given label, and creates it on first use.
func (r *Run) object(ctx context.Context, c *Client, label, class string) (string, error) {
	r.mu.Lock()
	o := r.objects[label]
	first := o == nil
	if first {
		o = &sharedObject{ready: make(chan struct{})}
		r.objects[label] = o
	}
	r.mu.Unlock()
	if !first {
		select {
		case <-o.ready:
			return o.name, o.err
		case <-ctx.Done():
			return "", ctx.Err()
		}
	}
	o.name, o.err = c.newObject(ctx, class)
	close(o.ready)
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case errors.Is(o.err, ErrNoClass):
		r.missing[c.name] = o.err
	case o.err != nil: // ctx has ended; let a later caller retry
		delete(r.objects, label)
	}
	return o.name, o.err
}

// Check runs each workload's check on its part of a history.
func Check(workloads []Workload, history []Op) []Anomaly {
	return check(workloads, history, Workload.Check)
}

func check(workloads []Workload, history []Op, by func(Workload, []Op) []Anomaly) (found []Anomaly) {
	parts := make(map[string][]Op)
	for _, o := range history {
		parts[o.Workload] = append(parts[o.Workload], o)
	}
	for _, w := range workloads {
		guarantee := ""
		if p, ok := w.(GuaranteeDescriber); ok {
			guarantee = p.Guarantee()
		}
		for _, a := range by(w, parts[w.Name()]) {
			a.Workload, a.Guarantee = w.Name(), guarantee
			found = append(found, a)
		}
	}
	return found
}
