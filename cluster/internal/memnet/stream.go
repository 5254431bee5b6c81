package memnet

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"time"
)

// StreamNetwork is an in-memory network of TCP-like connections. Data arrives in order, and data
// sent across a partition arrives after it heals. Delay is configurable for each direction.
type StreamNetwork struct {
	mu        sync.Mutex                // guards the following fields
	Accept    map[string]func(net.Conn) // by node; modify inside Change
	cuts      map[[2]string]bool
	delay     func(from, to string) time.Duration
	Bandwidth int // bytes per second and direction of a connection; 0: no limit
	conns     map[*conn]struct{}
	BacksOff  bool                    // simulate retransmission backoff after a cut
	healed    map[[2]string]time.Time // when cuts ended
	changed   chan struct{}           // closed and replaced by Change
}

// NewStreamNetwork returns a fully connected network.
func NewStreamNetwork() *StreamNetwork {
	return &StreamNetwork{
		healed: make(map[[2]string]time.Time),
		Accept: make(map[string]func(net.Conn)), cuts: make(map[[2]string]bool), conns: make(map[*conn]struct{}),
		delay: func(string, string) time.Duration { return 100 * time.Microsecond }, changed: make(chan struct{}),
	}
}

// Change runs f under the network's lock and wakes all blocked operations.
func (n *StreamNetwork) Change(f func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f()
	close(n.changed)
	n.changed = make(chan struct{})
}

// Cut blocks or restores one direction.
func (n *StreamNetwork) Cut(from, to string, is bool) {
	n.Change(func() { n.cutLocked(from, to, is) })
}

func (n *StreamNetwork) cutLocked(from, to string, is bool) {
	if n.cuts[[2]string{from, to}] && !is {
		n.healed[[2]string{from, to}] = time.Now()
	}
	n.cuts[[2]string{from, to}] = is
}

// withBackoff delays an arrival that fell into the last cut. As with exponential backoff, the data
// waits as long after the cut as it waited during it.
func (n *StreamNetwork) withBackoff(from, to string, at time.Time) time.Time {
	n.mu.Lock()
	defer n.mu.Unlock()
	joined := n.healed[[2]string{from, to}]
	if !n.BacksOff || !at.Before(joined) {
		return at
	}
	return joined.Add(joined.Sub(at))
}

// Isolate cuts or restores all links of a node.
func (n *StreamNetwork) Isolate(node string, is bool) {
	n.Change(func() {
		for other := range n.Accept {
			n.cutLocked(node, other, is)
			n.cutLocked(other, node, is)
		}
	})
}

// SetDelay sets the one-way latency for each pair of nodes.
func (n *StreamNetwork) SetDelay(f func(from, to string) time.Duration) {
	n.Change(func() { n.delay = f })
}

// Reset breaks all connections.
func (n *StreamNetwork) Reset() {
	n.mu.Lock()
	var conns []*conn
	for c := range n.conns {
		conns = append(conns, c)
	}
	n.mu.Unlock()
	for _, c := range conns {
		c.in.broken(errors.New("connection reset"))
		c.out.broken(errors.New("connection reset"))
	}
}

// state reports whether a direction is cut, and returns a channel that signals changes.
func (n *StreamNetwork) state(from, to string) (cut bool, changed <-chan struct{}) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.cuts[[2]string{from, to}], n.changed
}

// DialFrom returns a node's dial function.
func (n *StreamNetwork) DialFrom(from string) func(ctx context.Context, to string) (net.Conn, error) {
	return func(ctx context.Context, to string) (net.Conn, error) {
		for {
			there, changed := n.state(from, to)
			back, _ := n.state(to, from)
			if !there && !back {
				break
			}
			select {
			case <-changed:
			case <-ctx.Done():
				return nil, ctx.Err()
			}
		}
		out := &stream{net: n, from: from, to: to, changed: make(chan struct{})}
		back := &stream{net: n, from: to, to: from, changed: make(chan struct{})}
		mine := &conn{net: n, in: back, out: out}
		theirs := &conn{net: n, in: out, out: back}
		n.mu.Lock()
		accept := n.Accept[to]
		if accept != nil {
			n.conns[mine], n.conns[theirs] = struct{}{}, struct{}{}
		}
		n.mu.Unlock()
		if accept == nil {
			return nil, fmt.Errorf("dial %s: connection refused", to)
		}
		accept(theirs)
		return mine, nil
	}
}

// conn is one end of a connection.
type conn struct {
	net     *StreamNetwork
	in, out *stream

	mu     sync.Mutex // guards the following field
	closed bool
}

func (c *conn) Read(p []byte) (int, error)  { return c.in.read(p) }
func (c *conn) Write(p []byte) (int, error) { return c.out.write(p) }

func (c *conn) Close() error {
	c.mu.Lock()
	closed := c.closed
	c.closed = true
	c.mu.Unlock()
	if closed {
		return net.ErrClosed
	}
	c.out.end()
	c.in.broken(net.ErrClosed)
	c.net.mu.Lock()
	delete(c.net.conns, c)
	c.net.mu.Unlock()
	return nil
}

func (c *conn) LocalAddr() net.Addr  { return address(c.out.from) }
func (c *conn) RemoteAddr() net.Addr { return address(c.out.to) }

func (c *conn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

func (c *conn) SetReadDeadline(t time.Time) error {
	c.in.change(func() { c.in.readDeadline = t })
	return nil
}

func (c *conn) SetWriteDeadline(t time.Time) error {
	c.out.change(func() { c.out.writeDeadline = t })
	return nil
}

type address string

func (a address) Network() string { return "memory" }
func (a address) String() string  { return string(a) }

// maxUnread is the amount of unread data at which writes block.
const maxUnread = 256 << 10

// stream is one direction of a connection.
type stream struct {
	net      *StreamNetwork
	from, to string

	mu            sync.Mutex // guards the following fields
	segments      []segment
	bytes         int
	last          time.Time // when the newest segment arrives
	err           error     // fails both ends immediately
	ended         bool      // by the writer
	readDeadline  time.Time
	writeDeadline time.Time
	changed       chan struct{}
}

// segment is the data of one write. Nil data means EOF.
type segment struct {
	at   time.Time
	data []byte
}

func (s *stream) change(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
	close(s.changed)
	s.changed = make(chan struct{})
}

func (s *stream) broken(err error) {
	s.change(func() {
		if s.err == nil {
			s.err = err
		}
	})
}

func (s *stream) end() {
	arrives := s.arrival(0)
	s.change(func() {
		s.ended = true
		s.segments = append(s.segments, segment{at: arrives})
	})
}

// arrival schedules size bytes and returns their arrival time.
func (s *stream) arrival(size int) time.Time {
	s.net.mu.Lock()
	delay, bandwidth := s.net.delay(s.from, s.to), s.net.Bandwidth
	s.net.mu.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	at := time.Now().Add(delay)
	if at.Before(s.last) {
		at = s.last
	}
	if bandwidth > 0 {
		at = at.Add(time.Duration(size) * time.Second / time.Duration(bandwidth))
	}
	s.last = at
	return at
}

func (s *stream) write(p []byte) (int, error) {
	arrives := s.arrival(len(p))
	for {
		s.mu.Lock()
		err, ended := s.err, s.ended
		full := s.bytes >= maxUnread
		deadline, changed := s.writeDeadline, s.changed
		s.mu.Unlock()
		switch {
		case err != nil:
			return 0, err
		case ended:
			return 0, net.ErrClosed
		case !full:
			s.change(func() {
				s.segments = append(s.segments, segment{at: arrives, data: append([]byte(nil), p...)})
				s.bytes += len(p)
			})
			return len(p), nil
		}
		if err := await(changed, nil, time.Time{}, deadline); err != nil {
			return 0, err
		}
	}
}

func (s *stream) read(p []byte) (int, error) {
	for {
		cut, netChanged := s.net.state(s.from, s.to)
		s.mu.Lock()
		err := s.err
		deadline, changed := s.readDeadline, s.changed
		var arrives time.Time
		if len(s.segments) > 0 {
			arrives = s.segments[0].at
		}
		s.mu.Unlock()
		if !cut && !arrives.IsZero() {
			arrives = s.net.withBackoff(s.from, s.to, arrives)
		}
		if err != nil {
			return 0, err
		}
		if !arrives.IsZero() && !cut && !time.Now().Before(arrives) {
			return s.get(p)
		}
		if cut {
			arrives = time.Time{}
		}
		if err := await(changed, netChanged, arrives, deadline); err != nil {
			return 0, err
		}
	}
}

func (s *stream) get(p []byte) (n int, err error) {
	s.change(func() {
		part := &s.segments[0]
		if part.data == nil {
			err = io.EOF
			return
		}
		n = copy(p, part.data)
		part.data = part.data[n:]
		s.bytes -= n
		if len(part.data) == 0 {
			s.segments = s.segments[1:]
		}
	})
	return n, err
}

// await blocks until a or b is closed or at is reached. It fails if deadline has passed.
func await(a, b <-chan struct{}, at, deadline time.Time) error {
	now := time.Now()
	if !deadline.IsZero() && !now.Before(deadline) {
		return os.ErrDeadlineExceeded
	}
	wait := time.Hour
	if !at.IsZero() {
		wait = at.Sub(now)
	}
	if !deadline.IsZero() {
		wait = min(wait, deadline.Sub(now))
	}
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case <-a:
	case <-b:
	case <-timer.C:
	}
	return nil
}
