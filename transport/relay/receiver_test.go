package relay

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/internal/wire"
)

// busyHost rejects the first message and queues the rest.
type busyHost struct {
	SocketHost

	rejected bool
	waiting  []record.InboundMessage
}

func (*busyHost) AddGateway(uint64, record.Gateway) {}

func (*busyHost) CloseSocket(record.InboundClose) error { return nil }

func (h *busyHost) Take(_ context.Context, a record.InboundMessage) error {
	if !h.rejected {
		h.rejected = true
		return actor.ErrOverloaded
	}
	h.waiting = append(h.waiting, a)
	return nil
}

// Messages queued behind a rejected one have no effect, even after the socket has closed.
func TestNoDeliveryAfterRejectedMessage(t *testing.T) {
	host := &busyHost{}
	rl, err := New(Config{}, host, nil, nil, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer rl.Close(t.Context())
	in := newReceiver(rl, nil, func(wire.StreamID) {}, func(wire.StreamID, record.Frame) {})
	id, socket := wire.StreamID{Gateway: 2}, record.NewSocketID(2, 1)
	in.observe(id, record.Frame{Kind: record.FrameOpen, Socket: socket})
	in.message(id, socket, 1, actor.Message{})
	in.message(id, socket, 2, actor.Message{})
	in.closed(id, socket, wire.SocketClosed{})
	if len(host.waiting) != 1 || !host.waiting[0].Stale() {
		t.Errorf("the second of %d messages takes effect without the first", 1+len(host.waiting))
	}
}

// A failed activation closes the socket, because resending the message would restart the object
// endlessly.
func TestFailedActivationClosesSockets(t *testing.T) {
	rl, err := New(Config{}, &busyHost{}, nil, nil, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer rl.Close(t.Context())
	for _, cause := range []error{&actor.FaultError{}, actor.ErrAborted} {
		var reply record.Frame
		in := newReceiver(rl, nil, func(wire.StreamID) {}, func(_ wire.StreamID, f record.Frame) { reply = f })
		in.lost(inboundMessage{}, cause)
		if reply.Kind != record.FrameClose || reply.Code != 1011 {
			t.Errorf("after %q the gateway gets %+v, want a close with 1011", cause, reply)
		}
	}
}

// A backlog preserves order, and counts bytes until they are submitted or dropped.
func TestBacklogs(t *testing.T) {
	l := membudget.New(membudget.DefaultLimit)
	b := newOverflowQueues(100, newPeerMemoryAccounts(l))
	id, socket := wire.StreamID{Gateway: 2, Object: actor.ID{1}}, record.NewSocketID(2, 1)
	for number := range uint64(3) {
		first := b.push(inboundMessage{id: id, socket: socket, number: number, m: actor.Message{Data: make([]byte, 30)}})
		if first != (number == 0) {
			t.Errorf("message %d is the first: %t", number, first)
		}
	}
	if !b.full(11) || b.full(10) || l.Held(membudget.Links) != 90 {
		t.Errorf("with 90 bytes of 100: full(11) = %t, full(10) = %t, counted %d", b.full(11), b.full(10), l.Held(membudget.Links))
	}
	b.discardData(id.Object, func(a inboundMessage) bool { return a.number == 1 })
	for number := range uint64(3) {
		a, ok := b.next(id.Object)
		if !ok || a.number != number || (len(a.m.Data) == 0) != (number == 1) {
			t.Errorf("next = message %d with %d bytes, %t, want %d", a.number, len(a.m.Data), ok, number)
		}
		b.accounts.add(a.id, a.socket, -int64(len(a.m.Data)))
	}
	if !b.has(id.Object) {
		t.Error("a new message may overtake the one being delivered")
	}
	if _, ok := b.next(id.Object); ok || b.has(id.Object) {
		t.Error("the backlog does not end")
	}
	b.push(inboundMessage{id: id, socket: socket, m: actor.Message{Data: make([]byte, 30)}})
	b.drop(id.Object)
	if b.bytes != 0 || l.Held(membudget.Links) != 0 || b.has(id.Object) {
		t.Errorf("%d bytes are left, %d in the memory budget", b.bytes, l.Held(membudget.Links))
	}
}

// Messages from a peer count against the memory budget until they are handled. At the limit, the
// socket that uses the most memory is evicted.
func TestRemoteMessageAccounting(t *testing.T) {
	withStream(t, func(c *streamFixture) {
		const mib = 1 << 20
		l := membudget.New(10 * mib)
		defer l.Close()
		rejected, free := false, make(chan struct{})
		var held []func(int64) // Hold functions of the messages that the runtime has accepted
		c.host.take = func(a record.InboundMessage) error {
			if !rejected {
				rejected = true
				return actor.ErrMailboxFull
			}
			<-free
			a.Hold(int64(len(a.Message.Data)))
			held = append(held, a.Hold)
			return nil
		}
		var mu sync.Mutex
		closed := make(map[actor.SocketID]int)
		in := newReceiver(c.relay, newPeerMemoryAccounts(l), func(wire.StreamID) {}, func(_ wire.StreamID, f record.Frame) {
			mu.Lock()
			defer mu.Unlock()
			closed[f.Socket] = f.Code
		})
		id := wire.StreamID{Gateway: 4, Object: actor.ID{1}}
		greedy, modest := record.NewSocketID(4, 1), record.NewSocketID(4, 2)
		in.observe(id, record.Frame{Kind: record.FrameOpen, Socket: greedy})
		in.observe(id, record.Frame{Kind: record.FrameOpen, Socket: modest})
		want := func(what string, bytes int64) {
			t.Helper()
			synctest.Wait()
			if got := l.Held(membudget.Links); got != bytes {
				t.Errorf("%s: %d bytes are counted, want %d", what, got, bytes)
			}
		}
		say := func(socket actor.SocketID, number uint64, size int) {
			in.message(id, socket, number, actor.Message{Kind: actor.Binary, Data: make([]byte, size)})
		}
		say(modest, 1, mib)
		say(greedy, 1, 8*mib)
		want("in the backlog", 9*mib)
		say(greedy, 2, 2*mib)
		want("after the greedy one had to go", mib)
		mu.Lock()
		if len(closed) != 1 || closed[greedy] != websocket.CloseTryAgainLater {
			t.Errorf("sockets were closed with %v, want the greedy one with 1013", closed)
		}
		mu.Unlock()
		close(free)
		want("with the runtime", mib)
		for _, hold := range held {
			hold(-mib)
		}
		want("when the object is done", 0)
	})
}

// A gateway may resend a message before it learns of the eviction. That message must stay intact.
func TestEvictionKeepsResentMessages(t *testing.T) {
	withStream(t, func(c *streamFixture) {
		l := membudget.New(1 << 20)
		defer l.Close()
		rejected, free, received := false, make(chan struct{}), 0
		c.host.take = func(a record.InboundMessage) error {
			if !rejected {
				rejected = true
				return actor.ErrMailboxFull
			}
			<-free
			if !a.Stale() {
				received = len(a.Message.Data)
			}
			return nil
		}
		id, socket := wire.StreamID{Gateway: 4, Object: actor.ID{1}}, record.NewSocketID(4, 1)
		var in *messageReceiver
		say := func(size int) {
			in.message(id, socket, 1, actor.Message{Kind: actor.Binary, Data: make([]byte, size)})
		}
		in = newReceiver(c.relay, newPeerMemoryAccounts(l), func(wire.StreamID) {}, func(_ wire.StreamID, f record.Frame) {
			if f.Kind == record.FrameClose {
				in.attach(id, wire.AttachRequest{Sockets: []actor.SocketID{socket}})
				say(1000)
			}
		})
		in.observe(id, record.Frame{Kind: record.FrameOpen, Socket: socket})
		say(2 << 20)
		synctest.Wait()
		close(free)
		synctest.Wait()
		if received != 1000 {
			t.Errorf("a resent message of 1000 bytes has %d", received)
		}
	})
}

// Messages between objects count against the memory budget until acknowledged.
func TestObjectMessageAccounting(t *testing.T) {
	withStream(t, func(c *streamFixture) { // the fixture's gateway is not a ClientGateway
		c.host.take = func(record.InboundMessage) error { return nil }
		l := c.relay.cfg.Budget
		c.relay.Message(c.id.Object, c.socket, 1, actor.Message{Kind: actor.Text, Data: make([]byte, 1000)})
		if got := l.Total(); got != 1000 {
			t.Errorf("%d bytes are counted, want 1000", got)
		}
		c.deliver(record.Frame{Kind: record.FrameAck, Socket: c.socket, Number: 1})
		if got := l.Total(); got != 0 {
			t.Errorf("%d bytes are counted after the acknowledgement, want none", got)
		}
	})
}
