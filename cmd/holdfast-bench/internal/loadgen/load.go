package loadgen

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"
)

const (
	// loops is the number of event loops. Each has an equal share of the clients, of the rate and of
	// the connections.
	loops = 2

	defaultTimeout = 10 * time.Second

	// MaxLag is how long an open-loop request may wait to be sent before it is counted as unsent.
	MaxLag = 2 * time.Second
)

// Load describes POST requests without a body. Requests take the paths in turn.
type Load struct {
	Addresses []string // IPv4 address and port of each server
	Paths     []string

	// Direct asks the servers for the owner of each path, and sends later requests to that owner.
	// Otherwise requests are spread evenly over the addresses.
	Direct bool

	// Connections limits the requests in flight during open-loop phases. Connections are opened on
	// demand and reused, also by later phases.
	Connections int

	// Timeout limits the wait for a response. The default is 10 s.
	Timeout time.Duration
}

// Phase is a period of constant load. Set either Clients or Rate.
type Phase struct {
	Length  time.Duration
	Clients int     // closed loop: each client sends its next request when the previous one ends
	Rate    float64 // open loop: requests per second, regardless of responses
}

// Result describes a phase. Except for Goodput, it covers the requests that were due in the phase,
// whenever they ended.
type Result struct {
	// Goodput is the number of responses with status 200 that arrived during the phase, per second.
	Goodput float64
	// Latencies has the latency of each request that got status 200, in ascending order.
	Latencies []time.Duration
	// ResponseTimes is like Latencies, but leaves out the wait for a connection in the generator.
	ResponseTimes []time.Duration

	Rejected int // status 503
	Failed   int // any other status, a broken connection or a timeout
	Unsent   int // open loop: not sent within MaxLag, or before the end of the phase
	Routed   int // sent to an address that a server had named as the owner

	// Cause describes one of the failed requests, or else one of the rejected requests.
	Cause string
}

// Sent returns the number of requests that were sent.
func (r Result) Sent() int { return len(r.Latencies) + r.Rejected + r.Failed }

// Quantile returns a quantile of the latencies, or 0 if no request succeeded.
func (r Result) Quantile(q float64) time.Duration { return quantile(r.Latencies, q) }

// ResponseQuantile is like Quantile, for the response times.
func (r Result) ResponseQuantile(q float64) time.Duration { return quantile(r.ResponseTimes, q) }

func quantile(sorted []time.Duration, q float64) time.Duration {
	if len(sorted) == 0 {
		return 0
	}
	return sorted[min(len(sorted)-1, int(q*float64(len(sorted))))]
}

func (r *Result) add(other Result) {
	if r.Cause == "" || r.Failed == 0 && other.Failed > 0 {
		r.Cause = other.Cause
	}
	r.Goodput += other.Goodput
	r.Latencies = append(r.Latencies, other.Latencies...)
	r.ResponseTimes = append(r.ResponseTimes, other.ResponseTimes...)
	r.Rejected += other.Rejected
	r.Failed += other.Failed
	r.Unsent += other.Unsent
	r.Routed += other.Routed
}

// Run runs the phases without a pause between them, waits for the remaining responses, and returns
// one result per phase. Failed requests are counted; an error means that the generator itself failed.
func (l Load) Run(ctx context.Context, phases ...Phase) ([]Result, error) {
	p, err := l.compile(phases)
	if err != nil {
		return nil, fmt.Errorf("loadgen: %w", err)
	}
	var (
		group sync.WaitGroup
		parts [loops][]Result
		errs  [loops]error
	)
	for i := range loops {
		group.Go(func() { parts[i], errs[i] = runLoop(ctx, p, i) })
	}
	group.Wait()
	if err := cmp.Or(errs[:]...); err != nil {
		return nil, fmt.Errorf("loadgen: %w", err)
	}
	results := make([]Result, len(phases))
	for i := range results {
		for _, part := range parts {
			results[i].add(part[i])
		}
		slices.Sort(results[i].Latencies)
		slices.Sort(results[i].ResponseTimes)
	}
	return results, nil
}

// plan is a validated Load. The event loops share it and do not change it.
type plan struct {
	phases      []Phase
	start       time.Time
	servers     []netip.AddrPort
	urls        map[string]int // index in servers, by base URL
	requests    [][][]byte     // by server and path
	connections int
	timeout     time.Duration
}

func (l Load) compile(phases []Phase) (*plan, error) {
	if len(l.Addresses) == 0 || len(l.Paths) == 0 {
		return nil, errors.New("a load needs an address and a path")
	}
	for _, phase := range phases {
		if phase.Length <= 0 || (phase.Clients > 0) == (phase.Rate > 0) || phase.Rate > 0 && l.Connections < loops {
			return nil, fmt.Errorf("phase %+v: want a length, and either clients or a rate and at least %d connections", phase, loops)
		}
	}
	p := &plan{phases: phases, urls: map[string]int{}, connections: l.Connections, timeout: cmp.Or(l.Timeout, defaultTimeout)}
	direct := ""
	if l.Direct {
		direct = directHeader + ": 1\r\n"
	}
	for i, address := range l.Addresses {
		server, err := netip.ParseAddrPort(address)
		if err != nil || !server.Addr().Is4() {
			return nil, fmt.Errorf("address %q: want an IPv4 address and a port", address)
		}
		requests := make([][]byte, len(l.Paths))
		for j, path := range l.Paths {
			requests[j] = fmt.Appendf(nil, "POST %s HTTP/1.1\r\nHost: %s\r\n%sContent-Length: 0\r\n\r\n", path, address, direct)
		}
		p.servers, p.requests = append(p.servers, server), append(p.requests, requests)
		p.urls["http://"+address] = i
	}
	p.start = time.Now()
	return p, nil
}
