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

	"github.com/holdfast-dev/holdfast/cmd/internal/loadclient"
)

// Door is where a node serves clients.
type Door struct {
	Node string
	URL  string // as http://127.0.0.1:8080
}

// Config says how clients behave.
type Config struct {
	Workloads []Workload
	Clients   int            // of each workload
	ClientsOf map[string]int // of those workloads, by name, that have another number
	Stay      bool           // a client comes back to its first door for every call, whatever happened there
	Every     time.Duration  // pace of a client
	Timeout   time.Duration  // of a call
	Seed      uint64         // of the clients' random numbers
	Doors     func() []Door  // those that there are now, at least one
}

// Run is the use of a cluster by the clients of some workloads, and its history.
type Run struct {
	cfg   Config
	begun time.Time

	mu      sync.Mutex // guards the following fields
	history []Op
	pending map[*Client]Op // calls under way
	objects map[string]*madeObject
	missing map[string]error // workloads that need a class which is not there
}

// madeObject is an object that clients share. made is closed when it is known.
type madeObject struct {
	made chan struct{}
	name string
	err  error
}

// Begin returns a run that begins now.
func Begin(cfg Config) *Run {
	return &Run{
		cfg: cfg, begun: time.Now(),
		pending: make(map[*Client]Op), objects: make(map[string]*madeObject), missing: make(map[string]error),
	}
}

// Now returns the time since the run's begin.
func (r *Run) Now() time.Duration { return time.Since(r.begun) }

// Use lets all clients work until ctx ends, and waits for the answers that they still get.
func (r *Run) Use(ctx context.Context) {
	var clients sync.WaitGroup
	for i, w := range r.cfg.Workloads {
		for number := range r.clients(w) {
			c := r.client(w.Name(), i, number)
			clients.Go(func() {
				defer c.close()
				if loadclient.Pause(ctx, time.Duration(c.random.Int64N(int64(r.cfg.Every)+1))) { // not all at once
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
		run: r, name: name, number: number, door: number, calls: make(map[string]*loadclient.Client),
		random: rand.New(rand.NewPCG(r.cfg.Seed, uint64(workload)<<32|uint64(number))),
	}
}

// Read reads what is left, for all workloads that were used. The errors are of those that could not.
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
				errs[i] = fmt.Errorf("%s: read what is left: %w", w.Name(), err)
			}
		})
	}
	readers.Wait()
	return errors.Join(errs...)
}

// Missing returns why a workload could not be used, or nil.
func (r *Run) Missing(name string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.missing[name]
}

// History returns the calls so far, in the order of their begin.
func (r *Run) History() []Op {
	r.mu.Lock()
	defer r.mu.Unlock()
	history := slices.Clone(r.history)
	slices.SortStableFunc(history, func(a, b Op) int { return int(a.Begun - b.Begun) })
	return history
}

// Since returns a copy of the calls that ended after the first so many.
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

// Look returns what can be told to be wrong while the run goes on.
func (r *Run) Look() []Anomaly {
	r.mu.Lock()
	history := slices.Clone(r.history)
	for _, o := range r.pending { // they may have had their effect
		o.Number, o.Outcome, o.Ended = len(history), Unknown, r.Now()
		history = append(history, o)
	}
	r.mu.Unlock()
	slices.SortStableFunc(history, func(a, b Op) int { return int(a.Begun - b.Begun) })
	return check(r.cfg.Workloads, history, func(w Workload, part []Op) []Anomaly {
		if early, ok := w.(Early); ok {
			return early.Early(part)
		}
		return nil
	})
}

// object returns the object under a label, which the first client that asks makes.
func (r *Run) object(ctx context.Context, c *Client, label, class string) (string, error) {
	r.mu.Lock()
	o := r.objects[label]
	first := o == nil
	if first {
		o = &madeObject{made: make(chan struct{})}
		r.objects[label] = o
	}
	r.mu.Unlock()
	if !first {
		select {
		case <-o.made:
			return o.name, o.err
		case <-ctx.Done():
			return "", ctx.Err()
		}
	}
	o.name, o.err = c.make(ctx, class)
	close(o.made)
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case errors.Is(o.err, ErrNoClass):
		r.missing[c.name] = o.err
	case o.err != nil: // ctx has ended; who asks later may have more luck
		delete(r.objects, label)
	}
	return o.name, o.err
}

// Check has every workload check its part of a history.
func Check(workloads []Workload, history []Op) []Anomaly {
	return check(workloads, history, Workload.Check)
}

func check(workloads []Workload, history []Op, by func(Workload, []Op) []Anomaly) (found []Anomaly) {
	parts := make(map[string][]Op)
	for _, o := range history {
		parts[o.Workload] = append(parts[o.Workload], o)
	}
	for _, w := range workloads {
		promise := ""
		if p, ok := w.(Promiser); ok {
			promise = p.Promise()
		}
		for _, a := range by(w, parts[w.Name()]) {
			a.Workload, a.Promise = w.Name(), promise
			found = append(found, a)
		}
	}
	return found
}
