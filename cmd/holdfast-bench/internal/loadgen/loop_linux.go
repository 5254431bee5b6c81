package loadgen

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// scanInterval is the time between two checks for timeouts and cancellation.
	scanInterval = 100 * time.Millisecond
	// maxBurst limits the requests that a loop sends before it looks for responses again.
	maxBurst = 256
)

// request is a request in flight. Times are relative to the start of the plan.
type request struct {
	phase  int
	client int // closed loop only
	path   int
	due    time.Duration
	sent   time.Duration
}

type conn struct {
	fd      int
	server  int
	busy    bool
	request request
	unsent  []byte // rest of the request, while the connection is not writable
	partial []byte // prefix of the response
}

// loop is one event loop. A single goroutine owns it.
type loop struct {
	*plan

	number int
	epoll  int
	buffer []byte
	conns  map[int32]*conn // by file descriptor
	idle   [][]*conn       // by server, most recently used last
	busy   int
	owners []int // server by path, or -1 if unknown
	next   int   // counts requests, to choose paths and servers

	results []Result
	phase   int           // len(phases) once the last phase has ended
	began   time.Duration // start of the phase
	ready   []int         // closed loop: clients without a request in flight
	issued  int           // open loop: requests of this phase that were sent or given up
}

func runLoop(ctx context.Context, p *plan, number int) ([]Result, error) {
	epoll, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("epoll_create: %w", err)
	}
	paths := len(p.requests[0])
	l := &loop{
		plan: p, number: number, epoll: epoll, buffer: make([]byte, maxResponseBytes),
		conns: map[int32]*conn{}, idle: make([][]*conn, len(p.servers)),
		owners: slices.Repeat([]int{-1}, paths), next: number * paths / loops,
		results: make([]Result, len(p.phases)),
	}
	err = l.run(ctx)
	for _, c := range l.conns {
		l.close(c)
	}
	return l.results, errors.Join(err, unix.Close(epoll))
}

func (l *loop) now() time.Duration { return time.Since(l.start) }

func (l *loop) running() bool { return l.phase < len(l.phases) }

func (l *loop) run(ctx context.Context) error {
	events := make([]unix.EpollEvent, maxBurst)
	l.beginPhase()
	for scanned := l.now(); ; {
		now := l.now()
		for l.running() && now >= l.began+l.phases[l.phase].Length {
			l.endPhase()
		}
		if now-scanned >= scanInterval {
			if err := ctx.Err(); err != nil {
				return err
			}
			l.expire(now)
			scanned = now
		}
		wait := scanInterval
		if l.running() {
			due, err := l.sendDue(now)
			if err != nil {
				return err
			}
			wait = max(0, min(wait, due-now))
		} else if l.busy == 0 {
			return nil
		}
		n, err := unix.EpollWait(l.epoll, events, int((wait+time.Millisecond-1)/time.Millisecond))
		if err != nil && !errors.Is(err, unix.EINTR) {
			return fmt.Errorf("epoll_wait: %w", err)
		}
		for _, event := range events[:max(n, 0)] {
			if c := l.conns[event.Fd]; len(c.unsent) > 0 {
				l.write(c)
			} else {
				l.read(c)
			}
		}
	}
}

// beginPhase makes this loop's clients ready, except those still waiting for a response.
func (l *loop) beginPhase() {
	l.ready, l.issued = l.ready[:0], 0
	if !l.running() {
		return
	}
	waiting := map[int]bool{}
	for _, c := range l.conns {
		if c.busy {
			waiting[c.request.client] = true
		}
	}
	for client := l.number; client < l.phases[l.phase].Clients; client += loops {
		if !waiting[client] {
			l.ready = append(l.ready, client)
		}
	}
}

func (l *loop) endPhase() {
	phase := l.phases[l.phase]
	l.results[l.phase].Unsent += max(0, int(phase.Length.Seconds()*phase.Rate/loops)-l.issued)
	l.phase, l.began = l.phase+1, l.began+phase.Length
	l.beginPhase()
}

// sendDue sends the requests that are due. It returns the time at which to call it again, unless a
// response arrives earlier.
func (l *loop) sendDue(now time.Duration) (time.Duration, error) {
	phase := l.phases[l.phase]
	end := l.began + phase.Length
	if phase.Clients > 0 {
		for range min(len(l.ready), maxBurst) {
			client := l.ready[0]
			l.ready = l.ready[1:]
			if err := l.send(request{client: client, due: l.now()}, client); err != nil {
				return 0, err
			}
		}
		if len(l.ready) > 0 {
			return now, nil
		}
		return end, nil
	}
	for burst := 0; burst < maxBurst; l.issued++ {
		due := l.began + time.Duration(float64(l.issued*loops+l.number)/phase.Rate*float64(time.Second))
		switch {
		case due > now:
			return min(due, end), nil
		case now-due > MaxLag:
			l.results[l.phase].Unsent++
			continue
		case l.busy >= l.connections/loops:
			return end, nil
		}
		// The number of laps is added so that a path does not always go to the same server.
		if err := l.send(request{client: -1, due: due}, l.next+l.next/len(l.owners)); err != nil {
			return 0, err
		}
		burst++
	}
	return now, nil
}

// send sends a request for the next path to its owner, if that is known, or else to the server whose
// turn it is.
func (l *loop) send(r request, turn int) error {
	r.phase, r.path, r.sent = l.phase, l.next%len(l.owners), l.now()
	l.next++
	server := turn % len(l.servers)
	if owner := l.owners[r.path]; owner >= 0 {
		server = owner
		l.results[l.phase].Routed++
	} else if len(l.idle[server]) == 0 && l.atConnectionLimit() {
		// Any server will do. Replacing a connection for most requests would measure handshakes.
		server = max(0, slices.IndexFunc(l.idle, func(idle []*conn) bool { return len(idle) > 0 }))
	}
	c, err := l.acquire(server)
	if err != nil {
		return err
	}
	c.busy, c.request, c.unsent = true, r, l.requests[server][r.path]
	l.busy++
	if n, err := unix.Write(c.fd, c.unsent); err == nil {
		c.unsent = c.unsent[n:]
	} else if !errors.Is(err, unix.EAGAIN) {
		l.fail(c, err)
		return nil
	}
	if len(c.unsent) > 0 {
		return l.watch(c, unix.EPOLL_CTL_MOD, unix.EPOLLOUT)
	}
	return nil
}

func (l *loop) atConnectionLimit() bool {
	return l.phases[l.phase].Rate > 0 && len(l.conns) >= l.connections/loops
}

// acquire returns an idle connection or starts to open one.
func (l *loop) acquire(server int) (*conn, error) {
	if idle := l.idle[server]; len(idle) > 0 {
		l.idle[server] = idle[:len(idle)-1]
		return idle[len(idle)-1], nil
	}
	if l.atConnectionLimit() {
		// Stay within the limit by giving up a connection to another server.
		if i := slices.IndexFunc(l.idle, func(idle []*conn) bool { return len(idle) > 0 }); i >= 0 {
			l.discardIdle(l.idle[i][0])
		}
	}
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("open a socket: %w (see ulimit -n)", err)
	}
	c := &conn{fd: fd, server: server}
	l.conns[int32(fd)] = c
	// Closing with a reset avoids TIME_WAIT, which would exhaust the local ports in repeated runs.
	if err := unix.SetsockoptLinger(fd, unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1}); err != nil {
		return nil, fmt.Errorf("set SO_LINGER: %w", err)
	}
	to := l.servers[server]
	err = unix.Connect(fd, &unix.SockaddrInet4{Addr: to.Addr().As4(), Port: int(to.Port())})
	if err != nil && !errors.Is(err, unix.EINPROGRESS) {
		return nil, fmt.Errorf("connect to %s: %w", to, err)
	}
	return c, l.watch(c, unix.EPOLL_CTL_ADD, unix.EPOLLIN)
}

func (l *loop) watch(c *conn, op int, events uint32) error {
	if err := unix.EpollCtl(l.epoll, op, c.fd, &unix.EpollEvent{Events: events, Fd: int32(c.fd)}); err != nil {
		return fmt.Errorf("epoll_ctl: %w", err)
	}
	return nil
}

// write continues a request on a connection that has become writable.
func (l *loop) write(c *conn) {
	n, err := unix.Write(c.fd, c.unsent)
	if err == nil {
		if c.unsent = c.unsent[n:]; len(c.unsent) == 0 {
			err = l.watch(c, unix.EPOLL_CTL_MOD, unix.EPOLLIN)
		}
	}
	if err != nil && !errors.Is(err, unix.EAGAIN) {
		l.fail(c, err)
	}
}

func (l *loop) read(c *conn) {
	n, err := unix.Read(c.fd, l.buffer)
	switch {
	case errors.Is(err, unix.EAGAIN):
		return
	case !c.busy:
		l.discardIdle(c) // the server has closed it
		return
	case err != nil:
		l.fail(c, err)
		return
	case n == 0:
		l.fail(c, io.ErrUnexpectedEOF)
		return
	}
	data := l.buffer[:n]
	if len(c.partial) > 0 {
		data = append(c.partial, data...)
	}
	r, complete, err := parseResponse(data)
	switch {
	case err != nil:
		l.fail(c, err)
	case complete:
		l.complete(c, r)
	default:
		c.partial = append(c.partial[:0], data...)
	}
}

func (l *loop) complete(c *conn, r response) {
	result := &l.results[c.request.phase]
	switch r.status {
	case http.StatusOK:
		result.Latencies = append(result.Latencies, l.now()-c.request.due)
		result.ResponseTimes = append(result.ResponseTimes, l.now()-c.request.sent)
		if l.running() {
			l.results[l.phase].Goodput += 1 / l.phases[l.phase].Length.Seconds()
		}
	case http.StatusServiceUnavailable:
		if result.Rejected++; result.Cause == "" {
			result.Cause = r.String()
		}
	default:
		if result.Failed++; result.Failed == 1 {
			result.Cause = r.String()
		}
	}
	if owner, ok := l.urls[string(r.owner)]; ok {
		l.owners[c.request.path] = owner
	}
	l.release(c)
	if r.last {
		l.close(c)
	} else {
		l.idle[c.server] = append(l.idle[c.server], c)
	}
}

func (l *loop) fail(c *conn, err error) {
	result := &l.results[c.request.phase]
	if result.Failed++; result.Failed == 1 {
		result.Cause = err.Error()
	}
	l.release(c)
	l.close(c)
}

// release ends the connection's request, and makes its client ready if the phase has that client.
func (l *loop) release(c *conn) {
	c.busy, c.partial = false, c.partial[:0]
	l.busy--
	if client := c.request.client; client >= 0 && l.running() && client < l.phases[l.phase].Clients {
		l.ready = append(l.ready, client)
	}
}

func (l *loop) expire(now time.Duration) {
	for _, c := range l.conns {
		if c.busy && now-c.request.sent > l.timeout {
			l.fail(c, fmt.Errorf("no response within %v", l.timeout))
		}
	}
}

func (l *loop) discardIdle(c *conn) {
	l.idle[c.server] = slices.DeleteFunc(l.idle[c.server], func(other *conn) bool { return other == c })
	l.close(c)
}

func (l *loop) close(c *conn) {
	// Closing alone would leave the socket in the epoll set while a forked child still holds it.
	unix.EpollCtl(l.epoll, unix.EPOLL_CTL_DEL, c.fd, nil) //nolint:errcheck // fails only if it was never added
	unix.Close(c.fd)                                      //nolint:errcheck // no request is waiting for the connection
	delete(l.conns, int32(c.fd))
}
