package gateway

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/internal/httpio"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// closeRecorder is a dispatcher that only records closes.
type closeRecorder []actor.SocketID

func (*closeRecorder) Dispatch(http.ResponseWriter, *http.Request, record.Target, actor.SocketID) error {
	return nil
}

func (*closeRecorder) Message(context.Context, actor.ID, actor.SocketID, uint64, actor.Message) error {
	return nil
}

func (e *closeRecorder) SocketClosed(_ actor.ID, socket actor.SocketID, _ actor.CloseInfo, _ error) {
	*e = append(*e, socket)
}

// A gateway releases closed sockets, and rejects new ones after Close.
func TestGatewayForgetsSockets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, err := New(7, Config{}, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		observer := new(closeRecorder)
		g.SetDispatcher(observer)
		s, err := g.register(record.Target{}, "ChatRoom", plainClient, netip.Addr{})
		if err != nil {
			t.Fatal(err)
		}
		g.Deliver(actor.ID{}, record.Frame{Kind: record.FrameOpen, Socket: s.id, Tags: []string{"red"}})
		if g.groups.get(actor.ID{}) == nil || g.find(actor.ID{}, s.id) != s || !g.pinger.active {
			t.Error("an accepted socket has no group, is not found or is not pinged")
		}
		s.abandon()
		time.Sleep(time.Minute)
		synctest.Wait()
		if g.groups.get(actor.ID{}) != nil || g.find(actor.ID{}, s.id) != nil || g.pinger.open != 0 || g.pinger.active {
			t.Errorf("the gateway keeps %d sockets, or still pings some, want none", g.pinger.open)
		}
		if len(*observer) != 1 || (*observer)[0] != s.id {
			t.Errorf("the object got close events for %v, want %v", *observer, s.id)
		}
		g.Close()
		if _, err := g.register(record.Target{}, "", plainClient, netip.Addr{}); !errors.Is(err, problem.ErrClosed) {
			t.Errorf("register after Close = %v, want %v", err, problem.ErrClosed)
		}
	})
}

// closingDispatcher responds with 101, but the socket is closed before FrameOpen arrives.
type closingDispatcher struct {
	closeRecorder
	gateway *Gateway
}

func (d *closingDispatcher) Dispatch(w http.ResponseWriter, _ *http.Request, target record.Target, socket actor.SocketID) error {
	d.gateway.Deliver(target.ID, record.SupersedeFrame(socket))
	w.WriteHeader(http.StatusSwitchingProtocols)
	return nil
}

func TestCloseDuringHandshakeIsNotAnInternalError(t *testing.T) {
	g, err := New(7, Config{}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer g.Close()
	g.SetDispatcher(&closingDispatcher{gateway: g})
	r := httptest.NewRequest(http.MethodGet, "/", nil)
	r.Header.Set("Sec-Websocket-Version", "13")
	r.Header.Set("Sec-Websocket-Key", "AAAAAAAAAAAAAAAAAAAAAA==")
	err = g.Serve(&httpio.StatusWriter{ResponseWriter: httptest.NewRecorder()}, r, record.Target{}, "ChatRoom")
	if !errors.Is(err, actor.ErrOutcomeUnknown) {
		t.Errorf("Serve = %v, want %v", err, actor.ErrOutcomeUnknown)
	}
}

// slowConn is a connection whose Close blocks on the client, as a TLS connection's Close can.
type slowConn struct{ net.Conn }

func (slowConn) Close() error {
	time.Sleep(time.Second)
	return nil
}

// A blocked Close must not hold the socket's lock, because delivering frames and acknowledgements
// needs that lock.
func TestAConnectionIsClosedWithoutTheLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, err := New(7, Config{}, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		s, err := g.register(record.Target{}, "ChatRoom", plainClient, netip.Addr{})
		if err != nil {
			t.Fatal(err)
		}
		s.closer.conn = slowConn{}
		s.closer.begin(time.Minute, func() bool { return false })
		go s.finish()
		synctest.Wait()
		if s.mu.TryLock() {
			s.mu.Unlock()
		} else {
			t.Error("the socket is locked while its connection is closed")
		}
		time.Sleep(time.Second)
		g.Close()
	})
}
