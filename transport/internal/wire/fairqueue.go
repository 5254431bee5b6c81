package wire

import (
	"encoding/binary"
	"sync"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/membudget"
)

const (
	// chunkBytes is how much a stream sends before the next one has its turn.
	chunkBytes = 16 << 10
	// writeBytes is the approximate size of one write.
	writeBytes = 64 << 10
	// congestedBytes is the queue size at which Congested asks senders to wait.
	congestedBytes = 4 * writeBytes
	// MinStreamWindow is the number of bytes that each stream may always have in flight. It keeps
	// small messages from waiting behind the large messages of other streams.
	MinStreamWindow = 64 << 10
	// chunkHeaderBytes covers the length and the stream ID.
	chunkHeaderBytes = 4 + 8 + len(actor.ID{})
	// moreBit is set in a chunk's length field if more chunks of the same message follow.
	moreBit = 1 << 31
)

// StreamID identifies an ordered stream of messages between one object and one gateway.
type StreamID struct {
	Gateway uint64 // the gateway's start number on a socket link; its number for the request on a request link
	Object  actor.ID
}

// fairQueue schedules streams round-robin, one chunk at a time, to avoid head-of-line blocking.
type fairQueue struct {
	limit  int // in bytes; 0 means unlimited
	budget *membudget.Budget
	ready  chan struct{} // signals that the queue is not empty

	mu      sync.Mutex // guards the following fields
	streams map[StreamID]*streamQueue
	active  []*streamQueue // non-empty streams in round-robin order
	bytes   int
	drained chan struct{} // see Congested; nil without waiters
	closed  bool
}

type streamQueue struct {
	id       StreamID
	messages [][]byte
	bytes    int
	sent     int // offset in the first message
}

func newFairQueue(limit int, l *membudget.Budget) *fairQueue {
	return &fairQueue{limit: limit, budget: l, ready: make(chan struct{}, 1), streams: make(map[StreamID]*streamQueue)}
}

// push queues message and takes ownership of it. It then resets streams, largest first, until the
// queue is within its limit or no stream can be reset. It returns the number of resets.
func (q *fairQueue) push(id StreamID, message []byte) (resets int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return 0
	}
	t := q.streams[id]
	if t == nil {
		t = &streamQueue{id: id}
		q.streams[id] = t
		q.active = append(q.active, t)
	}
	q.addLocked(t, message)
	for q.limit > 0 && q.bytes > q.limit && q.resetLargestLocked() {
		resets++
	}
	select {
	case q.ready <- struct{}{}:
	default:
	}
	return resets
}

func (q *fairQueue) addLocked(t *streamQueue, message []byte) {
	t.messages = append(t.messages, message)
	t.bytes += len(message)
	q.bytes += len(message)
	q.budget.Add(membudget.Links, int64(len(message)))
}

// resetLargestLocked drops the unsent messages of the largest stream and tells its gateway to
// reattach. It reports false if all streams are small or only one message is queued.
func (q *fairQueue) resetLargestLocked() bool {
	var largest *streamQueue
	for _, t := range q.active {
		if largest == nil || t.droppable() > largest.droppable() {
			largest = t
		}
	}
	if largest.droppable() <= MinStreamWindow || len(q.active) == 1 && len(largest.messages) == 1 {
		return false
	}
	kept := 0
	if largest.sent > 0 {
		kept = 1
	}
	dropped := largest.droppable()
	clear(largest.messages[kept:])
	largest.messages = largest.messages[:kept]
	largest.bytes -= dropped
	q.bytes -= dropped
	q.budget.Add(membudget.Links, -int64(dropped))
	q.addLocked(largest, []byte{KindMoved})
	return true
}

// droppable returns the size of the messages whose transmission has not begun.
func (t *streamQueue) droppable() int {
	if t.sent > 0 {
		return t.bytes - len(t.messages[0])
	}
	return t.bytes
}

// close discards all current and future messages.
func (q *fairQueue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, t := range q.active {
		q.budget.Add(membudget.Links, -int64(t.bytes))
	}
	q.closed = true
	q.streams = nil
	q.active = nil
	q.bytes = 0
	q.wakeSendersLocked()
}

// Congested returns nil if the queue is short. Otherwise it returns a channel that is closed when
// the queue has become short or was closed. Senders of bulk data wait for it, which limits the
// queue's memory and the delay of small messages.
func (q *fairQueue) Congested() <-chan struct{} {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.bytes < congestedBytes {
		return nil
	}
	if q.drained == nil {
		q.drained = make(chan struct{})
	}
	return q.drained
}

func (q *fairQueue) wakeSendersLocked() {
	if q.drained != nil && q.bytes < congestedBytes/2 {
		close(q.drained)
		q.drained = nil
	}
}

// dequeue appends about writeBytes of chunks to buf.
func (q *fairQueue) dequeue(buf []byte) []byte {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(buf) < writeBytes && len(q.active) > 0 {
		t := q.active[0]
		q.active = q.active[1:]
		buf = q.appendChunk(buf, t)
		if len(t.messages) > 0 {
			q.active = append(q.active, t)
		} else {
			delete(q.streams, t.id)
		}
	}
	q.wakeSendersLocked()
	if len(q.active) > 0 {
		select {
		case q.ready <- struct{}{}:
		default:
		}
	}
	return buf
}

func (q *fairQueue) appendChunk(buf []byte, t *streamQueue) []byte {
	message := t.messages[0]
	chunk := message[t.sent:]
	header := uint32(0)
	if len(chunk) > chunkBytes {
		chunk, header = chunk[:chunkBytes], moreBit
	}
	buf = binary.BigEndian.AppendUint32(buf, header|uint32(len(chunk)))
	buf = binary.BigEndian.AppendUint64(buf, t.id.Gateway)
	buf = append(buf, t.id.Object[:]...)
	buf = append(buf, chunk...)
	t.sent += len(chunk)
	q.bytes -= len(chunk)
	if header == 0 {
		t.messages[0] = nil
		t.messages, t.sent = t.messages[1:], 0
		t.bytes -= len(message)
		q.budget.Add(membudget.Links, -int64(len(message)))
	}
	return buf
}

// Empty reports whether nothing is queued.
func (q *fairQueue) Empty() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.active) == 0
}

// Size returns the number of queued bytes.
func (q *fairQueue) Size() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.bytes
}
