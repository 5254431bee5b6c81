package gateway

import (
	"sync/atomic"

	"github.com/holdfast-dev/holdfast/actor/membudget"
)

// frame is the bytes of one or more WebSocket frames that leave together. A
// broadcast is encoded once, and shared by all sockets that it is for.
type frame struct {
	bytes []byte
	all   *broadcast // nil: it is for one socket, which answers for it alone
}

// broadcast is what the ledger counts once for all sockets for which it waits.
type broadcast struct {
	ledger  *membudget.Ledger
	bytes   int64
	waiting atomic.Int32 // queues that it is in, and one for the part that hands it out
}

// newBroadcast returns a frame for many sockets. Its maker lets it go when all have it.
func newBroadcast(l *membudget.Ledger, bytes []byte) frame {
	b := &broadcast{ledger: l, bytes: int64(len(bytes))}
	b.waiting.Store(1)
	l.Add(membudget.Frames, b.bytes)
	return frame{bytes, b}
}

// letGo is called once by each who had the frame.
func (b *broadcast) letGo() {
	if b.waiting.Add(-1) == 0 {
		b.ledger.Add(membudget.Frames, -b.bytes)
	}
}
