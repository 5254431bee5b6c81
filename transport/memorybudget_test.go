package transport

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/gateway"
	"github.com/holdfast-dev/holdfast/transport/relay"
)

// beginMessage sends the header of a message of size bytes, followed by part.
func beginMessage(t *testing.T, conn net.Conn, size int, part string) {
	t.Helper()
	head := binary.BigEndian.AppendUint64([]byte{0x80 | websocket.BinaryMessage, 0x80 | 127}, uint64(size))
	head = append(head, 0, 0, 0, 0) // a mask that changes nothing
	if _, err := conn.Write(append(head, part...)); err != nil {
		t.Fatal(err)
	}
}

func TestSocketMemoryAccounting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := membudget.New(64 << 20)
		s := &fakeDispatcher{receive: func(context.Context, receivedMessage) error { return nil }} // acknowledged below
		x := newTestServer(t, s, memory, ServerConfig{}, gateway.Config{Budget: l}, MetricHooks{})
		defer x.stop()
		want := func(what string, messages, frames int64) {
			t.Helper()
			synctest.Wait()
			if l.Held(membudget.Messages) != messages || l.Held(membudget.Frames) != frames {
				t.Errorf("%s: %d bytes of messages and %d of frames, want %d and %d", what, l.Held(membudget.Messages),
					l.Held(membudget.Frames), messages, frames)
			}
		}
		one, two := x.open(t, lobbyPath, nil), x.open(t, lobbyPath, nil)
		want("idle", 0, 0)
		beginMessage(t, one.NetConn(), 1<<20, strings.Repeat("a", 300<<10))
		synctest.Wait()
		if held := l.Held(membudget.Messages); held < 300<<10 || held > 600<<10 {
			t.Errorf("%d bytes are counted for 300 KiB of an unfinished message, want no more than twice as many", held)
		}
		if _, err := one.NetConn().Write(make([]byte, 724<<10)); err != nil {
			t.Fatal(err)
		}
		want("a message that is not acknowledged", 1<<20, 0)
		s.gateway.Deliver(lobby(), record.Frame{Kind: record.FrameAck, Socket: s.socket(t, 0), Number: 1})
		want("acknowledged", 0, 0)

		// No client is reading, so frames stay queued. A broadcast is charged only once for all
		// sockets.
		s.gateway.Deliver(lobby(), text(strings.Repeat("b", 100_000)))
		want("a broadcast", 0, 100_010)
		s.gateway.Deliver(lobby(), record.Frame{
			Kind: record.FrameMessage, Message: actor.Text, Socket: s.socket(t, 1),
			Data: make([]byte, 200_000),
		})
		want("and one for one", 0, 300_020)
		if _, _, err := one.ReadMessage(); err != nil {
			t.Fatal(err)
		}
		want("one has read", 0, 300_020)
		two.Close()
		want("the other has gone", 0, 0)
		one.Close()
		want("all have gone", 0, 0)
	})
}

func TestMemoryLimitEvictsLargestConsumer(t *testing.T) {
	if testing.Short() {
		t.Skip("takes several seconds")
	}
	for _, what := range []string{"messages", "frames"} {
		t.Run(what, func(t *testing.T) {
			l := membudget.New(4 << 20)
			s := &fakeDispatcher{}
			x := newTestServer(t, s, loopback,
				ServerConfig{}, gateway.Config{Budget: l, QueueBytes: 1 << 30, CloseWait: 100 * time.Millisecond}, MetricHooks{})
			defer x.stop()
			idle := x.open(t, lobbyPath, nil)
			for i := range 8 {
				greedy := x.open(t, lobbyPath, nil)
				if what == "messages" {
					beginMessage(t, greedy.NetConn(), 2<<20, strings.Repeat("a", 1<<20))
					continue
				}
				// Exceed the network buffers, so that frames are queued.
				for range 16 {
					s.gateway.Deliver(lobby(), record.Frame{
						Kind: record.FrameMessage, Message: actor.Text, Socket: s.socket(t, i+1),
						Data: make([]byte, 1<<20),
					})
				}
			}
			if end := s.end(t, 0); end.info.Code != websocket.CloseTryAgainLater || end.info.Reason != "memory budget exceeded" {
				t.Errorf("close = %+v, want 1013 for want of memory", end.info)
			}
			send(t, idle, "hello")
			s.until(t, "the quiet one is heard", func() bool { return len(s.in) > 0 })
		})
	}
}

// A client that trickles a message is closed.
func TestStalledMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stalled := 0
		s := &fakeDispatcher{}
		x := newTestServer(t, s, memory, ServerConfig{},
			gateway.Config{Events: gateway.MetricHooks{SocketStalled: func() { stalled++ }}}, MetricHooks{})
		defer x.stop()
		slow, steady := x.open(t, lobbyPath, nil), x.open(t, lobbyPath, nil)
		const size = 8 << 20
		drip := func(conn net.Conn, bytes int) {
			go func() { _, _ = io.Copy(io.Discard, conn) }() // consume the pings
			beginMessage(t, conn, size, "")
			for sent := 0; sent < size; sent += bytes {
				time.Sleep(10 * time.Second)
				if _, err := conn.Write(make([]byte, bytes)); err != nil {
					return
				}
			}
		}
		go drip(slow.NetConn(), 1)
		go drip(steady.NetConn(), size/64)
		time.Sleep(2 * time.Minute)
		if end := s.end(t, 0); end.socket != s.socket(t, 0) || end.info.Code != websocket.CloseTryAgainLater || stalled != 1 {
			t.Errorf("close = %+v, notified %d times, want that of the slow one with 1013, once", end, stalled)
		}
		time.Sleep(10 * time.Minute)
		s.until(t, "the steady one is heard", func() bool { return len(s.in) == 1 })
	})
}

// Excess messages wait at the gateway, so the link stays usable for other objects.
func TestManyLargeMessagesDoNotFillALink(t *testing.T) {
	var ended atomic.Int32
	events := relay.MetricHooks{LinkClosed: func(relay.LinkCloseCause) { ended.Add(1) }}
	inCluster(t, relay.Config{QueueBytes: 9 << 20, Events: events}, gateway.Config{}, "a b", func(f *testCluster) {
		b := f.nodes["b"]
		idle, greedy := b.open("quiet", ""), make([]*websocket.Conn, 12)
		for i := range greedy {
			greedy[i] = b.open(fmt.Sprint("greedy-", i), "")
		}
		b.stall(true)
		const linkWindow = 16 << 20 // the link's window
		data := repeat("x", 4<<20)
		for _, c := range greedy {
			send(t, c, "nothing %s", data)
		}
		time.Sleep(time.Second / 2)
		if used := b.relay.Stats().InFlightBytes; used < linkWindow || used > linkWindow+5<<20 {
			t.Errorf("%d bytes are in flight although nothing is acknowledged, want about %d", used, linkWindow)
		}
		b.stall(false)
		began := time.Now()
		send(t, idle, "me hello")
		if got := mustRead(t, idle); got != "hello" || time.Since(began) > time.Second {
			t.Errorf("got %q after %v, want hello soon", got, time.Since(began))
		}
		for i, c := range greedy {
			send(t, c, "me %d", i)
			if got := mustRead(t, c); got != fmt.Sprint(i) {
				t.Errorf("got %q, want %d", got, i)
			}
		}
		if n := ended.Load(); n > 0 {
			t.Errorf("%d ends of links were lost", n)
		}
		time.Sleep(time.Second)
		if used := b.relay.Stats().InFlightBytes; used > 0 {
			t.Errorf("%d bytes count as in flight after all is acknowledged", used)
		}
		for name, n := range f.nodes {
			if held := n.budget.Total(); held > 0 {
				t.Errorf("%d bytes are counted at node %s at the end, want 0", held, name)
			}
		}
	})
}
