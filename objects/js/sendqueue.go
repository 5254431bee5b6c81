package js

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// Limits on the messages that wait in send queues, in bytes.
const (
	maxQueuedBytes     = 2 * actor.MaxFrameBytes // per socket
	maxNodeQueuedBytes = 256 << 20
	queuedOverhead     = 100 // counted per message, in addition to its data
)

// flushTimeout is how long a socket whose owner has ended may take to write its remaining outputs.
const flushTimeout = time.Second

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
// reserves its room before it waits at the output gate, and is then either pushed or canceled.
type sendQueue struct {
	node *atomic.Int64 // the reserved bytes of all queues
	wake chan struct{} // capacity 1

	mu       sync.Mutex // guards the following fields
	ready    []socketOutput
	gated    int // the outputs that have been neither pushed nor canceled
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
	q.gated++
	return nil
}

// cancel releases the room of an output that will not be sent.
func (q *sendQueue) cancel(out socketOutput) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.stopped {
		q.reserved -= out.size()
		q.node.Add(-out.size())
		q.leaveGateLocked()
	}
}

func (q *sendQueue) push(out socketOutput) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.stopped {
		q.ready = append(q.ready, out)
		q.leaveGateLocked()
	}
}

func (q *sendQueue) leaveGateLocked() {
	q.gated--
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

func (q *sendQueue) empty() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.gated == 0 && len(q.ready) == 0
}

// run writes outputs to conn until ctx is done, and then drops the connection. The outputs that are
// left get flushTimeout, so that an eviction or deployment does not lose an object's last messages.
func (q *sendQueue) run(ctx context.Context, conn record.SocketConn) {
	open, drop := context.WithCancel(context.Background())
	defer drop()
	defer context.AfterFunc(ctx, func() {
		select {
		case <-open.Done():
		case <-time.After(flushTimeout):
			drop()
			conn.Close(closeLost, lostReason) // interrupts a write
		}
	})()
	for ended := ctx.Done(); open.Err() == nil; {
		for out, ok := q.next(0); ok; out, ok = q.next(out.size()) {
			if out.close != nil {
				conn.Close(out.close.Code, out.close.Reason)
			} else {
				conn.Send(out.message)
			}
		}
		if ended == nil && q.empty() {
			break
		}
		select {
		case <-q.wake:
		case <-open.Done():
		case <-ended:
			ended = nil
		}
	}
	conn.Close(closeLost, lostReason)
	q.mu.Lock()
	defer q.mu.Unlock()
	q.node.Add(-q.reserved)
	q.stopped, q.ready, q.reserved = true, nil, 0
}
