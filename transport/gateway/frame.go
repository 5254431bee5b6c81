package gateway

import (
	"sync/atomic"

	"github.com/holdfast-dev/holdfast/actor/membudget"
)

// frame is an encoded WebSocket frame.
type frame struct {
	bytes  []byte
	shared *broadcast // nil unless the frame is a broadcast
}

// broadcast is a reference count that charges a shared frame to the memory budget once.
type broadcast struct {
	budget *membudget.Ledger
	bytes  int64
	refs   atomic.Int32 // one per queue, plus one for the creator
}

// newBroadcast returns a shared frame. The caller must release it after queueing it.
func newBroadcast(l *membudget.Ledger, bytes []byte) frame {
	b := &broadcast{budget: l, bytes: int64(len(bytes))}
	b.refs.Store(1)
	l.Add(membudget.Frames, b.bytes)
	return frame{bytes, b}
}

func (b *broadcast) release() {
	if b.refs.Add(-1) == 0 {
		b.budget.Add(membudget.Frames, -b.bytes)
	}
}
