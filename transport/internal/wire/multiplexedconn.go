package wire

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"runtime"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/transport/link"
)

const (
	maxSocketMessage = link.MaxMessageBytes + 1<<20
	// maxPartialBytes limits the total size of a link's partially received messages.
	maxPartialBytes = 256 << 20
)

// ErrProtocol means that the peer sent malformed or unsupported data.
var ErrProtocol = errors.New("transport: link protocol error")

// MultiplexedConn is one end of a socket link or request link. It multiplexes messages in chunks and
// sends heartbeats while idle.
type MultiplexedConn struct {
	Conn      net.Conn
	Queue     *fairQueue
	heartbeat time.Duration
	onReset   func(streams int)
	done      chan struct{} // closed when the connection is broken

	incoming *reassembler // owned by ReceiveLoop

	once  sync.Once
	Cause error // set before done is closed
}

// missedHeartbeats is the number of silent intervals after which the peer is considered dead.
const missedHeartbeats = 3

// NewMultiplexedConn wraps conn. When more than queueBytes are queued, the connection drops the
// unsent messages of its largest streams and calls onReset. A queueBytes of 0 means no limit.
func NewMultiplexedConn(conn net.Conn, queueBytes int, heartbeat time.Duration, l *membudget.Budget,
	onReset func(streams int),
) *MultiplexedConn {
	return &MultiplexedConn{
		Conn: conn, Queue: newFairQueue(queueBytes, l), incoming: newReassembler(l),
		heartbeat: heartbeat, onReset: onReset, done: make(chan struct{}),
	}
}

// Send queues a message without blocking.
func (c *MultiplexedConn) Send(id StreamID, message []byte) {
	if resets := c.Queue.push(id, message); resets > 0 {
		c.onReset(resets)
	}
}

// Abort marks the link as broken and records the first cause. Closing the connection can block, so
// Abort leaves that to ReceiveLoop.
func (c *MultiplexedConn) Abort(cause error) {
	c.once.Do(func() {
		c.Cause = cause
		close(c.done)
		_ = c.Conn.SetDeadline(time.Unix(1, 0)) // wakes reader and writer
	})
}

// AbortWhen calls Abort once signal is closed. It returns when the link is broken.
func (c *MultiplexedConn) AbortWhen(signal <-chan struct{}, cause error) {
	select {
	case <-signal:
		c.Abort(cause)
	case <-c.done:
	}
}

// Broken reports whether Abort has been called.
func (c *MultiplexedConn) Broken() bool {
	select {
	case <-c.done:
		return true
	default:
		return false
	}
}

// SendLoop writes queued messages until the link breaks.
func (c *MultiplexedConn) SendLoop() {
	tick := time.NewTicker(c.heartbeat)
	defer tick.Stop()
	buf := make([]byte, 0, writeBytes+chunkHeaderBytes+chunkBytes)
	for {
		heartbeat := false
		select {
		case <-c.Queue.ready:
			// A woken goroutine runs next, so without yielding, each write would carry one message.
			// On an idle node this returns at once.
			runtime.Gosched()
		case <-tick.C:
			heartbeat = true
		case <-c.done:
			return
		}
		buf = c.Queue.dequeue(buf[:0])
		if len(buf) == 0 && heartbeat {
			buf = append(buf, 0, 0, 0, 0) // a heartbeat
		}
		if len(buf) == 0 {
			continue
		}
		_ = c.Conn.SetWriteDeadline(time.Now().Add(missedHeartbeats * c.heartbeat))
		if c.Broken() {
			return
		}
		if _, err := c.Conn.Write(buf); err != nil {
			c.Abort(fmt.Errorf("transport: write to a link: %w", err))
			return
		}
	}
}

// ReceiveLoop calls handle for each message until the link breaks or handle fails, and then closes
// the connection. handle may retain the message.
func (c *MultiplexedConn) ReceiveLoop(handle func(id StreamID, message []byte) error) {
	r := bufio.NewReaderSize(c.Conn, writeBytes)
	var watched time.Time
	defer c.Conn.Close() //nolint:errcheck // the connection is being discarded
	defer c.Queue.close()
	defer c.incoming.close()
	for {
		if now := time.Now(); now.Sub(watched) > c.heartbeat/4 {
			watched = now
			_ = c.Conn.SetReadDeadline(now.Add(missedHeartbeats * c.heartbeat))
		}
		if c.Broken() {
			return
		}
		id, message, err := c.incoming.next(r)
		if err == nil && message != nil {
			err = handle(id, message)
		}
		if err != nil {
			c.Abort(fmt.Errorf("transport: read from a link: %w", err))
			return
		}
	}
}

// reassembler joins chunks into messages.
type reassembler struct {
	budget  *membudget.Budget
	partial map[StreamID][]byte
	bytes   int
	header  [chunkHeaderBytes]byte // a local variable would escape to the heap
}

func newReassembler(l *membudget.Budget) *reassembler {
	return &reassembler{budget: l, partial: make(map[StreamID][]byte)}
}

func (p *reassembler) charge(bytes int) {
	p.bytes += bytes
	p.budget.Add(membudget.Links, int64(bytes))
}

func (p *reassembler) close() { p.charge(-p.bytes) }

// next reads one chunk. It returns a message if that chunk completed one.
func (p *reassembler) next(r io.Reader) (id StreamID, message []byte, err error) {
	header := p.header[:]
	if _, err := io.ReadFull(r, header[:4]); err != nil {
		return id, nil, err
	}
	length := binary.BigEndian.Uint32(header[:4])
	more := length&moreBit != 0
	length &^= moreBit
	switch {
	case length == 0 && !more:
		return id, nil, nil // a heartbeat
	case length == 0 || length > chunkBytes:
		return id, nil, fmt.Errorf("%w: invalid chunk length %d", ErrProtocol, length)
	}
	if _, err := io.ReadFull(r, header[4:]); err != nil {
		return id, nil, err
	}
	id.Gateway = binary.BigEndian.Uint64(header[4:])
	copy(id.Object[:], header[12:])
	partial := p.partial[id]
	if len(partial)+int(length) > maxSocketMessage || p.bytes+int(length) > maxPartialBytes {
		return id, nil, fmt.Errorf("%w: message too long", ErrProtocol)
	}
	message = append(partial, make([]byte, length)...)
	if _, err := io.ReadFull(r, message[len(partial):]); err != nil {
		return id, nil, err
	}
	if more {
		p.partial[id] = message
		p.charge(int(length))
		return id, nil, nil
	}
	p.charge(-len(partial))
	delete(p.partial, id)
	return id, message, nil
}
