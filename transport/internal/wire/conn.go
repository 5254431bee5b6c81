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
	// maxSocketMessage bounds one message of a socket link.
	maxSocketMessage = link.MaxMessageBytes + 1<<20
	// maxPartBytes bounds all messages of a link that have not come whole.
	maxPartBytes = 256 << 20
)

// Reasons for which a socket link ends.
var (
	ErrGarbled = errors.New("transport: a socket link carries what this version does not understand")
)

// Link is one connection of a socket link, as both of its ends see it:
// pieces of messages, and a beat when there is nothing else to send. A peer
// from which nothing comes for three beats is taken for frozen.
type Link struct {
	// Fixed after NewLink.
	Conn  net.Conn
	Queue *turnQueue
	beat  time.Duration
	cut   func(streams int) // told of streams that were cut
	gone  chan struct{}     // closed when the connection is broken

	parts *parts // owned by read

	once  sync.Once
	Cause error // why it broke; set before gone is closed
}

// silentBeats is how many beats a peer may miss.
const silentBeats = 3

// NewLink makes one end of a link. queueBytes bounds what waits there, and cut is told
// of the streams that were cut for that.
func NewLink(conn net.Conn, queueBytes int, beat time.Duration, l *membudget.Ledger, cut func(streams int)) *Link {
	return &Link{
		Conn: conn, Queue: newTurnQueue(queueBytes, l), parts: newParts(l),
		beat: beat, cut: cut, gone: make(chan struct{}),
	}
}

// Send queues a message. It does not block, see turnQueue.
func (c *Link) Send(id StreamID, message []byte) {
	if cut := c.Queue.push(id, message); cut > 0 {
		c.cut(cut)
	}
}

// BreakOff ends the connection; only the first cause counts. It does not block, as
// Close could: the reader closes.
func (c *Link) BreakOff(cause error) {
	c.once.Do(func() {
		c.Cause = cause
		close(c.gone)
		_ = c.Conn.SetDeadline(time.Unix(1, 0)) // wakes reader and writer
	})
}

// Broken reports whether the connection has ended.
func (c *Link) Broken() bool {
	select {
	case <-c.gone:
		return true
	default:
		return false
	}
}

// SendLoop sends what is queued until the connection ends.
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
			buf = append(buf, 0, 0, 0, 0) // an empty piece of no stream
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

// ReceiveLoop hands every message to take, which may keep it, until the connection ends
// or take does not understand one. It closes the connection.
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

// parts puts pieces together to messages.
type parts struct {
	ledger *membudget.Ledger
	begun  map[StreamID][]byte
	bytes  int // of begun
}

func newParts(l *membudget.Ledger) *parts { return &parts{ledger: l, begun: make(map[StreamID][]byte)} }

// hold counts bytes more, or fewer, that wait for the rest of their message.
func (p *parts) hold(bytes int) {
	p.bytes += bytes
	p.ledger.Add(membudget.Links, int64(bytes))
}

// close forgets what has not come whole.
func (p *parts) close() { p.hold(-p.bytes) }

// next reads a piece; the message is nil unless the piece was its last.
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
		return id, nil, nil // a beat
	case length == 0 || length > pieceBytes:
		return id, nil, fmt.Errorf("%w: a piece of %d bytes", ErrGarbled, length)
	}
	if _, err := io.ReadFull(r, head[4:]); err != nil {
		return id, nil, err
	}
	id.Gateway = binary.BigEndian.Uint64(head[4:])
	copy(id.Object[:], head[12:])
	begun := p.begun[id]
	if len(begun)+int(length) > maxSocketMessage || p.bytes+int(length) > maxPartBytes {
		return id, nil, fmt.Errorf("%w: a message that is too long", ErrGarbled)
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
