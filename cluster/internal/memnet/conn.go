package memnet

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"time"
)

// conn is one end of a connection. Unlike net.Pipe it buffers, as TCP does.
type conn struct {
	// Immutable.
	host          *Host
	peer          *conn
	in, out       *oneWayStream
	local, remote addr
}

func newPair(from *Host, to *listener) (mine, theirs *conn) {
	n := from.network
	there := &oneWayStream{link: n.link(from.name, to.host.name), back: n.link(to.host.name, from.name)}
	back := &oneWayStream{link: there.back, back: there.link}
	mine = &conn{host: from, in: back, out: there, local: addr(from.name), remote: to.address}
	theirs = &conn{host: to.host, in: there, out: back, local: to.address, remote: addr(from.name)}
	mine.peer, theirs.peer = theirs, mine
	return mine, theirs
}

func (c *conn) Read(p []byte) (int, error)  { return c.in.read(p) }
func (c *conn) Write(p []byte) (int, error) { return c.out.write(p) }
func (c *conn) LocalAddr() net.Addr         { return c.local }
func (c *conn) RemoteAddr() net.Addr        { return c.remote }

// Close closes this end. Data already written is still delivered.
func (c *conn) Close() error {
	c.host.untrack(c)
	c.in.change(func(s *oneWayStream) { s.readerGone = true })
	c.out.change(func(s *oneWayStream) { s.writerGone = true })
	return nil
}

// reset fails this end without notifying the peer.
func (c *conn) reset() {
	c.in.change(func(s *oneWayStream) { s.readErr = errConnectionReset })
	c.out.change(func(s *oneWayStream) { s.writeErr = errConnectionReset })
}

func (c *conn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

func (c *conn) SetReadDeadline(t time.Time) error {
	c.in.change(func(s *oneWayStream) { s.readBy = t })
	return nil
}

func (c *conn) SetWriteDeadline(t time.Time) error {
	c.out.change(func(s *oneWayStream) { s.writeBy = t })
	return nil
}

// bufferBytes is the amount of unread data at which writes block.
const bufferBytes = 256 << 10

// oneWayStream is one direction of a connection.
type oneWayStream struct {
	// Immutable.
	link *link // carries the data
	back *link // the reverse link; while it is cut, the writer does not notice that the reader has closed

	mu         sync.Mutex // guards the following fields
	segments   []bufferedWrite
	bytes      int
	last       time.Time // when the newest segment arrives
	readErr    error
	writeErr   error
	readerGone bool
	writerGone bool
	readBy     time.Time
	writeBy    time.Time
	changed    chan struct{} // closed and cleared on each change; nil without waiters
}

type bufferedWrite struct {
	at   time.Time // arrival time
	data []byte
}

func (s *oneWayStream) change(f func(*oneWayStream)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f(s)
	s.changedLocked()
}

func (s *oneWayStream) changedLocked() {
	if s.changed != nil {
		close(s.changed)
		s.changed = nil
	}
}

func (s *oneWayStream) read(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for {
		switch {
		case s.readerGone:
			return 0, net.ErrClosed
		case s.readErr != nil:
			return 0, s.readErr
		case len(p) == 0:
			return 0, nil
		}
		cut, linkChanged := s.link.cut()
		var arrives time.Time
		if !cut && (len(s.segments) > 0 || s.writerGone) {
			if arrives = s.arrivalLocked(); arrives.IsZero() {
				return s.dequeueLocked(p)
			}
		}
		if err := s.waitLocked(linkChanged, arrives, s.readBy); err != nil {
			return 0, err
		}
	}
}

// arrivalLocked returns when the next segment or EOF arrives, or zero if it has arrived.
func (s *oneWayStream) arrivalLocked() time.Time {
	at := s.last
	if len(s.segments) > 0 {
		at = s.segments[0].at
	}
	if at = s.link.withBackoff(at); at.IsZero() || !time.Now().Before(at) {
		return time.Time{}
	}
	return at
}

func (s *oneWayStream) dequeueLocked(p []byte) (int, error) {
	if len(s.segments) == 0 {
		return 0, io.EOF
	}
	first := &s.segments[0]
	n := copy(p, first.data)
	if first.data = first.data[n:]; len(first.data) == 0 {
		s.segments = s.segments[1:]
	}
	s.bytes -= n
	s.changedLocked()
	return n, nil
}

func (s *oneWayStream) write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	written := 0
	for {
		switch {
		case s.writerGone:
			return written, net.ErrClosed
		case s.writeErr != nil:
			return written, s.writeErr
		}
		cut, linkChanged := s.back.cut()
		if s.readerGone && !cut {
			return written, io.ErrClosedPipe
		}
		if room := bufferBytes - s.bytes; room > 0 {
			n := min(room, len(p)-written)
			s.sendLocked(p[written : written+n])
			written += n
		}
		if written == len(p) {
			return written, nil
		}
		if err := s.waitLocked(linkChanged, time.Time{}, s.writeBy); err != nil {
			return written, err
		}
	}
}

func (s *oneWayStream) sendLocked(p []byte) {
	delay, _ := s.link.sampleDelay()
	if at := time.Now().Add(delay); at.After(s.last) {
		s.last = at
	}
	s.last = s.last.Add(s.link.transmitTime(len(p)))
	s.segments = append(s.segments, bufferedWrite{at: s.last, data: append([]byte(nil), p...)})
	s.bytes += len(p)
	s.changedLocked()
}

// waitLocked releases the lock and waits for a change to the stream or link. It stops waiting at
// the earlier of the two given times.
func (s *oneWayStream) waitLocked(linkChanged <-chan struct{}, until, deadline time.Time) error {
	var arrived, expired <-chan time.Time
	if !until.IsZero() {
		timer := time.NewTimer(time.Until(until))
		defer timer.Stop()
		arrived = timer.C
	}
	if !deadline.IsZero() {
		left := time.Until(deadline)
		if left <= 0 {
			return os.ErrDeadlineExceeded
		}
		timer := time.NewTimer(left)
		defer timer.Stop()
		expired = timer.C
	}
	if s.changed == nil {
		s.changed = make(chan struct{})
	}
	changed := s.changed
	s.mu.Unlock()
	defer s.mu.Lock()
	select {
	case <-changed:
		return nil
	case <-linkChanged:
		return nil
	case <-arrived:
		return nil
	case <-expired:
		return os.ErrDeadlineExceeded
	}
}
