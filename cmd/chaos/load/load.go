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
	"github.com/holdfast-dev/holdfast/internal/retry"
)

const (
	progressEvery = 10 * time.Second
	verifyTimeout = 2 * time.Minute // for the final reads
	roomMembers   = 10
)

type loadRun struct {
	// Immutable after newLoad.
	options   options
	endpoints []workload.Endpoint
	workloads []workload.Workload
	clients   *workload.Run

	stop    func()        // ends the run; idempotent
	stopped chan struct{} // closed by stop
	done    chan struct{} // closed when result is complete
	result  *report.Result

	mu    sync.Mutex // guards the following field
	steps []reportStep
}

// reportStep is the period between two "mark" commands.
type reportStep struct {
	name    string
	start   time.Duration
	planned bool // if set, every request through the first endpoint must succeed
}

func newLoad(o options) (*loadRun, error) {
	endpoints, err := parseEndpoints(o.urls)
	if err != nil {
		return nil, err
	}
	l := &loadRun{
		options: o, endpoints: endpoints, stopped: make(chan struct{}), done: make(chan struct{}),
		steps: []reportStep{{name: "start"}},
	}
	l.stop = sync.OnceFunc(func() { close(l.stopped) })
	l.result = report.New(strings.Join(o.urls, ", "), rand.Uint64())
	half := (o.objects + 1) / 2
	chat := builtin.Chat((o.sockets + roomMembers - 1) / roomMembers)
	l.workloads = append([]workload.Workload{builtin.Counters(half), builtin.Events(half)}, o.more...)
	if o.sockets > 0 {
		l.workloads = append(l.workloads, chat)
	}
	l.clients = workload.NewRun(workload.Config{
		Workloads: l.workloads, Clients: half * len(endpoints), ClientsOf: map[string]int{chat.Name(): o.sockets}, Sticky: true,
		Every: o.every, Timeout: o.timeout, Seed: l.result.Seed, Endpoints: func() []workload.Endpoint { return endpoints },
	})
	return l, nil
}

// parseEndpoints names each endpoint after the first DNS label of its host. If two names would
// collide or a host is an IP address, it names all endpoints by host and port instead.
func parseEndpoints(urls []string) ([]workload.Endpoint, error) {
	var endpoints []workload.Endpoint
	seen := make(map[string]bool)
	short := true
	for _, u := range urls {
		parsed, err := url.Parse(u)
		if err != nil {
			return nil, fmt.Errorf("--url: %w", err)
		}
		if parsed.Scheme != "http" && parsed.Scheme != "https" || parsed.Host == "" || strings.Trim(parsed.Path, "/") != "" {
			return nil, fmt.Errorf("--url %s: want a scheme, host and port, such as http://127.0.0.1:8080", u)
		}
		label, _, _ := strings.Cut(parsed.Host, ".")
		short = short && !seen[label] && net.ParseIP(parsed.Hostname()) == nil
		seen[label] = true
		endpoints = append(endpoints, workload.Endpoint{Node: parsed.Host, URL: strings.TrimRight(u, "/")})
	}
	for i := range endpoints {
		if short {
			endpoints[i].Node, _, _ = strings.Cut(endpoints[i].Node, ".")
		}
	}
	return endpoints, nil
}

func (l *loadRun) mark(name string, planned bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.steps = append(l.steps, reportStep{name, l.clients.Now(), planned})
}

// run generates load until the duration passes, stop is called or ctx ends, and then checks the
// history.
func (l *loadRun) run(ctx context.Context, progress io.Writer) {
	if l.options.duration > 0 {
		defer time.AfterFunc(l.options.duration, l.stop).Stop()
	}
	using, stop := context.WithCancel(ctx)
	var users sync.WaitGroup
	users.Go(func() { l.clients.RunClients(using) })
	users.Go(func() { l.printProgress(using, progress) })
	select {
	case <-l.stopped:
	case <-ctx.Done():
	}
	stop()
	users.Wait()

	timeout := verifyTimeout
	if report.Count(l.clients.History()).Done == 0 {
		timeout = l.options.timeout // no request got a response, so do not wait long for the final reads
	}
	verifying, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	defer cancel()
	l.conclude(verifying)
	close(l.done)
}

// conclude fills in l.result. It holds mu throughout, so that mark cannot add a step meanwhile.
func (l *loadRun) conclude(ctx context.Context) {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.result
	for i, s := range l.steps {
		end := l.clients.Now()
		if i+1 < len(l.steps) {
			end = l.steps[i+1].start
		}
		r.Faults = append(r.Faults, report.Fault{What: s.name, Serving: true, Start: s.start, Undone: end, Recovered: end})
	}
	r.Check(ctx, l.clients, l.workloads)
	for i, s := range l.steps {
		for _, t := range r.Faults[i].Endpoints {
			if s.planned && t.Node == l.endpoints[0].Node && !t.Sockets && t.Done < t.Ops {
				r.Exceeded = append(r.Exceeded,
					fmt.Sprintf("%d requests to %s were rejected or had an unknown outcome in the planned step %q", t.Ops-t.Done, t.Node, s.name))
			}
		}
	}
	r.Decide()
}

func (l *loadRun) printProgress(ctx context.Context, progress io.Writer) {
	for reported := 0; retry.Sleep(ctx, progressEvery); {
		f := report.Count(l.clients.Since(reported))
		reported += f.Ops
		//nolint:errcheck // progress output is best effort
		fmt.Fprintf(progress, "%s %d operations, %d rejected, %d unknown\n", time.Now().UTC().Format(time.TimeOnly), f.Ops, f.Rejected, f.Unknown)
	}
}

func (l *loadRun) write(out io.Writer, output string) error {
	switch output {
	case "json":
		return json.NewEncoder(out).Encode(l.result)
	case "html":
		return l.result.WriteHTML(out, l.clients.History())
	}
	err := l.result.WriteEndpointStats(out)
	_, resets := fmt.Fprintf(out, "\n%d chat sessions were reset\n\n", builtin.SessionResets(l.clients.History()))
	return errors.Join(err, resets, l.result.WriteText(out, l.clients.History()))
}
