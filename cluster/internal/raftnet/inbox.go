package raftnet

import (
	"sync"

	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
)

// Limits of one replica's inbox. Further requests are rejected.
const (
	maxInboxRequests = 64
	maxInboxBytes    = 32 << 20 // an empty inbox also accepts one larger request
)

type inboundRequest struct {
	message  *wire.Message
	sender   []byte              // the sending replica's ID, in the format of EncodePeer
	bytes    int                 // memory that the request occupies
	snapshot *snapshotBody       // nil for other requests
	reply    func(wire.Response) // must not block
}

// inbox queues the requests for one replica and processes them in order. Each inbox has its own
// worker goroutine, so a stuck replica does not block others. The worker exits when the inbox is
// empty.
type inbox struct {
	process func(*inboundRequest) wire.Response

	working sync.WaitGroup

	mu      sync.Mutex // guards the following fields
	waiting []*inboundRequest
	bytes   int
	busy    bool // the worker is running
	closed  bool
}

// put queues a request or returns the reason for rejecting it.
func (b *inbox) put(in *inboundRequest) wire.RejectReason {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		return wire.RejectNoReplica
	}
	if len(b.waiting) == maxInboxRequests || b.bytes > 0 && b.bytes+in.bytes > maxInboxBytes {
		return wire.RejectBusy
	}
	b.waiting = append(b.waiting, in)
	b.bytes += in.bytes
	if !b.busy {
		b.busy = true
		b.working.Go(b.work)
	}
	return wire.NotRejected
}

func (b *inbox) work() {
	for in := b.next(); in != nil; in = b.next() {
		in.reply(b.process(in))
		b.processed(in)
	}
}

// next dequeues the oldest request. If it returns nil, the worker must exit.
func (b *inbox) next() *inboundRequest {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.waiting) == 0 {
		b.busy, b.waiting = false, nil
		return nil
	}
	in := b.waiting[0]
	b.waiting[0] = nil
	b.waiting = b.waiting[1:]
	return in
}

func (b *inbox) processed(in *inboundRequest) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.bytes -= in.bytes
}

// close rejects new requests and waits for the queued ones. The caller must first make sure that
// the process callback no longer blocks.
func (b *inbox) close() {
	b.mu.Lock()
	b.closed = true
	b.mu.Unlock()
	b.working.Wait()
}
