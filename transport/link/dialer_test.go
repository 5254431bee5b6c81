package link

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// triangle is the nodes a, b and c. Each echoes data on every protocol.
type triangle struct {
	dialers map[string]*Dialer
	dials   atomic.Int64

	mu     sync.Mutex       // guards broken
	broken map[string]error // by "from to"; errSilent drops packets
}

var errSilent = errors.New("no response")

type directoryOf string

func (directoryOf) Address(node string) (string, bool) { return node, true }

func (d directoryOf) Alive() []string {
	return slices.DeleteFunc([]string{"a", "b", "c"}, func(node string) bool { return node == string(d) })
}

func newTriangle(t *testing.T) *triangle {
	t.Helper()
	n := &triangle{dialers: make(map[string]*Dialer), broken: make(map[string]error)}
	dials := make(map[string]func(context.Context) (net.Conn, error))
	for _, name := range []string{"a", "b", "c"} {
		connector := New(nil, func(ctx context.Context, to string) (net.Conn, error) {
			n.dials.Add(1)
			n.mu.Lock()
			err := n.broken[name+" "+to]
			n.mu.Unlock()
			if errors.Is(err, errSilent) {
				<-ctx.Done()
			}
			if err != nil {
				return nil, err
			}
			return dials[to](ctx)
		}, slog.New(slog.DiscardHandler))
		for _, protocol := range []Protocol{ProtocolRaft, ProtocolRequests, ProtocolSockets} {
			connector.Handle(protocol, func(c net.Conn) {
				defer c.Close()
				io.Copy(c, c)
			})
		}
		var listener net.Listener
		listener, dials[name] = pipes()
		dialer := NewDialer(connector, directoryOf(name))
		n.dialers[name] = dialer
		var wg sync.WaitGroup
		wg.Go(func() { _ = connector.Serve(listener) })
		t.Cleanup(func() {
			dialer.Close()
			_ = connector.Close()
			wg.Wait()
		})
	}
	return n
}

func (n *triangle) set(route string, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.broken[route] = err
}

func roundTrip(conn net.Conn) error {
	if _, err := conn.Write([]byte{1}); err != nil {
		return err
	}
	_, err := io.ReadFull(conn, make([]byte, 1))
	return err
}

func TestDialerPrefersDirectRoute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTriangle(t)
		conn, err := n.dialers["a"].Dial(t.Context(), "b", ProtocolRequests)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if time.Sleep(time.Minute); n.dials.Load() != 1 || DirectRoute(conn) != nil {
			t.Errorf("%d dials, want one direct one", n.dials.Load())
		}
	})
}

func TestDialerUsesTunnelUntilRouteReturns(t *testing.T) {
	for cause, delay := range map[error]time.Duration{errSilent: fallbackDelay, net.ErrClosed: 0} {
		synctest.Test(t, func(t *testing.T) {
			n := newTriangle(t)
			n.set("a b", cause)
			began := time.Now()
			conn, err := n.dialers["a"].Dial(t.Context(), "b", ProtocolSockets)
			if err != nil || time.Since(began) != delay {
				t.Fatalf("%v: Dial = %v after %v, want a tunnel after %v", cause, err, time.Since(began), delay)
			}
			defer conn.Close()
			for range 60 {
				select {
				case <-DirectRoute(conn):
					t.Fatal("a direct route is reported during the partition")
				case <-time.After(time.Second):
				}
				if err := roundTrip(conn); err != nil {
					t.Fatal(err)
				}
			}
			n.set("a b", nil)
			select {
			case <-DirectRoute(conn):
			case <-time.After(directInterval + handshakeWait):
				t.Error("the direct route is not reported")
			}
		})
	}
}

func TestRaftUsesNoTunnel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTriangle(t)
		n.set("a b", net.ErrClosed)
		if _, err := n.dialers["a"].Dial(t.Context(), "b", ProtocolRaft); err == nil {
			t.Error("Dial found a tunnel for Raft")
		}
		if _, err := n.dialers["a"].dialTunnel(t.Context(), "c", tunnelTarget{"b", ProtocolRaft}); err == nil {
			t.Error("a node carries a tunnel for Raft")
		}
	})
}

// Requests retry a dead owner every few milliseconds, which must not flood the other nodes.
func TestTunnelSearchIsRateLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTriangle(t)
		n.set("a b", net.ErrClosed)
		n.set("c b", net.ErrClosed)
		const attempts = 100
		for range attempts {
			if _, err := n.dialers["a"].Dial(t.Context(), "b", ProtocolRequests); err == nil {
				t.Fatal("Dial reached a dead node")
			}
			time.Sleep(tunnelInterval / attempts)
		}
		if got := n.dials.Load(); got != attempts+2 {
			t.Errorf("%d dials, want %d direct ones and the two of one tunnel", got, attempts)
		}
	})
}

func TestTunnelEnds(t *testing.T) {
	for name, end := range map[string]func(n *triangle){
		"carrier closes": func(n *triangle) { n.dialers["c"].Close() },
		"stall":          func(*triangle) { time.Sleep(tunnelStall + time.Second) },
	} {
		synctest.Test(t, func(t *testing.T) {
			n := newTriangle(t)
			n.set("a b", net.ErrClosed)
			conn, err := n.dialers["a"].Dial(t.Context(), "b", ProtocolRequests)
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			end(n)
			if synctest.Wait(); roundTrip(conn) == nil || len(n.dialers["c"].carried) != 0 {
				t.Errorf("%s: the tunnel is still open", name)
			}
		})
	}
}

func FuzzTunnelTarget(f *testing.F) {
	f.Add([]byte{byte(ProtocolRequests), 1, 'b'})
	f.Add([]byte{byte(ProtocolTunnel), 1, 'b'})
	f.Fuzz(func(t *testing.T, data []byte) {
		if to, err := readTunnelTarget(bytes.NewReader(data)); err == nil && (!to.protocol.allowsTunnel() || len(to.node) != int(data[1])) {
			t.Errorf("readTunnelTarget(%q) = %+v", data, to)
		}
	})
}
