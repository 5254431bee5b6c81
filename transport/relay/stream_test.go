package relay

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/internal/wire"
	"github.com/holdfast-dev/holdfast/transport/link"
)

// scriptedHost is a SocketHost controlled by the test.
type scriptedHost struct {
	gateway record.Gateway // registered by the relay
	take    func(record.InboundMessage) error

	attachFrom atomic.Pointer[time.Time] // Attach fails before this time, if it is set
	attached   func()                    // called before a successful Attach returns, if it is set
}

func (h *scriptedHost) Take(_ context.Context, a record.InboundMessage) error { return h.take(a) }

func (h *scriptedHost) CloseSocket(c record.InboundClose) error {
	h.gateway.Deliver(c.Object, record.Frame{Kind: record.FrameGone, Socket: c.Socket})
	return nil
}

func (h *scriptedHost) Attach(object actor.ID, _ uint64, _ []actor.SocketID, _ uint64) error {
	if from := h.attachFrom.Load(); from != nil && time.Now().Before(*from) {
		return actor.ErrNotOwner
	}
	h.gateway.Deliver(object, record.Frame{Kind: record.FrameAttached})
	if h.attached != nil {
		h.attached()
	}
	return nil
}

func (h *scriptedHost) Acknowledge(actor.ID, uint64, uint64)     {}
func (h *scriptedHost) AddGateway(_ uint64, g record.Gateway)    { h.gateway = g }
func (h *scriptedHost) RemoveGateway(_ uint64, _ record.Gateway) {}

type recordingGateway struct {
	mu   sync.Mutex // guards the following field
	made []record.Frame
}

func (g *recordingGateway) Deliver(_ actor.ID, f record.Frame) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.made = append(g.made, f)
}

func (g *recordingGateway) received(kind record.FrameKind) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.ContainsFunc(g.made, func(f record.Frame) bool { return f.Kind == kind })
}

// localResolver resolves every object to this node.
type localResolver struct{}

func (localResolver) Owner(actor.ID) (link.ShardOwner, bool, <-chan struct{}) {
	return link.ShardOwner{Local: true}, true, nil
}
func (localResolver) Replicas(actor.ID) []string { return nil }

// streamFixture is a stream with one open socket on a scriptedHost.
type streamFixture struct {
	relay   *Relay
	host    *scriptedHost
	gateway *recordingGateway
	id      wire.StreamID
	socket  actor.SocketID
}

func withStream(t *testing.T, f func(c *streamFixture)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := newStreamFixture(t, localResolver{})
		f(c)
		c.relay.Close(t.Context())
	})
}

// newStreamFixture must be called in a synctest bubble. The caller closes the relay.
func newStreamFixture(t *testing.T, owners link.OwnerResolver) *streamFixture {
	t.Helper()
	c := &streamFixture{
		host: new(scriptedHost), gateway: new(recordingGateway), id: wire.StreamID{Gateway: 2}, socket: record.NewSocketID(2, 1),
	}
	dial := func(context.Context, string) (net.Conn, error) { return nil, net.ErrClosed }
	var err error
	cfg := Config{Gateways: map[uint64]record.Gateway{2: c.gateway}}
	if c.relay, err = New(cfg, c.host, owners, dial, slog.New(slog.DiscardHandler)); err != nil {
		t.Fatal(err)
	}
	if err := c.relay.Prepare(t.Context(), c.id.Object, c.socket, false, link.ShardOwner{Local: true}); err != nil {
		t.Fatal(err)
	}
	c.deliver(record.Frame{Kind: record.FrameOpen, Socket: c.socket, Number: 1})
	time.Sleep(time.Second) // wait out the reattach backoff
	return c
}

func (c *streamFixture) deliver(f record.Frame) { c.host.gateway.Deliver(c.id.Object, f) }

// A lost message is resent before later ones, even if their sender is slow.
func TestResendPreservesOrder(t *testing.T) {
	withStream(t, func(c *streamFixture) {
		var mu sync.Mutex
		var last uint64
		var effect []uint64
		lost := false
		c.host.take = func(a record.InboundMessage) error {
			mu.Lock()
			defer mu.Unlock()
			if a.Number == 1 && !lost {
				lost = true // the runtime accepts the message and then loses it while the sender is blocked
				go a.Lost(actor.ErrNotOwner)
				mu.Unlock()
				time.Sleep(100 * time.Millisecond)
				mu.Lock()
				return nil
			}
			if a.Stale() {
				return nil
			}
			if a.Number > last { // filter duplicates as the runtime does
				last = a.Number
				effect = append(effect, a.Number)
			}
			go c.deliver(record.Frame{Kind: record.FrameAck, Socket: c.socket, Number: a.Number})
			return nil
		}
		st := c.relay.streams.with(c.id, nil, func(st *gatewayStream) {
			for n := uint64(1); n <= 3; n++ {
				st.messageLocked(c.socket, n, actor.Message{Kind: actor.Text})
			}
		})
		st.flush()
		time.Sleep(10 * time.Second)
		mu.Lock()
		defer mu.Unlock()
		if !slices.Equal(effect, []uint64{1, 2, 3}) {
			t.Errorf("messages that took effect = %v, want 1 2 3", effect)
		}
	})
}

// A pending handshake keeps the stream alive while its object is deleted and then moves.
func TestNewOwnerOfDeletedObjectMayRestartFrameNumbers(t *testing.T) {
	withStream(t, func(c *streamFixture) {
		pending := record.NewSocketID(2, 2)
		if err := c.relay.Prepare(t.Context(), c.id.Object, pending, false, link.ShardOwner{Local: true}); err != nil {
			t.Fatal(err)
		}
		c.deliver(record.Frame{Kind: record.FrameClose, Socket: c.socket, Number: 9})
		c.relay.moved(c.relay.local, c.id)
		time.Sleep(time.Second)
		c.deliver(record.Frame{Kind: record.FrameOpen, Socket: pending, Number: 1})
		c.deliver(record.Frame{Kind: record.FrameMessage, Socket: pending, Number: 2})
		if !c.gateway.received(record.FrameMessage) {
			t.Error("the new object's message was dropped as a duplicate")
		}
	})
}

// The client is closed even if the FrameClose arrives while the stream has no route.
func TestFrameGoneClosesClient(t *testing.T) {
	withStream(t, func(c *streamFixture) {
		c.relay.moved(c.relay.local, c.id)
		c.deliver(record.Frame{Kind: record.FrameClose, Socket: c.socket, Code: websocket.CloseTryAgainLater})
		time.Sleep(time.Second)
		c.deliver(record.Frame{Kind: record.FrameGone, Socket: c.socket})
		time.Sleep(time.Minute)
		if c.relay.streams.get(c.id) != nil || !c.gateway.received(record.FrameClose) {
			t.Errorf("room %v, close received: %v, want no room and a close", c.relay.streams.get(c.id), c.gateway.received(record.FrameClose))
		}
	})
}

// The stream and the gateway's window must release a message together.
func TestAckReachesStreamAndGateway(t *testing.T) {
	withStream(t, func(c *streamFixture) {
		c.host.take = func(record.InboundMessage) error { return nil }
		c.relay.Message(c.id.Object, c.socket, 1, actor.Message{Kind: actor.Text})
		st := c.relay.streams.get(c.id)
		// An acknowledgement arrives and the route is lost during a long broadcast.
		st.sink.mu.Lock()
		var acked sync.WaitGroup
		started := make(chan struct{})
		acked.Go(func() {
			close(started)
			c.deliver(record.Frame{Kind: record.FrameAck, Socket: c.socket, Number: 1})
		})
		<-started
		c.relay.moved(c.relay.local, c.id)
		st.sink.mu.Unlock()
		acked.Wait()
		left := 0
		c.relay.streams.with(c.id, nil, func(st *gatewayStream) { left = len(st.sockets[c.socket].unacked) })
		if forgotten := left == 0; forgotten != c.gateway.received(record.FrameAck) {
			t.Errorf("the stream released the message: %v, the gateway: %v, want the same", forgotten, !forgotten)
		}
	})
}

func TestAbortedHandshakeReleasesStream(t *testing.T) {
	withStream(t, func(c *streamFixture) {
		target := record.Target{ID: actor.ID{9}}
		socket := record.NewSocketID(2, 7)
		func() {
			defer func() {
				if recover() == nil {
					t.Error("the panic that ends a connection was swallowed")
				}
			}()
			st := httptest.NewRequest(http.MethodGet, "/", nil)
			_ = c.relay.Open(httptest.NewRecorder(), st, target, socket, func(w http.ResponseWriter) error {
				if err := c.relay.Prepare(st.Context(), target.ID, socket, false, link.ShardOwner{Local: true}); err != nil {
					t.Error(err)
				}
				w.WriteHeader(http.StatusOK)
				panic(http.ErrAbortHandler)
			})
		}()
		if st := c.relay.streams.get(wire.StreamID{Gateway: 2, Object: target.ID}); st != nil {
			t.Errorf("room = %v, want none", st)
		}
	})
}

// A close event for an unknown socket makes the stream reattach. Pending handshakes must survive
// that.
func TestHandshakeSurvivesReattach(t *testing.T) {
	for name, others := range map[string]bool{"the last one": false, "others are open": true} {
		t.Run(name, func(t *testing.T) {
			withStream(t, func(c *streamFixture) {
				st := httptest.NewRequest(http.MethodGet, "/", nil)
				target, socket := record.Target{ID: c.id.Object}, record.NewSocketID(2, 7)
				reply := httptest.NewRecorder()
				err := c.relay.Open(reply, st, target, socket, func(w http.ResponseWriter) error {
					if err := c.relay.Prepare(st.Context(), target.ID, socket, false, link.ShardOwner{Local: true}); err != nil {
						t.Error(err)
					}
					if !others { // close the stream's only open socket
						c.deliver(record.Frame{Kind: record.FrameClose, Socket: c.socket, Number: 2})
					}
					c.relay.local.closed(c.id, record.NewSocketID(2, 6), wire.SocketClosed{})
					w.WriteHeader(http.StatusSwitchingProtocols)
					// As on a link, the frame arrives separately from the response.
					time.AfterFunc(time.Second, func() { c.deliver(record.Frame{Kind: record.FrameOpen, Socket: socket, Number: 3}) })
					return nil
				})
				if err != nil || reply.Code != http.StatusSwitchingProtocols {
					t.Errorf("the handshake ended with %d, %v, want 101", reply.Code, err)
				}
			})
		})
	}
}

// A superseded connection whose messages are evicted must report close code 1013, because only that
// code makes the owner end the resumed session.
func TestEvictionOfSupersededConnectionIsReported(t *testing.T) {
	s := &socketState{id: record.NewSocketID(2, 2), disconnected: true}
	s.add(unackedMessage{number: 1})
	withStream(t, func(c *streamFixture) {
		st := c.relay.streams.with(c.id, nil, func(st *gatewayStream) {
			st.out.trySend() // the link is busy
			st.sockets[s.id] = s
			st.supersedeLocked(s, record.SupersedeFrame(s.id))
		})
		st.evict(s.id)
		c.relay.streams.withLocked(st, func() {
			if code := s.closing.Info.Code; code != 1013 {
				t.Errorf("close code = %d, want 1013", code)
			}
			st.removeLocked(s.id)
			st.out.doneSending()
		})
	})
}
