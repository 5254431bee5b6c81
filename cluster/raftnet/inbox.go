package raftnet

import (
	"io"
	"sync"

	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
)

// Bounds of what waits for one replica. Beyond them requests are refused.
const (
	maxInboxRequests = 64
	maxInboxBytes    = 32 << 20 // unless it is a single request
)

// inbound is a request that was received.
type inbound struct {
	message *wire.Message
	sender  []byte // as EncodePeer writes it
	bytes   int    // held in memory
	reader  io.Reader
	reply   func(wire.Answer) // must not block
}

// inbox holds what was received for one replica and hands it over in order, one
// at a time. Its worker lives only while there is something, so that an idle
// replica has no goroutine, and a stuck one holds up nobody else.
type inbox struct {
	process func(*inbound) wire.Answer // fixed

	working sync.WaitGroup

	mu      sync.Mutex // guards the following fields
	waiting []*inbound
	bytes   int
	busy    bool // the worker lives
	closed  bool
}

// put takes the request, or says why not.
func (b *inbox) put(in *inbound) wire.Refusal {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		return wire.RefusedReplica
	}
	if len(b.waiting) == maxInboxRequests || b.bytes > 0 && b.bytes+in.bytes > maxInboxBytes {
		return wire.RefusedBusy
	}
	b.waiting = append(b.waiting, in)
	b.bytes += in.bytes
	if !b.busy {
		b.busy = true
		b.working.Go(b.work)
	}
	return wire.RefusedNot
}

func (b *inbox) work() {
	for in := b.next(); in != nil; in = b.next() {
		in.reply(b.process(in))
		b.processed(in)
	}
}

// next returns the oldest request. After nil the worker must end.
func (b *inbox) next() *inbound {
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

func (b *inbox) processed(in *inbound) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.bytes -= in.bytes
}

// close refuses what comes and waits until what has come has been answered, which
// must not wait for anybody any more.
func (b *inbox) close() {
	b.mu.Lock()
	b.closed = true
	b.mu.Unlock()
	b.working.Wait()
}
