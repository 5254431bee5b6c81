package transport

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/transport/client"
	"github.com/holdfast-dev/holdfast/transport/gateway"
	"github.com/holdfast-dev/holdfast/transport/relay"
)

// sequencedMember is a chat member that uses the Go client.
type sequencedMember struct {
	*client.Socket

	offline atomic.Bool // new connections fail

	mu       sync.Mutex // guards the following fields
	conn     *faultyConn
	received []string
	errs     []error
}

// joinSequenced connects to room r through the given nodes, and closes the socket after test.
func (f *testCluster) joinSequenced(nodes string, opt client.SocketOptions, test func(m *sequencedMember)) {
	m := new(sequencedMember)
	var endpoints []string
	for node := range strings.FieldsSeq(nodes) {
		endpoints = append(endpoints, "http://"+node)
	}
	dial := func(ctx context.Context, _, address string) (net.Conn, error) {
		node := f.nodes[strings.TrimSuffix(address, ":80")]
		if m.offline.Load() {
			return nil, errors.New("offline")
		}
		conn, err := node.publicListener.dial(ctx)
		if err != nil {
			return nil, err
		}
		m.mu.Lock()
		defer m.mu.Unlock()
		m.conn = &faultyConn{Conn: conn}
		return m.conn, nil
	}
	c, err := client.New(client.Config{Endpoints: endpoints, Transport: &http.Transport{DialContext: dial}})
	if err != nil {
		f.t.Fatal(err)
	}
	opt.Path = "socket"
	m.Socket = c.Object("ChatRoom", "r").Connect(opt)
	var receiver sync.WaitGroup
	receiver.Go(func() {
		for closed := false; !closed; {
			message, err := m.Receive(context.Background())
			_, closed = errors.AsType[*client.CloseError](err)
			m.mu.Lock()
			if err != nil {
				m.errs = append(m.errs, err)
			} else {
				m.received = append(m.received, string(message.Data))
			}
			m.mu.Unlock()
		}
	})
	defer receiver.Wait()
	defer m.Close(f.t.Context())
	synctest.Wait()
	test(m)
}

func textMessage(format string, args ...any) actor.Message {
	return actor.Message{Kind: actor.Text, Data: fmt.Appendf(nil, format, args...)}
}

func (m *sequencedMember) current() *faultyConn {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.conn
}

// freeze makes the current connection lose all data in both directions.
func (m *sequencedMember) freeze() {
	c := m.current()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.frozen = true
}

func (m *sequencedMember) results() (received []string, errs []error) {
	time.Sleep(time.Minute)
	synctest.Wait()
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.received), slices.Clone(m.errs)
}

// Each message is handled once and each reply arrives once, whenever the failure happens. Some
// handlers yield before they write, so they are still running when the client resumes.
func TestSequencedExactlyOnce(t *testing.T) {
	for name, fail := range map[string]func(f *testCluster, m *sequencedMember){
		"cut":                func(_ *testCluster, m *sequencedMember) { m.current().Close() },
		"silent connection":  func(_ *testCluster, m *sequencedMember) { m.freeze() },
		"gateway stops":      func(f *testCluster, _ *sequencedMember) { f.nodes["b"].stop() },
		"gateway is cut off": func(f *testCluster, _ *sequencedMember) { f.nodes["b"].freeze() },
		"gateway and owner die": func(f *testCluster, m *sequencedMember) {
			m.freeze()
			f.nodes["a"].kill()
			f.nodes["b"].kill()
			f.own("c")
		},
		"cuts during moves": func(f *testCluster, m *sequencedMember) {
			for _, owner := range []string{"c", "a", "b", "a", "c", "b"} {
				m.current().Close()
				time.Sleep(70 * time.Millisecond)
				f.own(owner)
				time.Sleep(70 * time.Millisecond)
			}
		},
		"unknown commit and cut": func(f *testCluster, m *sequencedMember) {
			f.lose(lostApplied)
			time.Sleep(250 * time.Millisecond)
			m.current().Close()
			time.Sleep(250 * time.Millisecond)
			f.lose(lostNot)
		},
	} {
		t.Run(name, func(t *testing.T) {
			for _, after := range []time.Duration{10 * time.Millisecond, 120 * time.Millisecond, 330 * time.Millisecond} {
				inCluster(t, relay.Config{}, gateway.Config{}, "a b c", func(f *testCluster) {
					f.joinSequenced("b c", client.SocketOptions{}, func(m *sequencedMember) { sendDuring(f, m, after, fail) })
				})
			}
		})
	}
}

func sendDuring(f *testCluster, m *sequencedMember, after time.Duration, fail func(f *testCluster, m *sequencedMember)) {
	var failure sync.WaitGroup
	failure.Go(func() {
		time.Sleep(after)
		fail(f, m)
	})
	var want []string
	for n := 1; n <= 100; n++ {
		verb := "put"
		if n%20 == 0 {
			verb = "slow"
		}
		if err := m.Send(f.t.Context(), textMessage("%s %d", verb, n)); err != nil {
			f.t.Fatal(err)
		}
		m.SendVolatile(textMessage("ignored")) // leaves gaps in the numbers that are resent
		want = append(want, fmt.Sprintf("%d %d", n, n))
		time.Sleep(5 * time.Millisecond)
	}
	failure.Wait()
	if got, errs := m.results(); !slices.Equal(got, want) || len(errs) > 0 {
		f.t.Errorf("failure after %v: received %q and errors %v, want 1 to 100 once", after, got, errs)
	}
	if closes := f.saw("close"); len(closes) > 0 {
		f.t.Errorf("failure after %v: the object saw %q, want no close", after, closes)
	}
}

// A client resumes before its gateway is found dead. The frames that were retained for that gateway
// must still be deleted, by the same owner or by a later one.
func TestFramesOfDeadGatewayAreDeleted(t *testing.T) {
	for _, owner := range []string{"a", "c"} {
		inCluster(t, relay.Config{}, gateway.Config{}, "a b c", func(f *testCluster) {
			f.joinSequenced("b c", client.SocketOptions{}, func(m *sequencedMember) {
				other := newMember(f.nodes["c"].open("r", ""))
				m.freeze()
				send(t, other.conn, "put unconfirmed")
				time.Sleep(time.Second)
				f.nodes["b"].kill()
				m.results()
				f.mu.Lock()
				f.over[f.nodes["b"].start] = true
				f.mu.Unlock()
				if owner != "a" {
					f.own(owner)
				}
				m.results()
				send(t, other.conn, "put last") // the hibernation that follows deletes all released frames
				if got, _ := m.results(); len(got) != 2 {
					t.Errorf("received %q, want 2 messages", got)
				}
				ids, _ := f.nodes["a"].host.IDs("ChatRoom")
				room, _ := ids.Named("r")
				parts := 0
				if _, err := f.store.Outbox(room, func(uint64, []byte) error { parts++; return nil }); err != nil || parts != 0 {
					t.Errorf("owner %s: the outbox holds the frames of %d batches, %v, want none", owner, parts, err)
				}
			})
		})
	}
}

// A session that expires keeps its frames until the object has seen the close. Here the close waits
// behind slow messages, so the client resumes first.
func TestResumeDuringExpiryMissesNothing(t *testing.T) {
	inCluster(t, relay.Config{}, gateway.Config{WindowMessages: 256}, "a b c", func(f *testCluster) {
		const messages = 200 // they take 40 s
		f.joinSequenced("b c", client.SocketOptions{}, func(m *sequencedMember) {
			var want []string
			for n := 1; n <= messages; n++ {
				if err := m.Send(f.t.Context(), textMessage("slow %d", n)); err != nil {
					t.Fatal(err)
				}
				want = append(want, fmt.Sprintf("%d %d", n, n))
			}
			synctest.Wait()
			m.offline.Store(true)
			m.current().Close()
			time.Sleep(32 * time.Second)
			m.offline.Store(false)
			if got, errs := m.results(); !slices.Equal(got, want) || len(errs) > 0 {
				t.Errorf("received %d messages and errors %v, want all %d", len(got), errs, messages)
			}
		})
	})
}

// A client whose session has expired learns it, with the messages that are in doubt.
func TestSequencedReset(t *testing.T) {
	inCluster(t, relay.Config{}, gateway.Config{}, "a b", func(f *testCluster) {
		var states []client.State
		opt := client.SocketOptions{OnStatus: func(s client.Status) { states = append(states, s.State) }}
		f.joinSequenced("b", opt, func(m *sequencedMember) {
			ctx := f.t.Context()
			if err := errors.Join(m.Send(ctx, textMessage("put before")), m.Flush(ctx)); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			m.offline.Store(true)
			m.current().Close()
			time.AfterFunc(40*time.Second, func() { m.offline.Store(false) })
			err := errors.Join(m.Send(ctx, textMessage("put doubtful")), m.Flush(ctx))
			reset, ok := errors.AsType[*client.ResetError](err)
			if !ok || len(reset.Unconfirmed) != 1 || string(reset.Unconfirmed[0].Data) != "put doubtful" {
				t.Fatalf("Flush = %v, want a reset with the message", err)
			}
			if err := m.Send(ctx, textMessage("put after")); err != nil {
				t.Fatal(err)
			}
			got, errs := m.results()
			if want := []string{"1 before", "2 after"}; !slices.Equal(got, want) || len(errs) != 1 || !errors.Is(errs[0], reset) {
				t.Errorf("received %q and errors %v, want %q and the reset", got, errs, want)
			}
		})
		synctest.Wait()
		if want := []client.State{client.Open, client.Reconnecting, client.Open, client.Closed}; !slices.Equal(slices.Compact(states), want) {
			t.Errorf("states = %q, want %q", states, want)
		}
		if got, want := f.saw("close"), []string{"close 1006 false", "close 1000 true"}; !slices.Equal(got, want) {
			t.Errorf("the object saw %q, want %q", got, want)
		}
	})
}

// When the object closes the socket, the client does not reconnect, and messages that the object
// dropped are not reported as handled.
func TestSequencedCloseByObject(t *testing.T) {
	inCluster(t, relay.Config{}, gateway.Config{}, "a b", func(f *testCluster) {
		f.joinSequenced("b", client.SocketOptions{}, func(m *sequencedMember) {
			for _, text := range []string{"slow 1", "bye", "put dropped"} {
				if err := m.Send(f.t.Context(), textMessage("%s", text)); err != nil {
					t.Fatal(err)
				}
			}
			got, errs := m.results()
			closed, ok := errors.AsType[*client.CloseError](errors.Join(errs...))
			dropped := func(m actor.Message) bool { return string(m.Data) == "put dropped" }
			if !slices.Equal(got, []string{"1 1"}) || !ok || closed.Code != 4000 || !slices.ContainsFunc(closed.Unconfirmed, dropped) {
				t.Errorf("received %q and errors %v, want one reply and code 4000 with the dropped message", got, errs)
			}
		})
	})
}

// Send waits while the resend buffer is full, and volatile messages are dropped.
func TestSequencedBufferLimit(t *testing.T) {
	inCluster(t, relay.Config{}, gateway.Config{}, "a b", func(f *testCluster) {
		f.joinSequenced("b", client.SocketOptions{BufferMessages: 3}, func(m *sequencedMember) {
			f.own("")
			ctx, cancel := context.WithTimeout(f.t.Context(), time.Second)
			defer cancel()
			sent := 0
			for m.Send(ctx, textMessage("put x")) == nil {
				sent++
			}
			if volatile := m.SendVolatile(textMessage("put y")); sent != 3 || volatile {
				t.Errorf("without an owner, %d messages were accepted and SendVolatile = %t, want 3 and false", sent, volatile)
			}
			f.own("a")
			if got, errs := m.results(); len(got) != 3 || len(errs) > 0 {
				t.Errorf("received %q and errors %v, want 3 replies", got, errs)
			}
		})
	})
}

const sequencedKey = "holdfast.session.0123456789abcdef0123456789abcdef"

// dialSequenced opens room r with the given subprotocols and without a client library.
func (n *testNode) dialSequenced(protocols ...string) (*websocket.Conn, *http.Response, error) {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) { return n.publicListener.dial(ctx) }
	d := websocket.Dialer{NetDialContext: dial, Subprotocols: protocols}
	c, resp, err := d.DialContext(n.cluster.t.Context(), "ws://node/objects/ChatRoom/r/socket", nil)
	if err == nil {
		n.cluster.t.Cleanup(func() { c.Close() })
	}
	return c, resp, err
}

// TestSequencedWireFormat follows the example of docs/reference/client-protocol.md. A plain client
// in the same room gets the same broadcasts without a header.
func TestSequencedWireFormat(t *testing.T) {
	inCluster(t, relay.Config{}, gateway.Config{}, "a b", func(f *testCluster) {
		connect := func() *member {
			conn, _, err := f.nodes["b"].dialSequenced("holdfast.v2", sequencedKey)
			if err != nil || conn.Subprotocol() != "holdfast.v2" {
				t.Fatalf("dial: %v, want subprotocol holdfast.v2", err)
			}
			return newMember(conn)
		}
		exchange := func(m *member, message string, want ...string) {
			t.Helper()
			before := len(m.messages())
			send(t, m.conn, "%s", message)
			time.Sleep(time.Second)
			got := m.messages()[before:]
			if slices.Sort(got); !slices.Equal(got, want) {
				t.Errorf("replies to %q = %q, want %q", message, got, want)
			}
		}
		first, plain := connect(), newMember(f.nodes["b"].open("r", ""))
		time.Sleep(time.Second)
		exchange(first, "M1 put x", "A1 ", "C3 ", "M3 1 x")
		exchange(first, "M5 all y", "A5 ", "M0 y")
		exchange(first, "P7 ", `P7 {"gateway":"","owner":""}`)
		if got, want := plain.messages(), []string{"1 x", "y"}; !slices.Equal(got, want) {
			t.Errorf("the plain client received %q, want %q", got, want)
		}

		first.conn.WriteMessage(websocket.CloseMessage, websocket.FormatCloseMessage(4012, ""))
		time.Sleep(time.Second)
		second := connect()
		time.Sleep(time.Second)
		greeting := strings.TrimPrefix(first.messages()[0], "H1 ")
		if got, want := second.messages(), []string{"H4 " + greeting, "M3 1 x", "C5 "}; !slices.Equal(got, want) {
			t.Errorf("after a resume without a confirmation, received %q, want %q", got, want)
		}
		exchange(second, "M1 put x", "A1 ")
		if closes := f.saw("close"); len(closes) > 0 {
			t.Errorf("the object saw %q, want no close", closes)
		}
	})
}

func TestSequencedViolations(t *testing.T) {
	for _, messages := range [][]string{{"hello"}, {"M0 x"}, {"M2 x", "M2 y"}, {"A1 "}} {
		inCluster(t, relay.Config{}, gateway.Config{}, "a", func(f *testCluster) {
			conn, _, err := f.nodes["a"].dialSequenced("holdfast.v2", sequencedKey)
			if err != nil {
				t.Fatal(err)
			}
			m := newMember(conn)
			for _, message := range messages {
				send(t, conn, "%s", message)
			}
			synctest.Wait()
			if !websocket.IsCloseError(m.ended, websocket.CloseProtocolError) || len(f.saw("got")) != len(messages)-1 {
				t.Errorf("after %q: ended with %v and the object saw %q, want 1002 without the last message", messages, m.ended, f.saw("got"))
			}
		})
	}
}

func TestSequencedHandshakeNeedsSessionKey(t *testing.T) {
	inCluster(t, relay.Config{}, gateway.Config{}, "a", func(f *testCluster) {
		if _, resp, err := f.nodes["a"].dialSequenced("holdfast.v2"); resp == nil || resp.StatusCode != 400 {
			t.Errorf("dial without a session key = %v, %v, want status 400", resp, err)
		}
	})
}

// The object learns of a Close at once, even if the socket has no connection at that moment.
func TestSequencedCloseWithoutAConnection(t *testing.T) {
	for name, tt := range map[string]struct {
		offline time.Duration
		want    string
	}{
		"the session is alive":    {10 * time.Second, "[open close 1000 true]"},
		"the session has expired": {time.Minute, "[open close 1006 false]"}, // and no new one begins
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, relay.Config{}, gateway.Config{}, "a b", func(f *testCluster) {
				f.joinSequenced("b", client.SocketOptions{}, func(m *sequencedMember) {
					m.offline.Store(true)
					m.current().Close()
					time.Sleep(tt.offline)
					synctest.Wait()
					m.offline.Store(false)
					m.Close(f.t.Context())
					time.Sleep(time.Second)
					if got := fmt.Sprint(slices.Concat(f.saw("open"), f.saw("close"))); got != tt.want {
						t.Errorf("the object saw %s, want %s", got, tt.want)
					}
				})
			})
		})
	}
}

// slowConn delays the first read, and thus the response to a handshake.
type slowConn struct {
	net.Conn

	once sync.Once
}

func (c *slowConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.once.Do(func() { time.Sleep(time.Second) })
	return n, err
}

func TestSequencedCloseDuringTheHandshake(t *testing.T) {
	inCluster(t, relay.Config{}, gateway.Config{}, "a b", func(f *testCluster) {
		dials := 0
		dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
			dials++
			conn, err := f.nodes["b"].publicListener.dial(ctx)
			return &slowConn{Conn: conn}, err
		}
		c, err := client.New(client.Config{Endpoints: []string{"http://b"}, Transport: &http.Transport{DialContext: dial}})
		if err != nil {
			t.Fatal(err)
		}
		socket := c.Object("ChatRoom", "r").Connect(client.SocketOptions{Path: "socket"})
		time.Sleep(500 * time.Millisecond)
		socket.Close(f.t.Context())
		time.Sleep(time.Second)
		if got := fmt.Sprint(f.saw("open"), f.saw("close"), dials); got != "[open] [close 1000 true] 1" {
			t.Errorf("events and connections are %s, want one connection that closes with 1000", got)
		}
	})
}
