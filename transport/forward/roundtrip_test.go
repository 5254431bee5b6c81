package forward

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/link"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// singleWriteConn fails all writes after the first.
type singleWriteConn struct {
	net.Conn
	writes atomic.Int64
}

func (c *singleWriteConn) Write(p []byte) (int, error) {
	if c.writes.Add(1) > 1 {
		return 0, net.ErrClosed
	}
	return c.Conn.Write(p)
}

func TestResponseIsReadAfterBodyWriteFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHop(t)
		h.there.dispatch = func(w http.ResponseWriter, _ *http.Request, _ record.Target, _ actor.SocketID) error {
			w.WriteHeader(http.StatusForbidden)
			return nil
		}
		dial := h.router.Client.pool.dial
		h.router.Client.pool.dial = func(ctx context.Context, node string) (net.Conn, error) {
			conn, err := dial(ctx, node)
			return &singleWriteConn{Conn: conn}, err
		}
		for range 3 {
			r := httptest.NewRequest("POST", "/", strings.NewReader(strings.Repeat("b", 100_000)))
			if resp, err := h.call(r); err != nil || resp.StatusCode != http.StatusForbidden {
				t.Errorf("call = %d, %v, want 403", resp.StatusCode, err)
			}
		}
	})
}

// An error reading the body aborts the request. Otherwise the owner would wait for the rest of the
// body.
func TestForwardedBodyThatFails(t *testing.T) {
	for name, length := range map[string]int64{"with the head": 100, "after the head": 100_000, "in chunks": -1} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := newHop(t)
				h.there.dispatch = func(_ http.ResponseWriter, r *http.Request, _ record.Target, _ actor.SocketID) error {
					_, err := io.Copy(io.Discard, r.Body)
					return err
				}
				body, feed := io.Pipe()
				go func() {
					io.WriteString(feed, "some of it")
					feed.CloseWithError(problem.ErrBodySlow)
				}()
				r := httptest.NewRequest("POST", "/", body)
				r.ContentLength = length
				_, err := h.call(r)
				if want := map[bool]int{
					true:  http.StatusRequestTimeout,
					false: http.StatusGatewayTimeout,
				}[length == 100]; problem.Of(err).Status != want {
					t.Errorf("call = %v, want what gives %d", err, want)
				}
			})
		})
	}
}

func TestConnectionReuse(t *testing.T) {
	h := newHop(t)
	h.there.dispatch = func(w http.ResponseWriter, r *http.Request, _ record.Target, _ actor.SocketID) error {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			return err
		}
		switch r.URL.Path {
		case "/fails":
			return actor.ErrMailboxFull
		case "/streams":
			w.Header().Set("Trailer", "T")
			w.Write(body)
			w.(http.Flusher).Flush()
			w.Header().Set("T", r.Trailer.Get("T"))
		default:
			w.Write(body)
		}
		return nil
	}
	post := func(path string, length int) {
		text := strings.Repeat("b", length)
		resp, err := h.call(httptest.NewRequest("POST", path, strings.NewReader(text)))
		if err != nil {
			t.Fatal(err)
		}
		if got, _ := io.ReadAll(resp.Body); string(got) != text {
			t.Errorf("POST %s of %d bytes gives %d", path, length, len(got))
		}
	}
	for range 3 {
		post("/", 0)
		post("/", 100)
		post("/streams", 100)
		if _, err := h.call(httptest.NewRequest("HEAD", "/", http.NoBody)); err != nil {
			t.Error(err)
		}
		if _, err := h.call(httptest.NewRequest("GET", "/fails", http.NoBody)); !errors.Is(err, actor.ErrMailboxFull) {
			t.Errorf("call = %v, want ErrMailboxFull", err)
		}
		leaving := httptest.NewRequest("GET", "/", http.NoBody)
		leaving.Header.Set("Connection", "close") // hop-by-hop
		if _, err := h.call(leaving); err != nil {
			t.Error(err)
		}
	}
	h.mu.Lock()
	if dialled := len(h.conns) / 2; dialled != 1 {
		t.Errorf("%d connections were dialled for 18 calls in turn, want 1", dialled)
	}
	h.mu.Unlock()
	for range 3 { // reuse is not checked here, because it depends on when the body sender finishes
		post("/", 10_000)
		post("/streams", 10_000)
		chunked := httptest.NewRequest("POST", "/streams", io.NopCloser(strings.NewReader("b")))
		chunked.ContentLength, chunked.Trailer = -1, http.Header{"T": {"end"}}
		if resp, err := h.call(chunked); err != nil || resp.Trailer.Get("T") != "end" {
			t.Errorf("chunked: trailer %v, %v, want T: end", resp.Trailer, err)
		}
	}
}

// A body too large to buffer must not be consumed by an attempt that is rejected.
func TestLargeBodyWaitsForContinue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHop(t)
		h.there.dispatch = func(http.ResponseWriter, *http.Request, record.Target, actor.SocketID) error {
			h.owners.set(link.ShardOwner{Node: "a", Local: true}, true)
			return actor.ErrNotOwner
		}
		var got int64
		var text *strings.Reader
		h.here.dispatch = func(_ http.ResponseWriter, r *http.Request, _ record.Target, _ actor.SocketID) (err error) {
			synctest.Wait()
			if text.Len() != 3*replayBytes {
				t.Errorf("%d bytes of the body were taken for an owner that rejected", 3*replayBytes-text.Len())
			}
			got, err = io.Copy(io.Discard, r.Body)
			return err
		}
		for _, length := range []int64{3 * replayBytes, -1} {
			h.owners.set(link.ShardOwner{Node: "b"}, true)
			text = strings.NewReader(strings.Repeat("b", 3*replayBytes))
			r := httptest.NewRequest("POST", "/", text)
			r.ContentLength = length
			if _, err := h.call(r); err != nil || got != 3*replayBytes {
				t.Errorf("length %d: call = %v with %d bytes at the second owner, want %d", length, err, got, 3*replayBytes)
			}
		}
	})
}

// failingWriter simulates a disconnected client.
type failingWriter struct{ http.ResponseWriter }

func (failingWriter) Write([]byte) (int, error) { return 0, net.ErrClosed }

// A connection is not reused if it has unread data or the owner is about to close it.
func TestDirtyConnectionIsNotReused(t *testing.T) {
	for name, response := range map[string]string{
		"a part is to come":       "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\npart",
		"the owner will close it": "HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n",
		"more than was asked for": plainResponse + "HTTP/1.1 ",
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				dialled, dropped := 0, make(chan struct{})
				router, target := rawOwner(t, func(n int, conn net.Conn, r *bufio.Reader) {
					dialled = n + 1
					if !readCall(t, r) {
						return
					}
					if n > 0 {
						io.WriteString(conn, plainResponse)
						return
					}
					io.WriteString(conn, response)
					if readCall(t, r) {
						t.Error("the connection carried another call")
					}
					close(dropped)
				})
				for i := range 2 {
					w := failingWriter{httptest.NewRecorder()}
					if err := router.Dispatch(w, httptest.NewRequest("GET", "/", nil), target, actor.SocketID{}); err != nil {
						t.Errorf("call %d = %v", i, err)
					}
				}
				<-dropped
				if dialled != 2 {
					t.Errorf("%d connections were dialled, want 2", dialled)
				}
			})
		})
	}
}

func TestResponseHeaderLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sent := 0
		router, target := rawOwner(t, func(_ int, conn net.Conn, r *bufio.Reader) {
			if !readCall(t, r) {
				return
			}
			piece := strings.Repeat("HTTP/1.1 103 Early Hints\r\nX: y\r\n\r\n", 1000)
			for {
				n, err := io.WriteString(conn, piece)
				if sent += n; err != nil {
					return
				}
			}
		})
		err := router.Dispatch(httptest.NewRecorder(), httptest.NewRequest("GET", "/", nil), target, actor.SocketID{})
		if !errors.Is(err, actor.ErrOutcomeUnknown) || !errors.Is(err, errHeadersTooLarge) {
			t.Errorf("call = %v, want ErrOutcomeUnknown and errHeadersTooLarge", err)
		}
		synctest.Wait()
		if sent > maxHeaderBytes+readBytes {
			t.Errorf("%d bytes of the head were read, want at most %d", sent, maxHeaderBytes)
		}
	})
}

// halfCloseConn records whether CloseWrite was called.
type halfCloseConn struct {
	net.Conn
	half *atomic.Bool
}

func (c *halfCloseConn) CloseWrite() error {
	c.half.Store(true)
	return nil
}

// If the body is unread, the server half-closes the connection first. A full close would send a TCP
// reset, which could discard the response.
func TestUnreadBodyHalfCloses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHop(t)
		h.there.dispatch = func(http.ResponseWriter, *http.Request, record.Target, actor.SocketID) error { return nil }
		var half atomic.Bool
		h.router.Client.pool.dial = func(context.Context, string) (net.Conn, error) {
			mine, theirs := net.Pipe()
			h.server.Accept(&halfCloseConn{theirs, &half})
			return mine, nil
		}
		r := httptest.NewRequest("POST", "/", strings.NewReader(strings.Repeat("b", replayBytes)))
		if _, err := h.call(r); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if !half.Load() {
			t.Error("the connection was closed at once, want for writing first")
		}
	})
}

// rawSecureOwner returns a client for a TLS peer that closes each connection after one request.
func rawSecureOwner(t *testing.T, runs *atomic.Int64, closed chan<- struct{}) *Client {
	t.Helper()
	key, err := link.NewCredentials(bytes.Repeat([]byte{1}, link.MinClusterKeyBytes))
	if err != nil {
		t.Fatal(err)
	}
	peerLink := link.New(key, nil, slog.New(slog.DiscardHandler))
	peerLink.Handle(link.ProtocolHTTP, func(conn net.Conn) {
		if readCall(t, bufio.NewReader(conn)) {
			runs.Add(1)
			io.WriteString(conn, plainResponse)
		}
		conn.Close()
		closed <- struct{}{}
	})
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	wg.Go(func() { _ = peerLink.Serve(listener) })
	peers := NewClient(func(ctx context.Context, _ string) (net.Conn, error) {
		return peerLink.Dial(ctx, listener.Addr().String(), link.ProtocolHTTP)
	})
	t.Cleanup(func() {
		peers.Close()
		_ = peerLink.Close()
		wg.Wait()
	})
	return peers
}

// The peer's close of an idle TLS connection is detected before reuse.
func TestClosedIdleConnectionIsDetected(t *testing.T) {
	var runs atomic.Int64
	closed := make(chan struct{}, 1)
	peers := rawSecureOwner(t, &runs, closed)
	ids := record.NewIDSource([]byte("secret"), "C")
	id, _ := ids.Named("x")
	for i := range 10 {
		r := httptest.NewRequest("POST", "/", http.NoBody)
		if err := peers.forward(httptest.NewRecorder(), r, record.Target{Class: "C", ID: id}, actor.SocketID{}, "b", func() {}); err != nil {
			t.Fatalf("call %d = %v", i, err)
		}
		<-closed
		peers.pool.mu.Lock()
		idle := peers.pool.idle["b"]
		peers.pool.mu.Unlock()
		for late := time.Now().Add(10 * time.Second); len(idle) > 0 && idle[len(idle)-1].reusable(); runtime.Gosched() {
			if time.Now().After(late) {
				t.Fatal("the end of the connection is not seen")
			}
		}
	}
	if runs.Load() != 10 {
		t.Errorf("%d runs, want 10", runs.Load())
	}
}
