package js

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// Limits on the messages that wait in send queues, in bytes.
const (
	maxQueuedBytes     = 2 * actor.MaxFrameBytes // per socket
	maxNodeQueuedBytes = 256 << 20
	queuedOverhead     = 100 // counted per message, in addition to its data
)

// socketOutput is a message, or the closing of a socket.
type socketOutput struct {
	message actor.Message
	close   *actor.CloseInfo // nil for a message
}

func (o socketOutput) size() int64 {
	if o.close != nil {
		return 0 // closing must always be possible
	}
	return int64(len(o.message.Data) + queuedOverhead)
}

// sendQueue holds the outputs of an unmanagedSocket from send() until they are written. An output
// reserves its room before it waits at the output gate, and is pushed when the gate releases it.
type sendQueue struct {
	node *atomic.Int64 // the reserved bytes of all queues
	wake chan struct{} // capacity 1

	mu       sync.Mutex // guards the following fields
	ready    []socketOutput
	reserved int64
	stopped  bool
}

func (q *sendQueue) reserve(out socketOutput) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch size := out.size(); {
	case q.stopped, size == 0:
	case q.reserved+size > maxQueuedBytes:
		return fmt.Errorf("the message was not sent, because over %d bytes would be waiting for this WebSocket's peer", maxQueuedBytes)
	case q.node.Load()+size > maxNodeQueuedBytes:
		return fmt.Errorf("the message was not sent, because over %d bytes would be waiting in this node's WebSockets", maxNodeQueuedBytes)
	default:
		q.reserved += size
		q.node.Add(size)
	}
	return nil
}

func (q *sendQueue) push(out socketOutput) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.stopped {
		return
	}
	q.ready = append(q.ready, out)
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

// next releases the room of the previous output, and removes the next one if there is any.
func (q *sendQueue) next(previous int64) (out socketOutput, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.reserved -= previous
	q.node.Add(-previous)
	if len(q.ready) == 0 {
		return out, false
	}
	out, q.ready[0], q.ready = q.ready[0], socketOutput{}, q.ready[1:]
	return out, true
}

// run writes outputs to conn until ctx is done.
func (q *sendQueue) run(ctx context.Context, conn record.SocketConn) {
	for ctx.Err() == nil {
		for out, ok := q.next(0); ok; out, ok = q.next(out.size()) {
			if out.close != nil {
				conn.Close(out.close.Code, out.close.Reason)
			} else {
				conn.Send(out.message)
			}
		}
		select {
		case <-q.wake:
		case <-ctx.Done():
		}
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.node.Add(-q.reserved)
	q.stopped, q.ready, q.reserved = true, nil, 0
}
