package forward

import (
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/transport/internal/wire"
)

const (
	// windowBytes is how much of a body may be in transit or buffered at its receiver. At a round
	// trip time of 1 ms, it allows one body to move at about 200 MB/s.
	windowBytes = 256 << 10
	// segmentBytes limits the data in one message.
	segmentBytes = 32 << 10
	// smallBytes is the size up to which a message is sent even if the link is congested, and up to
	// which a request body is sent with its headers. The fixed cost of a request covers it.
	smallBytes = 4 << 10
	// maxHeaderBytes limits the encoded headers or trailers of a request or response.
	maxHeaderBytes = 1 << 20
	// heartbeat is the interval of a link's heartbeats. A link breaks after three silent intervals.
	heartbeat = time.Second
)

var (
	errStreamClosed    = errors.New("transport: request has ended")
	errHeadersTooLarge = fmt.Errorf("transport: headers exceed %d bytes", maxHeaderBytes)
	errEvicted         = fmt.Errorf("%w: transport: body dropped to free memory", actor.ErrOverloaded)
)

// A stream is one end of a forwarded request. It sends one body and receives the other, each with
// flow control. One goroutine may send while another receives. The link's reader never blocks on a
// stream, so a stalled body cannot delay other requests.
type stream struct {
	// Immutable.
	conn     *wire.MultiplexedConn
	id       wire.StreamID
	budget   *membudget.Budget
	kind     membudget.Kind // of the incoming body
	client   netip.Addr
	onEvict  func() // called after the memory budget has failed the stream
	readable chan struct{}

	consumed int // owned by the receiver: bytes that it has not granted again

	mu            sync.Mutex   // guards the following fields
	incoming      wire.Segment // the data that was not received yet, and the state after it
	receiveWindow int          // bytes that the peer may still send
	account       *membudget.Account
	charged       int // bytes of the incoming body in memory
	readDeadline  time.Time
	sendWindow    int
	writable      chan struct{} // nil until the sender has to wait
	sendErr       error
	err           error // fails receive once the incoming data is consumed
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// handle processes a KindSegment or KindWindow message.
func (s *stream) handle(message []byte) error {
	if message[0] == wire.KindSegment {
		segment, err := wire.DecodeSegment(message[1:])
		if err != nil {
			return err
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.deliverLocked(segment)
	}
	bytes, err := wire.DecodeWindow(message[1:])
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sendWindow += bytes
	signal(s.writable)
	return err
}

// deliverLocked buffers a segment from the peer and takes ownership of its data.
func (s *stream) deliverLocked(segment wire.Segment) error {
	if s.err != nil {
		return nil //nolint:nilerr // only this stream has failed, not the link
	}
	if s.incoming.State != wire.BodyOpen || len(segment.Data) > s.receiveWindow {
		return fmt.Errorf("%w: body data after its end or beyond its window", wire.ErrProtocol)
	}
	s.receiveWindow -= len(segment.Data)
	s.chargeLocked(len(segment.Data))
	if len(s.incoming.Data) > 0 {
		segment.Data = append(s.incoming.Data, segment.Data...)
	}
	s.incoming = segment
	signal(s.readable)
	return nil
}

// chargeLocked accounts for n more bytes in memory. Small bodies are exempt.
func (s *stream) chargeLocked(n int) {
	s.charged += n
	switch {
	case s.account != nil:
		s.account.Add(int64(n))
	case s.charged > smallBytes:
		s.account = s.budget.Open(s.kind, s.client, s.evict)
		s.account.Add(int64(s.charged))
	}
}

func (s *stream) evict() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.account == nil {
		return // already closed, so onEvict must not touch the client's connection
	}
	s.chargeLocked(-len(s.incoming.Data))
	s.incoming = wire.Segment{}
	s.failLocked(errEvicted)
	s.onEvict()
}

// receive returns all buffered data, and waits if there is none and the body is still open. It
// returns errStreamClosed if done is closed first. The caller must call release for the data.
func (s *stream) receive(done <-chan struct{}) (wire.Segment, error) {
	for {
		s.mu.Lock()
		segment, deadline, err := s.incoming, s.readDeadline, s.err
		s.incoming.Data = nil
		s.mu.Unlock()
		if len(segment.Data) > 0 || segment.State != wire.BodyOpen {
			return segment, nil
		}
		if err == nil {
			err = s.awaitReadable(done, deadline)
		}
		if err != nil {
			return wire.Segment{}, err
		}
	}
}

// buffered reports whether receive would return a segment without waiting.
func (s *stream) buffered() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.incoming.Data) > 0 || s.incoming.State != wire.BodyOpen
}

func (s *stream) awaitReadable(done <-chan struct{}, deadline time.Time) error {
	var expired <-chan time.Time
	if !deadline.IsZero() {
		wait := time.Until(deadline)
		if wait <= 0 {
			return os.ErrDeadlineExceeded
		}
		expired = time.After(wait)
	}
	select {
	case <-s.readable:
	case <-expired: // the caller checks again, because the deadline may have been extended
	case <-done:
		return errStreamClosed
	}
	return nil
}

func (s *stream) setReadDeadline(t time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.readDeadline = t
	signal(s.readable)
}

// release frees the memory of n received bytes and lets the peer replace them.
func (s *stream) release(n int) {
	s.mu.Lock()
	s.chargeLocked(-n)
	s.mu.Unlock()
	if s.consumed += n; s.consumed >= windowBytes/4 {
		s.grant(s.consumed)
		s.consumed = 0
	}
}

// grant lets the peer send n more bytes, unless its body has ended.
func (s *stream) grant(n int) {
	s.mu.Lock()
	open := s.incoming.State == wire.BodyOpen && s.err == nil
	s.receiveWindow += n
	s.mu.Unlock()
	if open {
		s.conn.Send(s.id, wire.AppendWindow(nil, n))
	}
}

// reserve takes up to limit bytes from the send window. It waits while the window is empty.
func (s *stream) reserve(limit int) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.sendWindow == 0 && s.sendErr == nil {
		s.awaitWritableLocked(nil)
	}
	if s.sendErr != nil {
		return 0, s.sendErr
	}
	n := min(limit, s.sendWindow)
	s.sendWindow -= n
	return n, nil
}

// unreserve returns unused bytes to the send window.
func (s *stream) unreserve(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sendWindow += n
}

// awaitWritableLocked releases the lock until the sender's state may have changed or other is closed.
func (s *stream) awaitWritableLocked(other <-chan struct{}) {
	if s.writable == nil {
		s.writable = make(chan struct{}, 1)
	}
	writable := s.writable
	s.mu.Unlock()
	defer s.mu.Lock()
	select {
	case <-writable:
	case <-other:
	}
}

// send queues a message. A large message first waits until the link is not congested. If send
// returns an error, the message was not queued.
func (s *stream) send(message []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(message) > smallBytes && s.sendErr == nil {
		drained := s.conn.Queue.Congested()
		if drained == nil {
			break
		}
		s.awaitWritableLocked(drained)
	}
	if s.sendErr == nil {
		s.conn.Send(s.id, message)
	}
	return s.sendErr
}

// sendSegment is like send, for a segment whose data fits the window.
func (s *stream) sendSegment(segment wire.Segment) error {
	return s.send(wire.AppendSegment(make([]byte, 0, len(segment.Data)+2), segment))
}

// lastSegment returns the segment that ends a body. The body fails if its trailer is too large.
func lastSegment(data []byte, trailer http.Header) wire.Segment {
	last := wire.Segment{State: wire.BodyComplete, Trailer: trailer}
	if len(trailer) > 0 && len(wire.AppendSegment(nil, last)) > maxHeaderBytes {
		return wire.Segment{State: wire.BodyFailed}
	}
	last.Data = data
	return last
}

// stopSending fails the current and all later calls of reserve and send.
func (s *stream) stopSending(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopSendingLocked(err)
}

func (s *stream) stopSendingLocked(err error) {
	if s.sendErr == nil {
		s.sendErr = err
	}
	signal(s.writable)
}

// fail ends both directions. The data that has already arrived can still be received.
func (s *stream) fail(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failLocked(err)
}

func (s *stream) failLocked(err error) {
	if s.err == nil {
		s.err = err
	}
	s.stopSendingLocked(err)
	signal(s.readable)
}

// close ends both directions and releases the stream's memory. It reports whether the incoming body
// had ended.
func (s *stream) close() (ended bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	ended = s.incoming.State != wire.BodyOpen
	s.failLocked(errStreamClosed)
	if s.account != nil {
		s.account.Close()
	}
	s.incoming, s.account, s.charged = wire.Segment{}, nil, 0
	return ended
}
