package wire

import (
	"encoding/binary"
	"sync"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/membudget"
)

const (
	// chunkBytes is how much a stream sends before the next one has its turn.
	pieceBytes = 16 << 10
	// writeBytes is the approximate size of one write.
	turnBytes = 64 << 10
	// MinStreamWindow is how much each stream may always have in flight, so that small messages
	// never wait for other streams' large ones.
	RoomWindow = 64 << 10
	// chunkHeaderBytes covers the length and the stream ID.
	pieceHead = 4 + 8 + len(actor.ID{})
	// moreBit in the length marks a chunk that is not the last of its message.
	moreBit = 1 << 31
)

// StreamID identifies the ordered stream between one object and one gateway.
type StreamID struct {
	Gateway uint64 // start number
	Object  actor.ID
}

// fairQueue schedules streams round-robin, one chunk at a time, to avoid head-of-line blocking.
type turnQueue struct {
	limit  int // in bytes; 0 means unlimited
	ledger *membudget.Ledger
	ready  chan struct{} // signals that the queue is not empty

	mu      sync.Mutex // guards the following fields
	streams map[StreamID]*turn
	turns   []*turn // non-empty streams in round-robin order
	bytes   int
	closed  bool
}

type turn struct {
	id       StreamID
	messages [][]byte
	bytes    int
	sent     int // offset in the first message
}

func newTurnQueue(limit int, l *membudget.Ledger) *turnQueue {
	return &turnQueue{limit: limit, ledger: l, ready: make(chan struct{}, 1), streams: make(map[StreamID]*turn)}
}

// push takes ownership of message. While the queue exceeds its limit, it resets the largest stream.
// It returns the number of resets.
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

// resetLargestLocked drops the unsent messages of the largest stream and tells its gateway to
// reattach. It reports false if all streams are small or only one message is queued.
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

// droppable returns the size of the messages whose transmission has not begun.
func (t *turn) droppable() int {
	if t.sent > 0 {
		return t.bytes - len(t.messages[0])
	}
	return t.bytes
}

// close discards all current and future messages.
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

// dequeue appends about writeBytes of chunks to buf.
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

// Empty reports whether nothing is queued.
func (q *turnQueue) Empty() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.turns) == 0
}

// Size returns the number of queued bytes.
func (q *turnQueue) Size() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.bytes
}
