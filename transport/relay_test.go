package transport

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/gateway"
	"github.com/holdfast-dev/holdfast/transport/link"
	"github.com/holdfast-dev/holdfast/transport/relay"
)

func TestChatAcrossNodes(t *testing.T) {
	inCluster(t, relay.Config{}, gateway.Config{}, "a b c", func(f *testCluster) {
		var all []*websocket.Conn
		for _, name := range []string{"a", "b", "c", "b"} {
			all = append(all, f.nodes[name].open("r", "?tag="+name))
		}
		for i, c := range all {
			send(t, c, "all from %d", i)
			for j, other := range all {
				if got := mustRead(t, other); got != fmt.Sprintf("from %d", i) {
					t.Errorf("socket %d got %q, want from %d", j, got, i)
				}
			}
		}
		send(t, all[0], "tag b only b")
		send(t, all[0], "others not me")
		send(t, all[0], "me last")
		want := map[int][]string{0: {"last"}, 1: {"only b", "not me"}, 2: {"not me"}, 3: {"only b", "not me"}}
		for i, texts := range want {
			for _, text := range texts {
				if got := mustRead(t, all[i]); got != text {
					t.Errorf("socket %d got %q, want %q", i, got, text)
				}
			}
		}
		if got := f.nodes["c"].get("/objects/ChatRoom/r/count"); got != "4" {
			t.Errorf("the object has %s sockets, want 4", got)
		}
		send(t, all[1], "bye")
		if ce := closeError(t, all[1]); ce.Code != 4000 || ce.Text != "bye" {
			t.Errorf("the object's close arrived as %v", ce)
		}
		all[2].WriteControl(websocket.CloseMessage, websocket.FormatCloseMessage(4001, "me too"), time.Now().Add(time.Second))
		closeError(t, all[2])
		synctest.Wait()
		if got := f.saw("close"); !slices.Equal(got, []string{"close 4001 true"}) {
			t.Errorf("the object saw %q, want the client's close once", got)
		}
		if got := f.nodes["c"].get("/objects/ChatRoom/r/count"); got != "2" {
			t.Errorf("the object has %s sockets, want 2", got)
		}
		for _, n := range f.nodes {
			if rooms := n.relay.Stats().OutboundStreams; (rooms == 0) != (n.name == "c") {
				t.Errorf("%s has %d streams", n.name, rooms)
			}
		}
	})
}

// The owner sends a broadcast once to each gateway at which the object has sockets.
func TestBroadcastIsOneFrameForEachGateway(t *testing.T) {
	inCluster(t, relay.Config{}, gateway.Config{}, "a b c", func(f *testCluster) {
		var all []*websocket.Conn
		for i := range 30 {
			all = append(all, f.nodes[[]string{"b", "c"}[i%2]].open("r", ""))
		}
		before := f.nodes["a"].frames.of(record.FrameMessage)
		send(t, all[0], "all x")
		for _, c := range all {
			if got := mustRead(t, c); got != "x" {
				t.Errorf("got %q, want x", got)
			}
		}
		if got := f.nodes["a"].frames.of(record.FrameMessage) - before; got != 2 {
			t.Errorf("a broadcast to 30 sockets at 2 gateways was %d frames, want 2", got)
		}
	})
}

// All sockets receive an object's frames in the same order. Each socket's messages arrive once and
// in order.
func TestOrderAcrossNodes(t *testing.T) {
	inCluster(t, relay.Config{}, gateway.Config{WindowMessages: 4}, "a b c", func(f *testCluster) {
		const messages = 50
		var all []*websocket.Conn
		for _, name := range []string{"a", "b", "c"} {
			all = append(all, f.nodes[name].open("r", ""))
		}
		for i, c := range all {
			go func() {
				for n := range messages {
					c.WriteMessage(websocket.TextMessage, fmt.Appendf(nil, "all %d:%d", i, n))
				}
			}()
		}
		seen := make([][]string, len(all))
		for i, c := range all {
			for range messages * len(all) {
				seen[i] = append(seen[i], mustRead(t, c))
			}
		}
		for i := range all {
			if !slices.Equal(seen[i], seen[0]) {
				t.Errorf("socket %d saw another order than socket 0", i)
			}
			var own []string
			for _, text := range seen[0] {
				if strings.HasPrefix(text, fmt.Sprint(i, ":")) {
					own = append(own, text)
				}
			}
			for n, text := range own {
				if text != fmt.Sprintf("%d:%d", i, n) {
					t.Fatalf("message %d of socket %d is %s", n, i, text)
				}
			}
		}
	})
}

func TestOpenWithAStaleHint(t *testing.T) {
	inCluster(t, relay.Config{}, gateway.Config{}, "a b c", func(f *testCluster) {
		n := f.nodes["b"]
		n.mu.Lock()
		n.staleOwner = "c"
		n.mu.Unlock()
		time.AfterFunc(time.Second, func() {
			n.mu.Lock()
			n.staleOwner = ""
			n.mu.Unlock()
		})
		c := n.open("r", "")
		send(t, c, "me hello")
		if got := mustRead(t, c); got != "hello" {
			t.Errorf("got %q, want hello", got)
		}
	})
}

func TestIdleLinkIsClosed(t *testing.T) {
	inCluster(t, relay.Config{}, gateway.Config{}, "a b", func(f *testCluster) {
		b := f.nodes["b"]
		c := b.open("r", "")
		go c.ReadMessage() // responds to pings
		time.Sleep(10 * time.Minute)
		if b.links() != 1 {
			t.Fatalf("%d links with a socket open, want 1", b.links())
		}
		c.Close()
		time.Sleep(5 * time.Minute)
		if b.links() != 0 {
			t.Fatalf("%d links without a socket, want 0", b.links())
		}
		if got := f.saw("close"); !slices.Equal(got, []string{"close 1006 false"}) {
			t.Errorf("the object saw %q, want one close 1006", got)
		}
		c = b.open("r", "")
		send(t, c, "me hello")
		if got := mustRead(t, c); got != "hello" {
			t.Errorf("got %q, want hello", got)
		}
	})
}

// A maximum-size message is delivered without blocking other objects' small messages.
func TestLargeMessagesAcrossNodes(t *testing.T) {
	inCluster(t, relay.Config{}, gateway.Config{MessageBytes: link.MaxMessageBytes}, "a b", func(f *testCluster) {
		large, small := f.nodes["b"].open("large", ""), f.nodes["b"].open("small", "")
		data := repeat("x", actor.MaxFrameBytes)
		written := make(chan error, 1)
		go func() { written <- large.WriteMessage(websocket.TextMessage, []byte("me "+data)) }()
		send(t, small, "me hello")
		if got := mustRead(t, small); got != "hello" {
			t.Errorf("got %q, want hello", got)
		}
		if got := mustRead(t, large); got != data {
			t.Errorf("got %d bytes, want %d", len(got), len(data))
		}
		if err := <-written; err != nil { // the reply can arrive before the write returns
			t.Fatal(err)
		}
		send(t, large, "nothing %s", repeat("x", link.MaxMessageBytes-8))
		send(t, large, "me again")
		if got := mustRead(t, large); got != "again" {
			t.Errorf("got %q, want again", got)
		}
	})
}

// A slow gateway does not block others, and receives the retained frames after it reattaches.
func TestSlowGateway(t *testing.T) {
	inCluster(t, relay.Config{QueueBytes: 9 << 20}, gateway.Config{}, "a b c", func(f *testCluster) {
		slow, quick := newMember(f.nodes["b"].open("r", "")), f.nodes["c"].open("r", "")
		f.nodes["b"].stall(true)
		began := time.Now()
		for range 100 {
			send(t, quick, "all %s", repeat("x", 100<<10))
			if got := mustRead(t, quick); len(got) != 100<<10 {
				t.Fatalf("got %d bytes", len(got))
			}
		}
		if took := time.Since(began); took > time.Second {
			t.Errorf("the others waited %v for the gateway that is behind", took)
		}
		send(t, quick, "put last")
		time.Sleep(10 * time.Second)
		texts := slow.messages()
		if n := len(texts); n == 0 || texts[n-1] != "1 last" || n > 100 {
			t.Errorf("the gateway that was behind got %d messages, want some, and finally the retained frames", n)
		}
	})
}

// When the outbox overflows, the lagging gateway's sockets are closed on both sides.
func TestOutboxLimit(t *testing.T) {
	inCluster(t, smallBudget(), gateway.Config{}, "a b c", func(f *testCluster) {
		slow, quick := newMember(f.nodes["b"].open("r", "")), f.nodes["c"].open("r", "")
		b := f.nodes["b"]
		b.mu.Lock()
		b.down = true
		b.mu.Unlock()
		b.cut("")
		for i := range 100 {
			send(t, quick, "put %s", repeat("x", 100<<10))
			if got := mustRead(t, quick); !strings.HasPrefix(got, fmt.Sprint(i+1, " ")) {
				t.Fatalf("message %d is %.20q", i+1, got)
			}
		}
		time.Sleep(time.Second)
		if got := f.saw("close"); !slices.Equal(got, []string{"close 1013 false"}) {
			t.Errorf("the object saw %q, want a close 1013 of the socket that is behind", got)
		}
		b.mu.Lock()
		b.down = false
		b.mu.Unlock()
		time.Sleep(10 * time.Second)
		slow.mu.Lock()
		defer slow.mu.Unlock()
		if !websocket.IsCloseError(slow.ended, websocket.CloseTryAgainLater) || len(slow.received) > 0 {
			t.Errorf("the socket that was behind got %d messages and ended with %v, want none, and 1013", len(slow.received), slow.ended)
		}
		if got := f.nodes["a"].get("/objects/ChatRoom/r/count"); got != "1" {
			t.Errorf("the object has %s sockets, want 1", got)
		}
	})
}

func TestOwnerTimeout(t *testing.T) {
	inCluster(t, relay.Config{}, gateway.Config{}, "a b", func(f *testCluster) {
		c := newMember(f.nodes["b"].open("r", ""))
		f.own("")
		send(t, c.conn, "put x")
		time.Sleep(25 * time.Second)
		c.mu.Lock()
		if c.ended != nil {
			t.Errorf("the socket ended with %v after 25 s", c.ended)
		}
		c.mu.Unlock()
		time.Sleep(10 * time.Second)
		c.mu.Lock()
		defer c.mu.Unlock()
		if !websocket.IsCloseError(c.ended, websocket.CloseTryAgainLater) || !strings.Contains(c.ended.Error(), "is unavailable") {
			t.Errorf("the socket ended with %v, want 1013 for an unavailable object", c.ended)
		}
		f.own("a")
		time.Sleep(5 * time.Second)
		if got := f.saw("close"); !slices.Equal(got, []string{"close 1013 false"}) {
			t.Errorf("the object saw %q, want a close 1013", got)
		}
	})
}

// Without an owner, a client can fill its window and then blocks. No message is lost.
func TestBackpressureWithoutOwner(t *testing.T) {
	inCluster(t, relay.Config{}, gateway.Config{WindowMessages: 8}, "a b c", func(f *testCluster) {
		c := newMember(f.nodes["b"].open("r", ""))
		f.own("")
		var startedAt atomic.Int32
		go func() {
			for n := range 20 {
				c.conn.WriteMessage(websocket.TextMessage, fmt.Appendf(nil, "put m0:%d", n))
				startedAt.Add(1)
			}
		}()
		time.Sleep(10 * time.Second)
		if n := startedAt.Load(); n > 12 {
			t.Errorf("the client could send %d messages, want no more than the window and the connection's buffers", n)
		}
		f.own("c")
		time.Sleep(10 * time.Second)
		if err := checkRoom([]*member{c}, 20); err != nil {
			t.Error(err)
		}
	})
}

// The sockets of a hibernating object keep working after its owner changes.
func TestMoveOfAHibernatedObject(t *testing.T) {
	inCluster(t, relay.Config{}, gateway.Config{}, "a b c", func(f *testCluster) {
		c := f.nodes["b"].open("r", "")
		got := make(chan string, 1)
		go func() { got <- mustRead(t, c) }()
		time.Sleep(10 * time.Minute)
		if got := f.nodes["a"].host.Stats().Activations; got != 0 {
			t.Fatalf("%d activations after 10 idle minutes", got)
		}
		f.own("c")
		time.Sleep(time.Second)
		f.nodes["a"].get("/objects/ChatRoom/r/x?say=hello")
		if text := <-got; text != "hello" {
			t.Errorf("got %q, want hello", text)
		}
		if got := f.saw("close"); len(got) > 0 {
			t.Errorf("the object saw %q, want nothing", got)
		}
	})
}

// A dead gateway's sockets are closed only once the cluster has declared it dead.
func TestGatewayDeath(t *testing.T) {
	inCluster(t, relay.Config{}, gateway.Config{}, "a b c", func(f *testCluster) {
		f.nodes["b"].open("r", "")
		f.nodes["b"].kill()
		time.Sleep(20 * time.Second)
		if got := f.saw("close"); len(got) > 0 {
			t.Errorf("the object saw %q although the start may go on", got)
		}
		f.mu.Lock()
		f.over[f.nodes["b"].start] = true
		f.mu.Unlock()
		time.Sleep(2 * time.Second)
		if got := f.saw("close"); !slices.Equal(got, []string{"close 1006 false"}) {
			t.Errorf("the object saw %q, want one close 1006", got)
		}
	})
}

// When a gateway dies, a hibernating object receives the close events before any other event.
func TestGatewayDeathOfAHibernatedObject(t *testing.T) {
	inCluster(t, relay.Config{}, gateway.Config{}, "a b c", func(f *testCluster) {
		go f.nodes["b"].open("r", "").ReadMessage()
		time.Sleep(10 * time.Minute)
		f.nodes["b"].kill()
		if got := f.nodes["c"].get("/objects/ChatRoom/r/count"); got != "1" {
			t.Errorf("%s sockets while the start may go on, want 1", got)
		}
		time.Sleep(10 * time.Minute)
		f.mu.Lock()
		f.over[f.nodes["b"].start] = true
		f.mu.Unlock()
		if got := f.nodes["c"].get("/objects/ChatRoom/r/count"); got != "0" {
			t.Errorf("%s sockets after the start was over, want 0", got)
		}
		if got := f.saw("close"); !slices.Equal(got, []string{"close 1006 false"}) {
			t.Errorf("the object saw %q, want one close 1006", got)
		}
	})
}

// If a socket closes while its object has no owner, the next owner receives the close event.
func TestCloseWithoutAnOwner(t *testing.T) {
	inCluster(t, relay.Config{}, gateway.Config{}, "a b c", func(f *testCluster) {
		c := f.nodes["b"].open("r", "")
		f.own("")
		c.WriteControl(websocket.CloseMessage, websocket.FormatCloseMessage(4001, ""), time.Now().Add(time.Second))
		closeError(t, c)
		time.Sleep(10 * time.Second)
		f.own("c")
		time.Sleep(5 * time.Second)
		if got := f.saw("close"); !slices.Equal(got, []string{"close 4001 true"}) {
			t.Errorf("the object saw %q, want the client's close once", got)
		}
	})
}

func TestLostCloseIsResent(t *testing.T) {
	inCluster(t, relay.Config{}, gateway.Config{}, "a b c", func(f *testCluster) {
		c := f.nodes["b"].open("r", "")
		f.lose(lostDropped)
		c.WriteControl(websocket.CloseMessage, websocket.FormatCloseMessage(4001, ""), time.Now().Add(time.Second))
		closeError(t, c)
		time.Sleep(time.Second)
		f.lose(lostNot)
		f.own("c")
		time.Sleep(5 * time.Second)
		if got := f.nodes["a"].get("/objects/ChatRoom/r/count"); got != "0" {
			t.Errorf("the object has %s sockets, want 0", got)
		}
	})
}

// Sockets between objects work across nodes and survive a failover of the receiver.
func TestSocketsBetweenObjects(t *testing.T) {
	inCluster(t, relay.Config{}, gateway.Config{}, "a b c", func(f *testCluster) {
		// Find two rooms in different shards, and assign the shards to different nodes.
		dialler, room := "", ""
		for n := 0; dialler == "" || room == ""; n++ {
			name := fmt.Sprint("room", n)
			if testShard(objectOf("ChatRoom", name)) == 0 {
				dialler = name
			} else {
				room = name
			}
		}
		f.ownShard(0, "b")
		f.ownShard(1, "a")
		time.AfterFunc(20*time.Millisecond, func() { f.nodes["a"].kill(); f.ownShard(1, "c") })
		response := f.nodes["c"].get("/objects/ChatRoom/" + dialler + "/dial?words=200&room=" + room)
		var want strings.Builder
		for n := range 200 {
			fmt.Fprintf(&want, "%d m0:%d\n", n+1, n)
		}
		if response != want.String() {
			t.Errorf("the dialling object received\n%s", response)
		}
		time.Sleep(time.Second)
		if got := f.saw("close"); !slices.Equal(got, []string{"close 4002 true"}) {
			t.Errorf("the object saw %q, want one close 4002", got)
		}
	})
}

// A search that is waiting for a frozen node switches to the new owner immediately.
func TestSearchSkipsFrozenNode(t *testing.T) {
	inCluster(t, relay.Config{}, gateway.Config{}, "a b c", func(f *testCluster) {
		f.own("c")
		conn := f.nodes["b"].open("r", "")
		send(t, conn, "me one")
		if got := mustRead(t, conn); got != "one" {
			t.Fatalf("got %q, want one", got)
		}
		synctest.Wait() // wait for the acknowledgement; otherwise the next owner would run the read-only message again
		f.own("a")
		time.Sleep(100 * time.Millisecond)
		f.nodes["c"].freeze()
		f.own("c")
		time.Sleep(500 * time.Millisecond)
		f.own("a")
		began := time.Now()
		send(t, conn, "me two")
		if got := mustRead(t, conn); got != "two" || time.Since(began) > 100*time.Millisecond {
			t.Errorf("got %q after %v, want two as soon as there is an owner", got, time.Since(began))
		}
	})
}

func TestSocketsBetweenObjectsOfOneNode(t *testing.T) {
	inCluster(t, relay.Config{}, gateway.Config{}, "a b", func(f *testCluster) {
		if got := f.nodes["a"].get("/objects/ChatRoom/dialler/dial?words=1&room=r"); got != "1 m0:0\n" {
			t.Errorf("the dialling object received %q", got)
		}
	})
}

func TestCloseBacksOffWhileActivationFails(t *testing.T) {
	inCluster(t, relay.Config{}, gateway.Config{}, "a b", func(f *testCluster) {
		conn := f.nodes["b"].open("r", "")
		f.failStart.Store(true)
		f.own("b")
		conn.Close()
		time.Sleep(time.Minute)
		f.failStart.Store(false)
		time.Sleep(2 * time.Second)
		if starts, closes := len(f.saw("failed start")), f.saw("close"); starts > 250 || len(closes) != 1 {
			t.Errorf("%d starts failed in a minute, and then the object saw %q; want a few each second, and one close", starts, closes)
		}
	})
}

func (n *testNode) streams() int {
	return n.relay.Stats().InboundStreams
}

// An owner drops a stream's state when its sockets close or the ownership ends.
func TestInboundStreamsAreReleased(t *testing.T) {
	inCluster(t, relay.Config{}, gateway.Config{}, "a b", func(f *testCluster) {
		f.own("a")
		for round := range 4 {
			const rooms = 10
			var all []*websocket.Conn
			for i := range rooms {
				for _, name := range []string{"a", "b"} {
					all = append(all, f.nodes[name].open(fmt.Sprint("r", round, "-", i), ""))
				}
			}
			owner, other := f.nodes["a"], f.nodes["b"]
			if round%2 == 1 {
				owner, other = other, owner
			}
			if got := owner.streams(); got != 2*rooms {
				t.Errorf("round %d: with %d sockets in as many streams the owner knows %d", round, 2*rooms, got)
			}
			f.own(other.name) // with all sockets open
			time.Sleep(5 * time.Second)
			if was, is := owner.streams(), other.streams(); was != 0 || is != 2*rooms {
				t.Errorf("round %d: after a move the last owner knows %d streams, the new one %d, want none and %d", round, was, is, 2*rooms)
			}
			for _, c := range all {
				c.Close()
			}
			time.Sleep(5 * time.Second)
			if was, is := owner.streams(), other.streams(); was != 0 || is != 0 {
				t.Errorf("round %d: without sockets the nodes know %d and %d streams", round, was, is)
			}
		}
	})
}
