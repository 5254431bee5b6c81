package wire

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/transport/link"
)

const (
	maxSocketMessage = link.MaxMessageBytes + 1<<20
	// maxPartialBytes limits the total size of a link's partially received messages.
	maxPartBytes = 256 << 20
)

// ErrProtocol means that the peer sent malformed or unsupported data.
var (
	ErrGarbled = errors.New("transport: socket link protocol error")
)

// Link is one end of a socket link. It multiplexes messages in chunks and sends heartbeats while
// idle.
type Link struct {
	Conn  net.Conn
	Queue *turnQueue
	beat  time.Duration
	cut   func(streams int)
	gone  chan struct{} // closed when the connection is broken

	parts *parts // owned by ReceiveLoop

	once  sync.Once
	Cause error // set before done is closed
}

// missedHeartbeats is the number of silent intervals after which the peer is considered dead.
const silentBeats = 3

// NewLink wraps conn. If more than queueBytes are queued, it resets streams and calls onReset.
func NewLink(conn net.Conn, queueBytes int, beat time.Duration, l *membudget.Ledger, cut func(streams int)) *Link {
	return &Link{
		Conn: conn, Queue: newTurnQueue(queueBytes, l), parts: newParts(l),
		beat: beat, cut: cut, gone: make(chan struct{}),
	}
}

// Send queues a message without blocking.
func (c *Link) Send(id StreamID, message []byte) {
	if cut := c.Queue.push(id, message); cut > 0 {
		c.cut(cut)
	}
}

// Abort breaks the link and records the first cause. ReceiveLoop closes the connection, since that
// can block.
func (c *Link) BreakOff(cause error) {
	c.once.Do(func() {
		c.Cause = cause
		close(c.gone)
		_ = c.Conn.SetDeadline(time.Unix(1, 0)) // wakes reader and writer
	})
}

// Broken reports whether Abort has been called.
func (c *Link) Broken() bool {
	select {
	case <-c.gone:
		return true
	default:
		return false
	}
}

// SendLoop writes queued messages until the link breaks.
func (c *Link) SendLoop() {
	tick := time.NewTicker(c.beat)
	defer tick.Stop()
	buf := make([]byte, 0, turnBytes+pieceHead+pieceBytes)
	for {
		beat := false
		select {
		case <-c.Queue.ready:
		case <-tick.C:
			beat = true
		case <-c.gone:
			return
		}
		buf = c.Queue.take(buf[:0])
		if len(buf) == 0 && beat {
			buf = append(buf, 0, 0, 0, 0) // a heartbeat
		}
		if len(buf) == 0 {
			continue
		}
		_ = c.Conn.SetWriteDeadline(time.Now().Add(silentBeats * c.beat))
		if c.Broken() {
			return
		}
		if _, err := c.Conn.Write(buf); err != nil {
			c.BreakOff(fmt.Errorf("transport: write to a socket link: %w", err))
			return
		}
	}
}

// ReceiveLoop passes each message to handle, which may retain it, until the link breaks or handle
// fails. It then closes the connection.
func (c *Link) ReceiveLoop(take func(id StreamID, message []byte) error) {
	r := bufio.NewReaderSize(c.Conn, turnBytes)
	var watched time.Time
	defer c.Conn.Close() //nolint:errcheck // it is over either way
	defer c.Queue.close()
	defer c.parts.close()
	for {
		if now := time.Now(); now.Sub(watched) > c.beat/4 {
			watched = now
			_ = c.Conn.SetReadDeadline(now.Add(silentBeats * c.beat))
		}
		if c.Broken() {
			return
		}
		id, message, err := c.parts.next(r)
		if err == nil && message != nil {
			err = take(id, message)
		}
		if err != nil {
			c.BreakOff(fmt.Errorf("transport: read from a socket link: %w", err))
			return
		}
	}
}

// reassembler joins chunks into messages.
type parts struct {
	ledger *membudget.Ledger
	begun  map[StreamID][]byte
	bytes  int
}

func newParts(l *membudget.Ledger) *parts { return &parts{ledger: l, begun: make(map[StreamID][]byte)} }

func (p *parts) hold(bytes int) {
	p.bytes += bytes
	p.ledger.Add(membudget.Links, int64(bytes))
}

func (p *parts) close() { p.hold(-p.bytes) }

// next reads one chunk. It returns a message if that chunk completed one.
func (p *parts) next(r io.Reader) (id StreamID, message []byte, err error) {
	var head [pieceHead]byte
	if _, err := io.ReadFull(r, head[:4]); err != nil {
		return id, nil, err
	}
	length := binary.BigEndian.Uint32(head[:4])
	more := length&moreBit != 0
	length &^= moreBit
	switch {
	case length == 0 && !more:
		return id, nil, nil // a heartbeat
	case length == 0 || length > pieceBytes:
		return id, nil, fmt.Errorf("%w: invalid chunk length %d", ErrGarbled, length)
	}
	if _, err := io.ReadFull(r, head[4:]); err != nil {
		return id, nil, err
	}
	id.Gateway = binary.BigEndian.Uint64(head[4:])
	copy(id.Object[:], head[12:])
	begun := p.begun[id]
	if len(begun)+int(length) > maxSocketMessage || p.bytes+int(length) > maxPartBytes {
		return id, nil, fmt.Errorf("%w: message too long", ErrGarbled)
	}
	message = append(begun, make([]byte, length)...)
	if _, err := io.ReadFull(r, message[len(begun):]); err != nil {
		return id, nil, err
	}
	if more {
		p.begun[id] = message
		p.hold(int(length))
		return id, nil, nil
	}
	p.hold(-len(begun))
	delete(p.begun, id)
	return id, message, nil
}
