package relay

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/internal/wire"
)

// limitedRoute records messages and has a window set by the test.
type stingyWay struct {
	way

	credit int
	sent   []string
}

func (w *stingyWay) lend(_ borrower, size, _ int) bool {
	if size > w.credit {
		return false
	}
	w.credit -= size
	return true
}

func (w *stingyWay) repay(size int) { w.credit += size }

func (w *stingyWay) message(_ wire.StreamID, _ actor.SocketID, number uint64, _ actor.Message) {
	w.sent = append(w.sent, fmt.Sprint(number))
}

func (w *stingyWay) closed(wire.StreamID, actor.SocketID, wire.Closing) {
	w.sent = append(w.sent, "closed")
}

// Messages are sent in order before the close, and are resent on a new route unless acknowledged.
func TestOutgoing(t *testing.T) {
	s := &seat{id: record.NewSocketID(2, 1)}
	var o outgoing
	for number := range uint64(3) {
		s.add(pending{number + 1, actor.Message{Data: make([]byte, 10)}})
		o.add(s)
	}
	s.end(&wire.Closing{})
	o.add(s)
	send := func(w *stingyWay, want ...string) {
		t.Helper()
		for p, ok := o.next(w, nil); ok; p, ok = o.next(w, nil) {
			p.send(w, wire.StreamID{})
		}
		if !slices.Equal(w.sent, want) {
			t.Errorf("sent %v, want %v", w.sent, want)
		}
	}
	first := &stingyWay{credit: 25}
	send(first, "1", "2")
	o.arrived(first, s.acknowledge(1))
	send(first, "1", "2", "3", "closed")
	if o.underWay != 20 || first.credit != 5 {
		t.Errorf("%d bytes are under way, and %d may follow, want 20 and 5", o.underWay, first.credit)
	}
	o.ended(first)
	if o.underWay != 0 || first.credit != 25 {
		t.Errorf("after the end of the way %d bytes are under way, and %d may follow, want 0 and 25", o.underWay, first.credit)
	}
	s.sent = 0
	o.again(seats{s.id: s})
	send(&stingyWay{credit: 100}, "2", "3", "closed")
}

func TestOutgoingIsHeld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		var o outgoing
		o.rested.L = &mu
		o.add(&seat{closing: &wire.Closing{}})
		if !o.enter() || o.enter() {
			t.Error("two may send at a time, or none")
		}
		held := false
		go func() {
			mu.Lock()
			defer mu.Unlock()
			o.hold()
			held = true
		}()
		synctest.Wait()
		if held {
			t.Error("hold did not wait for who sends")
		}
		mu.Lock()
		if _, ok := o.next(new(stingyWay), nil); ok {
			t.Error("something more is sent")
		}
		o.leave()
		mu.Unlock()
		synctest.Wait()
		o.release()
		if _, ok := o.next(new(stingyWay), nil); !held || !ok {
			t.Errorf("held = %t, and something is sent after that: %t", held, ok)
		}
	})
}
