package wire

import (
	"encoding/binary"
	"sync"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/membudget"
)

const (
	// pieceBytes is how much of one message goes before the next stream has its turn.
	pieceBytes = 16 << 10
	// turnBytes is about how much is written to the connection at once.
	turnBytes = 64 << 10
	// RoomWindow is what each room may have on its way at any rate, so that small
	// messages do not wait for the large ones of others.
	RoomWindow = 64 << 10
	// pieceHead is the length of a piece with moreBit, and its stream.
	pieceHead = 4 + 8 + len(actor.ID{})
	// moreBit says that the message goes on in another piece.
	moreBit = 1 << 31
)

// StreamID names one ordered stream: what an object and one gateway say to each other.
type StreamID struct {
	Gateway uint64 // start number
	Object  actor.ID
}

// turnQueue holds the messages that wait for a connection. Those of one stream
// leave in order; streams take turns, a piece each, so that a large message
// does not keep small ones of other objects waiting.
type turnQueue struct {
	limit  int // bytes; 0: what is pushed has a bound elsewhere
	ledger *membudget.Ledger
	ready  chan struct{} // one slot: there is something to send

	mu      sync.Mutex // guards the following fields
	streams map[StreamID]*turn
	turns   []*turn // those that have something, in the order of their turns
	bytes   int     // that were not taken
	closed  bool
}

// turn is one stream's part of the queue.
type turn struct {
	id       StreamID
	messages [][]byte
	bytes    int // of messages
	sent     int // bytes of the first message that were taken
}

func newTurnQueue(limit int, l *membudget.Ledger) *turnQueue {
	return &turnQueue{limit: limit, ledger: l, ready: make(chan struct{}, 1), streams: make(map[StreamID]*turn)}
}

// push adds a message, which the queue keeps. Beyond the bound the stream with the
// most is cut: what waits of it is dropped, its gateway is told that it has to attach
// the object again, and others go on. A message that is larger than the whole queue
// passes if it is alone.
func (q *turnQueue) push(id StreamID, message []byte) (cut int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return 0
	}
	t := q.streams[id]
	if t == nil {
		t = &turn{id: id}
		q.streams[id] = t
		q.turns = append(q.turns, t)
	}
	q.addLocked(t, message)
	for q.limit > 0 && q.bytes > q.limit && q.cutLocked() {
		cut++
	}
	select {
	case q.ready <- struct{}{}:
	default:
	}
	return cut
}

func (q *turnQueue) addLocked(t *turn, message []byte) {
	t.messages = append(t.messages, message)
	t.bytes += len(message)
	q.bytes += len(message)
	q.ledger.Add(membudget.Links, int64(len(message)))
}

// cutLocked cuts the stream of which most waits. It is false if there is nothing to
// be had: little waits of each but what has begun to leave or is alone.
func (q *turnQueue) cutLocked() bool {
	var most *turn
	for _, t := range q.turns {
		if most == nil || t.droppable() > most.droppable() {
			most = t
		}
	}
	if most.droppable() <= RoomWindow || len(q.turns) == 1 && len(most.messages) == 1 {
		return false
	}
	kept := 0
	if most.sent > 0 {
		kept = 1
	}
	dropped := most.droppable()
	clear(most.messages[kept:])
	most.messages = most.messages[:kept]
	most.bytes -= dropped
	q.bytes -= dropped
	q.ledger.Add(membudget.Links, -int64(dropped))
	q.addLocked(most, []byte{KindMoved})
	return true
}

// droppable returns the bytes of the messages of which nothing has left yet.
func (t *turn) droppable() int {
	if t.sent > 0 {
		return t.bytes - len(t.messages[0])
	}
	return t.bytes
}

// close drops everything, and what comes later.
func (q *turnQueue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, t := range q.turns {
		q.ledger.Add(membudget.Links, -int64(t.bytes))
	}
	q.closed = true
	q.streams = nil
	q.turns = nil
	q.bytes = 0
}

// take appends the next pieces, about turnBytes of them, to buf.
func (q *turnQueue) take(buf []byte) []byte {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(buf) < turnBytes && len(q.turns) > 0 {
		t := q.turns[0]
		q.turns = q.turns[1:]
		buf = q.takePiece(buf, t)
		if len(t.messages) > 0 {
			q.turns = append(q.turns, t)
		} else {
			delete(q.streams, t.id)
		}
	}
	if len(q.turns) > 0 {
		select {
		case q.ready <- struct{}{}:
		default:
		}
	}
	return buf
}

func (q *turnQueue) takePiece(buf []byte, t *turn) []byte {
	message := t.messages[0]
	piece := message[t.sent:]
	head := uint32(0)
	if len(piece) > pieceBytes {
		piece, head = piece[:pieceBytes], moreBit
	}
	buf = binary.BigEndian.AppendUint32(buf, head|uint32(len(piece)))
	buf = binary.BigEndian.AppendUint64(buf, t.id.Gateway)
	buf = append(buf, t.id.Object[:]...)
	buf = append(buf, piece...)
	t.sent += len(piece)
	q.bytes -= len(piece)
	if head == 0 {
		t.messages[0] = nil
		t.messages, t.sent = t.messages[1:], 0
		t.bytes -= len(message)
		q.ledger.Add(membudget.Links, -int64(len(message)))
	}
	return buf
}

// Empty reports whether everything was taken.
func (q *turnQueue) Empty() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.turns) == 0
}

// Size returns the bytes that wait.
func (q *turnQueue) Size() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.bytes
}
