package load

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/builtin"
	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/report"
	"github.com/holdfast-dev/holdfast/cmd/chaos/workload"
	"github.com/holdfast-dev/holdfast/cmd/internal/loadclient"
)

const (
	progressEvery = 10 * time.Second
	verifyTimeout = 2 * time.Minute // for all objects to be read at the end
	roomMembers   = 10
)

// load is one run.
type load struct {
	// Fixed after newLoad.
	options   options
	doors     []workload.Door
	workloads []workload.Workload
	use       *workload.Run

	stop    func()         // ends the run; may be called again
	stopped chan struct{}  // closed by stop
	over    chan struct{}  // closed when there is a result
	result  *report.Result // fixed when over is closed

	mu    sync.Mutex // guards the following field
	steps []step
}

// step is what happens from a mark to the next.
type step struct {
	name    string
	begun   time.Duration
	planned bool // no client of the first door may notice it
}

func newLoad(o options) (*load, error) {
	doors, err := doorsOf(o.urls)
	if err != nil {
		return nil, err
	}
	l := &load{options: o, doors: doors, stopped: make(chan struct{}), over: make(chan struct{}), steps: []step{{name: "start"}}}
	l.stop = sync.OnceFunc(func() { close(l.stopped) })
	l.result = report.New(strings.Join(o.urls, ", "), rand.Uint64())
	half := (o.objects + 1) / 2
	chat := builtin.Chat((o.sockets + roomMembers - 1) / roomMembers)
	l.workloads = []workload.Workload{builtin.Counters(half), builtin.Events(half)}
	if o.sockets > 0 {
		l.workloads = append(l.workloads, chat)
	}
	l.use = workload.Begin(workload.Config{
		Workloads: l.workloads, Clients: half * len(doors), ClientsOf: map[string]int{chat.Name(): o.sockets}, Stay: true,
		Every: o.every, Timeout: o.timeout, Seed: l.result.Seed, Doors: func() []workload.Door { return doors },
	})
	return l, nil
}

// doorsOf names doors by the first label of their host where that tells them
// apart, else by the whole host and port.
func doorsOf(urls []string) ([]workload.Door, error) {
	var doors []workload.Door
	seen := make(map[string]bool)
	short := true
	for _, u := range urls {
		parsed, err := url.Parse(u)
		if err != nil {
			return nil, fmt.Errorf("--url: %w", err)
		}
		if parsed.Scheme != "http" && parsed.Scheme != "https" || parsed.Host == "" || strings.Trim(parsed.Path, "/") != "" {
			return nil, fmt.Errorf("--url %s: want a scheme, a host and a port, as http://127.0.0.1:8080", u)
		}
		label, _, _ := strings.Cut(parsed.Host, ".")
		short = short && !seen[label] && net.ParseIP(parsed.Hostname()) == nil
		seen[label] = true
		doors = append(doors, workload.Door{Node: parsed.Host, URL: strings.TrimRight(u, "/")})
	}
	for i := range doors {
		if short {
			doors[i].Node, _, _ = strings.Cut(doors[i].Node, ".")
		}
	}
	return doors, nil
}

// mark begins a step.
func (l *load) mark(name string, planned bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.steps = append(l.steps, step{name, l.use.Now(), planned})
}

// run loads the cluster until its time is over, it is stopped or ctx ends, and checks what came of it.
func (l *load) run(ctx context.Context, progress io.Writer) {
	if l.options.duration > 0 {
		defer time.AfterFunc(l.options.duration, l.stop).Stop()
	}
	using, stop := context.WithCancel(ctx)
	var users sync.WaitGroup
	users.Go(func() { l.use.Use(using) })
	users.Go(func() { l.tell(using, progress) })
	select {
	case <-l.stopped:
	case <-ctx.Done():
	}
	stop()
	users.Wait()

	patience := verifyTimeout
	if report.Count(l.use.History()).Done == 0 {
		patience = l.options.timeout // nobody is there
	}
	verifying, cancel := context.WithTimeout(context.WithoutCancel(ctx), patience)
	defer cancel()
	l.conclude(verifying)
	close(l.over)
}

// conclude fills the result. No step begins meanwhile.
func (l *load) conclude(ctx context.Context) {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.result
	for i, s := range l.steps {
		end := l.use.Now()
		if i+1 < len(l.steps) {
			end = l.steps[i+1].begun
		}
		r.Faults = append(r.Faults, report.Fault{What: s.name, Serving: true, Begun: s.begun, Undone: end, Whole: end})
	}
	r.Check(ctx, l.use, l.workloads)
	for i, s := range l.steps {
		for _, t := range r.Faults[i].Tallies {
			if s.planned && t.Door == l.doors[0].Node && !t.Sockets && t.Done < t.Calls {
				r.Missed = append(r.Missed,
					fmt.Sprintf("%d calls at %s failed, or are unknown, in the planned step %q", t.Calls-t.Done, t.Door, s.name))
			}
		}
	}
	r.Decide()
}

// tell writes now and then how the run goes.
func (l *load) tell(ctx context.Context, progress io.Writer) {
	for told := 0; loadclient.Pause(ctx, progressEvery); {
		f := report.Count(l.use.Since(told))
		told += f.Calls
		//nolint:errcheck // nobody reads it; the run goes on
		fmt.Fprintf(progress, "%s %d calls, %d refused, %d unknown\n", time.Now().UTC().Format(time.TimeOnly), f.Calls, f.Refused, f.Unknown)
	}
}

// write prints the report of a run that is over.
func (l *load) write(out io.Writer, output string) error {
	switch output {
	case "json":
		return json.NewEncoder(out).Encode(l.result)
	case "html":
		return l.result.WritePage(out, l.use.History())
	}
	err := l.result.WriteTallies(out)
	_, blank := fmt.Fprintln(out)
	return errors.Join(err, blank, l.result.WriteText(out, l.use.History()))
}
