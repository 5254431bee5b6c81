package transport

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/transport/gateway"
	"github.com/holdfast-dev/holdfast/transport/relay"
)

// sendSlowMessages sends n messages whose handler takes 200 ms. It uses a single write, so all of
// them reach the gateway even if they exceed its window.
func sendSlowMessages(t *testing.T, conn *websocket.Conn, n int) {
	t.Helper()
	var frames []byte
	for i := range n {
		text := fmt.Sprintf("slow m0:%d", i)
		frames = append(append(frames, 0x81, 0x80|byte(len(text)), 0, 0, 0, 0), text...)
	}
	if _, err := conn.NetConn().Write(frames); err != nil {
		t.Fatal(err)
	}
}

// After a resume, the old connection's messages are handled before the new connection's. Each
// message is handled once and in order.
func TestResumeHandlesQueuedMessages(t *testing.T) {
	drop := func(g *sessionClient) { g.current.conn.NetConn().Close() }
	for name, resume := range map[string]func(f *testCluster, g *sessionClient){
		"same node":  func(_ *testCluster, g *sessionClient) { drop(g); g.connect("b") },
		"owner":      func(_ *testCluster, g *sessionClient) { drop(g); g.connect("a") },
		"third node": func(_ *testCluster, g *sessionClient) { drop(g); g.connect("c") },
		"takeover":   func(_ *testCluster, g *sessionClient) { g.connect("c") },
		"half-open": func(_ *testCluster, g *sessionClient) {
			g.current.stopReading()
			time.Sleep(300 * time.Millisecond)
			g.connect("c")
		},
		"gateway stops":       func(f *testCluster, g *sessionClient) { f.nodes["b"].stop(); g.connect("c") },
		"link breaks":         func(f *testCluster, g *sessionClient) { drop(g); f.nodes["b"].cut("a"); g.connect("a") },
		"failover before":     func(f *testCluster, g *sessionClient) { drop(g); f.own("c"); g.connect("c") },
		"failover after":      func(f *testCluster, g *sessionClient) { drop(g); g.connect("c"); f.own("c"); f.nodes["a"].kill() },
		"twice, and failover": func(f *testCluster, g *sessionClient) { drop(g); g.connect("c"); drop(g); g.connect("a"); f.own("b") },
	} {
		for _, window := range []int{2, 128} {
			t.Run(fmt.Sprintf("%s/window=%d", name, window), func(t *testing.T) {
				inCluster(t, relay.Config{}, gateway.Config{WindowMessages: window}, "a b c", func(f *testCluster) {
					const queued = 10
					observer := newMember(f.nodes["c"].open("r", ""))
					g := &sessionClient{f: f}
					g.connect("b")
					sendSlowMessages(t, g.current.conn, queued)
					time.Sleep(450 * time.Millisecond)
					resume(f, g)
					send(t, g.current.conn, "put m0:%d", queued)
					time.Sleep(4 * time.Second)
					if err := checkRoom([]*member{observer}, queued+1); err != nil {
						t.Error(err)
					}
					if err := g.check(queued + 1); err != nil {
						t.Error(err)
					}
					time.Sleep(time.Minute)
					if closes, open := f.saw("close"), f.nodes["c"].get("/objects/ChatRoom/r"); len(closes) > 0 || open != "2" {
						t.Errorf("the object saw %q and has %s sockets, want no close and 2", closes, open)
					}
				})
			})
		}
	}
}

// A session must not continue after the owner has rejected a message of its old connection.
func TestRejectedMessageEndsResumedSession(t *testing.T) {
	inCluster(t, relay.Config{}, gateway.Config{}, "a b c", func(f *testCluster) {
		g := &sessionClient{f: f}
		g.connect("b")
		sendSlowMessages(t, g.current.conn, 10)
		time.Sleep(450 * time.Millisecond)
		g.current.conn.NetConn().Close()
		g.connect("c")
		f.rejectNext.Store(true)
		time.Sleep(5 * time.Second)
		if got := f.saw("close"); !slices.Equal(got, []string{"close 1013 false"}) {
			t.Errorf("the object saw %q, want one 1013", got)
		}
		g.current.mu.Lock()
		defer g.current.mu.Unlock()
		if !websocket.IsCloseError(g.current.ended, websocket.CloseTryAgainLater) {
			t.Errorf("the client received %q and ended with %v, want 1013", g.current.received, g.current.ended)
		}
	})
}

// A failed write must not discard the messages that the client sent before it disconnected.
func TestMessagesBeforeDisconnectAreHandled(t *testing.T) {
	inCluster(t, relay.Config{}, gateway.Config{WindowMessages: 2}, "a b", func(f *testCluster) {
		observer := newMember(f.nodes["a"].open("r", ""))
		conn := f.nodes["b"].open("r", "")
		sendSlowMessages(t, conn, 10)
		conn.Close()
		time.Sleep(3 * time.Second)
		if err := checkRoom([]*member{observer}, 10); err != nil {
			t.Error(err)
		}
		if got := f.saw("close"); !slices.Equal(got, []string{"close 1006 false"}) {
			t.Errorf("the object saw %q, want one 1006", got)
		}
	})
}

// A client that keeps reading receives a whole burst, even if the object closes the socket
// right after it.
func TestBurstReachesReadingClient(t *testing.T) {
	for _, node := range []string{"a", "b"} {
		for _, query := range []string{"", sessionQuery} {
			for _, burst := range []struct{ frames, size int }{{10_000, 100}, {10, 1 << 20}} {
				t.Run(fmt.Sprintf("%s/session=%t/%d", node, query != "", burst.frames), func(t *testing.T) {
					inCluster(t, relay.Config{}, gateway.Config{}, "a b", func(f *testCluster) {
						conn := f.nodes[node].open("r", query)
						send(t, conn, "burst %d %d", burst.frames, burst.size)
						for i := range burst.frames {
							if i == burst.frames/2 {
								send(t, conn, "bye")
							}
							time.Sleep(20 * time.Second / time.Duration(burst.frames))
							if _, _, err := conn.ReadMessage(); err != nil {
								f.t.Fatalf("frame %d: %v", i, err)
							}
						}
						if _, _, err := conn.ReadMessage(); !websocket.IsCloseError(err, 4000) {
							t.Errorf("after the burst: %v, want close 4000", err)
						}
					})
				})
			}
		}
	}
}

func TestManyClientsResumeAtOnce(t *testing.T) {
	for _, tc := range []struct {
		from, to string
		clients  int
	}{
		{"a", "a", 12},
		{"b", "b", 12},
		{"b", "a", 40}, // the replays exceed the outbox, so some handshakes have to wait
	} {
		inCluster(t, smallBudget(), gateway.Config{}, "a b", func(f *testCluster) {
			const missed = 1000
			var clients []*sessionClient
			for i := range tc.clients {
				g := &sessionClient{f: f, key: fmt.Sprint(i)}
				g.connect(tc.from)
				g.current.conn.NetConn().Close()
				clients = append(clients, g)
			}
			sender := newMember(f.nodes["a"].open("r", ""))
			for n := range missed {
				send(t, sender.conn, "put m0:%d", n)
			}
			time.Sleep(time.Second)
			for _, g := range clients {
				g.connect(tc.to)
			}
			time.Sleep(time.Second)
			for i, g := range clients {
				if err := g.check(missed); err != nil {
					t.Errorf("%+v, client %d: %v", tc, i, err)
				}
			}
			if got := f.saw("close"); len(got) > 0 {
				t.Errorf("%+v: the object saw %q, want no close", tc, got)
			}
		})
	}
}

// An object sends more messages than a mailbox holds, and closes the socket at once.
func TestBurstBetweenObjects(t *testing.T) {
	inCluster(t, relay.Config{}, gateway.Config{}, "a b", func(f *testCluster) {
		f.ownShard(1, "b")
		for _, room := range []string{"p", "q", "r"} {
			observer := newMember(f.nodes["a"].open(room, ""))
			f.nodes["a"].get("/objects/ChatRoom/sender/dial?burst=1500&room=" + room)
			time.Sleep(1501 * 200 * time.Millisecond)
			if err := checkRoom([]*member{observer}, 1500); err != nil {
				t.Errorf("room %s: %v", room, err)
			}
		}
		if got := f.saw("close"); !slices.Equal(got, slices.Repeat([]string{"close 4002 true"}, 3)) {
			t.Errorf("the objects saw %q, want three clean closes", got)
		}
	})
}
