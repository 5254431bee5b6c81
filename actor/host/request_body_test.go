package host_test

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/actortest"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/hosttest"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/requestmeta"
)

// pipeListener hands out the server's ends of net.Pipe.
type pipeListener struct {
	conns  chan net.Conn
	closed chan struct{}
}

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) Close() error   { close(l.closed); return nil }
func (l *pipeListener) Addr() net.Addr { return &net.UnixAddr{Name: "pipe"} }

// server is an HTTP server for the object "a". It records errors of Dispatch and responds to them
// with 500.
type server struct {
	b    *testNode
	l    *pipeListener
	errs traceLog
}

func serve(b *testNode) *server {
	s := &server{b: b, l: &pipeListener{conns: make(chan net.Conn), closed: make(chan struct{})}}
	h := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := b.Host.Dispatch(w, r, b.thing, actor.SocketID{}); err != nil {
			s.errs.add("%v", err)
			w.WriteHeader(http.StatusInternalServerError)
		}
	})
	srv := &http.Server{Handler: h}
	over := make(chan struct{})
	go func() { defer close(over); _ = srv.Serve(s.l) }()
	b.t.Cleanup(func() { _ = srv.Close(); <-over })
	return s
}

// connect opens a connection and writes the request headers.
func (s *server) connect(head string) net.Conn {
	client, end := net.Pipe()
	s.l.conns <- end
	s.b.t.Cleanup(func() { _ = client.Close() })
	s.write(client, "POST / HTTP/1.1\r\nHost: h\r\n"+head+"\r\n\r\n")
	return client
}

func (s *server) write(c net.Conn, text string) {
	s.b.t.Helper()
	if _, err := io.WriteString(c, text); err != nil {
		s.b.t.Errorf("write to the server: %v", err)
	}
	synctest.Wait()
}

func chunk(data string) string { return fmt.Sprintf("%x\r\n%s\r\n", len(data), data) }

// bodyReadingClass returns a class that records when its handler starts and what it reads.
func bodyReadingClass(d *traceLog) actor.Class {
	return behavior{serve: func(_ actor.State, w http.ResponseWriter, r *http.Request) {
		d.add("start")
		if r.URL.Path == "/ignore" {
			return
		}
		data, err := io.ReadAll(r.Body)
		d.add("%d:%v", len(data), err)
		fmt.Fprint(w, len(data))
	}}.class()
}

func TestBodyOfKnownLengthIsReadBeforeTheEventStarts(t *testing.T) {
	var d traceLog
	inBubble(t, bodyReadingClass(&d), func(b *testNode) {
		s := serve(b)
		c := s.connect("Content-Length: 10")
		s.write(c, "01234")
		advance(4 * time.Second)
		d.want(t, "")
		want(t, "another call is not held up", b.get("/ignore"), "")
		d.want(t, "start")
		s.write(c, "56789")
		d.want(t, "start 10:<nil>")
		resp, err := http.ReadResponse(bufio.NewReader(c), nil)
		if err != nil || resp.StatusCode != http.StatusOK {
			t.Errorf("the response is %v, %v, want 200", resp, err)
		}
	})
}

func TestBodyTimeout(t *testing.T) {
	var d traceLog
	inBubble(t, bodyReadingClass(&d), func(b *testNode) {
		s := serve(b)
		c := s.connect("Content-Length: 10")
		s.write(c, "01234")
		advance(5*time.Second + 5*time.Second/1024 - 1) // the deadline is 5 s plus 1 s per KiB received
		s.errs.want(t, "")
		advance(1)
		s.errs.want(t, actor.ErrBodyTimeout.Error())
		resp, err := http.ReadResponse(bufio.NewReader(c), nil)
		if err != nil || resp.StatusCode != http.StatusInternalServerError || !resp.Close {
			t.Errorf("the response is %v, %v, want 500 and the end of the connection", resp, err)
		}
		if n, err := c.Read(make([]byte, 1)); n != 0 || err == nil {
			t.Errorf("Read after the response = %d, %v, want an end: nobody waits for the rest", n, err)
		}
		d.want(t, "")

		c = s.connect("Content-Length: 10")
		s.write(c, "01234")
		_ = c.Close()
		synctest.Wait()
		if got := s.errs.take(); !strings.HasPrefix(got, actor.ErrBody.Error()) {
			t.Errorf("Dispatch of a body that was interrupted = %q, want %v", got, actor.ErrBody)
		}
		d.want(t, "")
	})
}

func TestChunkedBody(t *testing.T) {
	var d traceLog
	inBubble(t, bodyReadingClass(&d), func(b *testNode) {
		s := serve(b)
		c := s.connect("Transfer-Encoding: chunked")
		s.write(c, chunk("01234"))
		advance(999 * time.Millisecond)
		s.write(c, chunk("56789"))
		advance(999 * time.Millisecond)
		d.want(t, "")
		s.write(c, chunk("")) // the end
		d.want(t, "start 10:<nil>")

		c = s.connect("Transfer-Encoding: chunked")
		s.write(c, chunk("01234"))
		advance(time.Second) // a stalled body is streamed
		d.want(t, "start")
		b.get("/ignore") // the gate is open while the handler waits for more
		d.want(t, "start")
		advance(time.Hour)
		s.write(c, chunk("56789")+chunk(""))
		d.want(t, "10:<nil>")

		c = s.connect("Transfer-Encoding: chunked")
		for range 61 { // a trickling body must not delay the handler indefinitely
			s.write(c, chunk("x"))
			advance(time.Second / 2)
		}
		d.want(t, "start")
		s.write(c, chunk(""))
		d.want(t, "61:<nil>")

		c = s.connect("Transfer-Encoding: chunked")
		s.write(c, chunk("x"))
		advance(time.Second)
		d.want(t, "start")
		_ = c.Close()
		synctest.Wait()
		if got := d.take(); !strings.HasPrefix(got, "1:") || got == "1:<nil>" {
			t.Errorf("a body that was interrupted: %q, want an error after one byte", got)
		}
	})
}

func TestLargeBodyIsStreamed(t *testing.T) {
	const mib = 1 << 20
	var d traceLog
	inBubble(t, bodyReadingClass(&d), func(b *testNode) {
		for name, length := range map[string]int64{"known": 3 * mib, "unknown": -1} {
			body, feed := io.Pipe()
			r := httptest.NewRequest(http.MethodPost, "/", body)
			r.ContentLength = length
			call := b.StartRequest(b.thing, r)
			data := bytes.Repeat([]byte("x"), mib-1)
			_, _ = feed.Write(data)
			synctest.Wait()
			d.want(t, "")
			_, _ = feed.Write([]byte("xx"))
			d.want(t, "start")
			_, _ = feed.Write(data)
			_, _ = feed.Write(data)
			_ = feed.Close()
			b.wantBody(call, name+" length: the call", fmt.Sprint(3*mib-1))
			d.want(t, fmt.Sprintf("%d:<nil>", 3*mib-1))
		}
		// A body of exactly the size limit is read in full.
		exact := bytes.Repeat([]byte("x"), mib)
		b.wantBody(b.StartCall(b.thing, "POST", "/", string(exact)), "1 MiB", fmt.Sprint(mib))
		d.want(t, fmt.Sprintf("start %d:<nil>", mib))

		body, feed := io.Pipe()
		r := httptest.NewRequest(http.MethodPost, "/ignore", body)
		call := b.StartRequest(b.thing, r)
		_, err := feed.Write(make([]byte, 4*mib))
		b.wantBody(call, "a handler that does not read", "")
		want(t, "the client's write fails then", err != nil, true)
	})
}

func TestClientDisconnect(t *testing.T) {
	var d traceLog
	gate := newLatch()
	class := behavior{serve: func(s actor.State, _ http.ResponseWriter, r *http.Request) {
		d.add("%s", r.URL.Path)
		if r.URL.Path == "/wait" {
			err := gate.outside(r.Context(), s)
			d.add("%v:%v", err, r.Context().Err())
		}
	}}.class()
	inBubble(t, class, func(b *testNode) {
		ctx, leave := context.WithCancel(context.Background())
		running := b.StartRequest(b.thing, httptest.NewRequest(http.MethodGet, "/wait", nil).WithContext(ctx))
		synctest.Wait()
		block := b.begin("/wait", "") // also yields
		d.want(t, "/wait /wait")
		leave()
		b.wantErr(running, "the call of a client that left", actor.ErrCallerLeft)
		gate.open()
		// The handler continues after the client disconnects, and its context is not cancelled.
		d.want(t, "<nil>:<nil> <nil>:<nil>")
		b.wantBody(block, "the other call", "")
	})
}

func TestAbandonedRequestIsSkipped(t *testing.T) {
	var d traceLog
	gate := newLatch()
	class := behavior{serve: func(s actor.State, _ http.ResponseWriter, r *http.Request) {
		d.add("%s", r.URL.Path)
		if r.URL.Path == "/block" {
			_ = s.BlockConcurrencyWhile(r.Context(), func(ctx context.Context) error { return gate.outside(ctx, s) })
		}
	}}.class()
	inBubble(t, class, func(b *testNode) {
		b.begin("/block", "")
		ctx, leave := context.WithCancel(context.Background())
		queued := b.StartRequest(b.thing, httptest.NewRequest(http.MethodGet, "/queued", nil).WithContext(ctx))
		last := b.begin("/last", "")
		leave()
		b.wantErr(queued, "the call of a client that left", actor.ErrCallerLeft)
		gate.open()
		b.wantBody(last, "the last call", "")
		d.want(t, "/block /last")
	})
}

func TestSlowReaderOpensTheGate(t *testing.T) {
	var d traceLog
	class := behavior{serve: func(_ actor.State, w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/big" {
			return
		}
		n, err := 0, error(nil)
		for i := 0; i < 64 && err == nil; i++ {
			var m int
			m, err = w.Write(make([]byte, 32<<10))
			n += m
		}
		d.add("%d:%v", n, err)
	}}.class()
	inBubble(t, class, func(b *testNode) {
		w := &slowWriter{take: newLatch()}
		done := make(chan error, 1)
		go func() {
			done <- b.Host.Dispatch(w, httptest.NewRequest(http.MethodGet, "/big", nil), b.thing, actor.SocketID{})
		}()
		synctest.Wait()
		b.wantBody(b.begin("/other", ""), "a call while the writer waits for its reader", "")
		d.want(t, "")
		w.take.open()
		d.want(t, fmt.Sprintf("%d:<nil>", 64*32<<10))
		if err := <-done; err != nil || w.n != 64*32<<10 {
			t.Errorf("Dispatch = %v with %d bytes, want all", err, w.n)
		}

		w = &slowWriter{take: newLatch(), fail: true}
		go func() {
			done <- b.Host.Dispatch(w, httptest.NewRequest(http.MethodGet, "/big", nil), b.thing, actor.SocketID{})
		}()
		synctest.Wait()
		w.take.open() // the disconnect unblocks the handler
		d.want(t, fmt.Sprintf("%d:<nil>", 64*32<<10))
		wantErr(t, "Dispatch to a client that has gone", <-done, nil)
	})
}

// slowWriter is a client that reads nothing until its latch opens.
type slowWriter struct {
	take *latch
	fail bool
	n    int
	h    http.Header
}

func (w *slowWriter) Header() http.Header {
	if w.h == nil {
		w.h = make(http.Header)
	}
	return w.h
}
func (w *slowWriter) WriteHeader(int) {}
func (w *slowWriter) Write(p []byte) (int, error) {
	w.take.wait()
	if w.fail {
		return 0, errors.New("gone")
	}
	w.n += len(p)
	return len(p), nil
}

func TestHeadersAndTrailers(t *testing.T) {
	class := behavior{serve: routes{
		"/plain": func(_ actor.State, w http.ResponseWriter, _ *http.Request) error {
			w.Header().Set("X-A", "1")
			w.WriteHeader(http.StatusEarlyHints) // informational statuses are ignored
			w.WriteHeader(http.StatusAccepted)
			w.WriteHeader(http.StatusTeapot) // too late
			w.Header().Set("X-A", "2")       // too late
			_, err := w.Write([]byte("body"))
			return err
		},
		"/none": func(_ actor.State, w http.ResponseWriter, _ *http.Request) error {
			w.WriteHeader(http.StatusNoContent)
			_, err := w.Write([]byte("body"))
			wantErr(t, "Write with 204", err, http.ErrBodyNotAllowed)
			return nil
		},
		"/trailer": func(_ actor.State, w http.ResponseWriter, _ *http.Request) error {
			w.Header().Set("Trailer", "X-Declared")
			_, _ = w.Write([]byte("body"))
			w.Header().Set("X-Declared", "d")
			w.Header().Set(http.TrailerPrefix+"X-Late", "l")
			return nil
		},
	}.serve}.class()
	inBubble(t, class, func(b *testNode) {
		resp, body, _ := b.begin("/plain", "").Wait()
		want(
			t, "plain",
			fmt.Sprintf("%d %s %s %s", resp.StatusCode, resp.Header.Get("X-A"), resp.Header.Get("Content-Length"), body),
			"202 1 4 body",
		)
		resp, body, _ = b.begin("/none", "").Wait()
		want(t, "none", fmt.Sprintf("%d %q", resp.StatusCode, body), `204 ""`)

		s := serve(b)
		c, end := net.Pipe()
		s.l.conns <- end
		go func() { _, _ = io.WriteString(c, "GET /trailer HTTP/1.1\r\nHost: h\r\n\r\n") }()
		resp, err := http.ReadResponse(bufio.NewReader(c), nil)
		if err != nil {
			t.Fatal(err)
		}
		data, _ := io.ReadAll(resp.Body)
		want(t, "trailer", fmt.Sprint(string(data), resp.Trailer.Get("X-Declared"), resp.Trailer.Get("X-Late")), "bodydl")
		_ = c.Close()
	})
}

// When memory runs out, the budget evicts request bodies of the client that uses the most memory.
// Other clients are unaffected.
func TestBudgetEvictsBodiesOfLargestConsumer(t *testing.T) {
	const size = 512 << 10
	hold := newLatch()
	ran := 0
	class := behavior{serve: func(_ actor.State, _ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/hold" {
			hold.wait()
			return
		}
		ran++
	}}.class()
	cfg := host.Config{Classes: map[string]actor.Class{"Thing": class}, Budget: membudget.New(2 << 20)}
	inBubbleWith(t, cfg, func(b *testNode) {
		send := func(from string, length int64, body io.Reader) *hosttest.Call {
			r := httptest.NewRequest(http.MethodPost, "/", body).WithContext(requestmeta.WithClientIP(context.Background(), netip.MustParseAddr(from)))
			r.ContentLength = length
			c := b.StartRequest(b.thing, r)
			advance(2 * time.Second) // the last ones have to wait for room
			return c
		}
		b.begin("/hold", "")
		honest := send("192.0.2.1", size, strings.NewReader(strings.Repeat("x", size)))
		var greedy []*hosttest.Call
		for range 6 {
			greedy = append(greedy, send("192.0.2.2", size, strings.NewReader(strings.Repeat("x", size))))
		}
		if held := b.Host.BudgetUsed(); held > 2<<20 {
			t.Errorf("%d bytes are held, want at most %d", held, 2<<20)
		}
		hold.open()
		synctest.Wait()
		b.wantBody(honest, "a request from another client", "")
		gone := 0
		for _, c := range greedy {
			if err := c.Err(); errors.Is(err, actor.ErrOverloaded) {
				gone++
			} else if err != nil {
				t.Errorf("a request of the largest consumer = %v, want a response or ErrOverloaded", err)
			}
		}
		if gone == 0 || gone == len(greedy) || ran+gone != len(greedy)+1 {
			t.Errorf("%d calls ran and %d of %d had to give way, want some and not all", ran, gone, len(greedy))
		}
		want(t, "bytes", b.Host.BudgetUsed(), int64(0))
	})
}

// When memory runs out, responses that the client is not reading are aborted. Their handlers continue.
func TestBudgetEvictsResponsesOfLargestConsumer(t *testing.T) {
	const size = 1 << 20
	class := behavior{serve: func(_ actor.State, w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write(make([]byte, size))
	}}.class()
	cfg := host.Config{Classes: map[string]actor.Class{"Thing": class}, Budget: membudget.New(4 << 20)}
	inBubbleWith(t, cfg, func(b *testNode) {
		s := serve(b)
		var conns []net.Conn
		for range 8 {
			conns = append(conns, s.connect("Content-Length: 0"))
			synctest.Wait()
		}
		if held := b.Host.BudgetUsed(); held > 4<<20 {
			t.Errorf("%d bytes are held, want at most %d", held, 4<<20)
		}
		whole := 0
		for _, c := range conns {
			resp, err := http.ReadResponse(bufio.NewReader(c), nil)
			if err != nil {
				continue
			}
			n, err := io.Copy(io.Discard, resp.Body)
			if err == nil && n == size {
				whole++
			}
		}
		if whole == 0 || whole > 4 {
			t.Errorf("%d of %d responses came whole, want some and at most 4", whole, len(conns))
		}
		synctest.Wait()
		want(t, "bytes", b.Host.BudgetUsed(), int64(0))
	})
}

// The handler reads a long body on a second goroutine, and then waits until its caller disconnects.
func TestBodyAndCallerOutsideOfTheEvent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var read atomic.Int64
		left, leave := context.WithCancel(t.Context())
		defer leave()
		n := hosttest.New(t, host.Config{Classes: map[string]actor.Class{"A": {New: func(context.Context, actor.State) (http.Handler, error) {
			return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				host.WhenCallerLeaves(w, leave)
				_, stream, _ := host.BodyOf(r)
				go func() {
					count, _ := io.Copy(io.Discard, stream)
					read.Store(count)
				}()
				<-left.Done()
			}), nil
		}}}})
		ctx, cancel := context.WithCancel(t.Context())
		n.StartRequest(n.Target("A", "a"), httptest.NewRequestWithContext(ctx, "POST", "/", bytes.NewReader(make([]byte, 3<<20))))
		synctest.Wait()
		if read.Load() != 3<<20 || left.Err() != nil {
			t.Errorf("%d bytes were read, and the caller has left: %v", read.Load(), left.Err())
		}
		cancel()
		synctest.Wait()
		if left.Err() == nil {
			t.Error("the handler is not notified that its caller has left")
		}
	})
}

// The request that calls Reload completes, and the next one starts a new activation.
func TestStateReload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := actortest.NewObject(t, actor.Class{New: func(_ context.Context, state actor.State) (http.Handler, error) {
			calls := 0
			return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				if calls++; calls == 2 {
					host.StateOf(state).Reload()
					time.Sleep(time.Second)
				}
				fmt.Fprint(w, calls)
			}), nil
		}}, nil)
		for _, want := range []string{"1", "2", "1"} {
			if _, got, err := o.Call("GET", "/", ""); got != want || err != nil {
				t.Errorf("Call = %q, %v, want %q", got, err, want)
			}
		}
	})
}
