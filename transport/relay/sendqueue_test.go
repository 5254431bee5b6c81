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
type limitedRoute struct {
	ownerRoute

	credit int
	sent   []string
}

func (w *limitedRoute) acquire(_ windowWaiter, size, _ int) bool {
	if size > w.credit {
		return false
	}
	w.credit -= size
	return true
}

func (w *limitedRoute) release(size int) { w.credit += size }

func (w *limitedRoute) message(_ wire.StreamID, _ actor.SocketID, number uint64, _ actor.Message) {
	w.sent = append(w.sent, fmt.Sprint(number))
}

func (w *limitedRoute) closed(wire.StreamID, actor.SocketID, wire.SocketClosed) {
	w.sent = append(w.sent, "closed")
}

// Messages are sent in order before the close, and are resent on a new route unless acknowledged.
func TestSendQueue(t *testing.T) {
	s := &socketState{id: record.NewSocketID(2, 1)}
	var o sendQueue
	for number := range uint64(3) {
		s.add(unackedMessage{number + 1, actor.Message{Data: make([]byte, 10)}})
		o.add(s)
	}
	s.markClosed(&wire.SocketClosed{})
	o.add(s)
	send := func(w *limitedRoute, want ...string) {
		t.Helper()
		for p, ok := o.next(w, nil); ok; p, ok = o.next(w, nil) {
			p.send(w, wire.StreamID{})
		}
		if !slices.Equal(w.sent, want) {
			t.Errorf("sent %v, want %v", w.sent, want)
		}
	}
	first := &limitedRoute{credit: 25}
	send(first, "1", "2")
	o.release(first, s.acknowledge(1))
	send(first, "1", "2", "3", "closed")
	if o.inFlight != 20 || first.credit != 5 {
		t.Errorf("%d bytes are in flight, and %d may follow, want 20 and 5", o.inFlight, first.credit)
	}
	o.releaseAll(first)
	if o.inFlight != 0 || first.credit != 25 {
		t.Errorf("after the end of the route %d bytes are in flight, and %d may follow, want 0 and 25", o.inFlight, first.credit)
	}
	s.sent = 0
	all := socketSet{}
	all[s.id] = s
	o.requeue(all)
	send(&limitedRoute{credit: 100}, "2", "3", "closed")
}

func TestSendQueuePause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		var o sendQueue
		o.idle.L = &mu
		o.add(&socketState{closing: &wire.SocketClosed{}})
		if !o.trySend() || o.trySend() {
			t.Error("two may send at a time, or none")
		}
		held := false
		go func() {
			mu.Lock()
			defer mu.Unlock()
			o.pause()
			held = true
		}()
		synctest.Wait()
		if held {
			t.Error("hold did not wait for who sends")
		}
		mu.Lock()
		if _, ok := o.next(new(limitedRoute), nil); ok {
			t.Error("something more is sent")
		}
		o.doneSending()
		mu.Unlock()
		synctest.Wait()
		o.resume()
		if _, ok := o.next(new(limitedRoute), nil); !held || !ok {
			t.Errorf("held = %t, and something is sent after that: %t", held, ok)
		}
	})
}
