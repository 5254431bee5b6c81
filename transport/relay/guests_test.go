package relay

import (
	"sync"
	"testing"
	"testing/synctest"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/internal/wire"
)

// Remote messages count against the memory budget until handled, and the largest socket is evicted.
func TestRemoteMessageAccounting(t *testing.T) {
	withStream(t, func(c *streamFixture) {
		const mib = 1 << 20
		l := membudget.New(10 * mib)
		defer l.Close()
		refused, free := false, make(chan struct{})
		var held []func(int64) // by the runtime
		c.host.take = func(a record.Arrival) error {
			if !refused {
				refused = true
				return actor.ErrMailboxFull
			}
			<-free
			a.Hold(int64(len(a.Message.Data)))
			held = append(held, a.Hold)
			return nil
		}
		var mu sync.Mutex
		closed := make(map[actor.SocketID]int)
		in := newReceiver(c.relay, newRemoteAccounts(l), func(wire.StreamID) {}, func(_ wire.StreamID, f record.Frame) {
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
		refused, free, heard := false, make(chan struct{}), 0
		c.host.take = func(a record.Arrival) error {
			if !refused {
				refused = true
				return actor.ErrMailboxFull
			}
			<-free
			if !a.Stale() {
				heard = len(a.Message.Data)
			}
			return nil
		}
		id, socket := wire.StreamID{Gateway: 4, Object: actor.ID{1}}, record.NewSocketID(4, 1)
		var in *receiver
		say := func(size int) {
			in.message(id, socket, 1, actor.Message{Kind: actor.Binary, Data: make([]byte, size)})
		}
		in = newReceiver(c.relay, newRemoteAccounts(l), func(wire.StreamID) {}, func(_ wire.StreamID, f record.Frame) {
			if f.Kind == record.FrameClose {
				in.attach(id, wire.Attach{Sockets: []actor.SocketID{socket}})
				say(1000)
			}
		})
		in.observe(id, record.Frame{Kind: record.FrameOpen, Socket: socket})
		say(2 << 20)
		synctest.Wait()
		close(free)
		synctest.Wait()
		if heard != 1000 {
			t.Errorf("a message of 1000 bytes that came again has %d", heard)
		}
	})
}

// Messages between objects count against the memory budget until acknowledged.
func TestObjectMessageAccounting(t *testing.T) {
	withStream(t, func(c *streamFixture) { // not a ClientGateway
		c.host.take = func(record.Arrival) error { return nil }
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
