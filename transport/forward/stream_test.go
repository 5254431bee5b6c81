package forward

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/link"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

func TestBodiesOfAllSizes(t *testing.T) {
	h := newHop(t)
	h.handle(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Trailer", "T")
		io.Copy(w, r.Body)
		w.Header().Set("T", "got "+r.Trailer.Get("T"))
	})
	for _, size := range []int{0, 1, smallBytes, smallBytes + 1, segmentBytes, windowBytes, windowBytes + 1, 5*windowBytes + 7} {
		body := make([]byte, size)
		for i := range body {
			body[i] = byte(i % 251)
		}
		for _, known := range []bool{true, false} {
			r, trailer := httptest.NewRequest("POST", "/", bytes.NewReader(body)), "got "
			if !known {
				r.ContentLength, r.Trailer, trailer = -1, http.Header{"T": {"end"}}, "got end"
			}
			resp, err := h.call(r)
			if got, _ := io.ReadAll(resp.Body); err != nil || !bytes.Equal(got, body) || resp.Trailer.Get("T") != trailer {
				t.Errorf("echo of %d bytes, length known %t = %d bytes, trailer %v, %v", size, known, len(got), resp.Trailer, err)
			}
		}
	}
	if h.dialed() != 1 {
		t.Errorf("%d connections were dialed, want 1", h.dialed())
	}
}

func TestBurstSharesOneConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHop(t)
		h.latency.Store(int64(time.Millisecond))
		h.handle(func(w http.ResponseWriter, r *http.Request) { io.WriteString(w, r.URL.RawQuery) })
		const requests = 2000
		var wg sync.WaitGroup
		for i := range requests {
			wg.Go(func() {
				want := strconv.Itoa(i)
				resp, err := h.call(httptest.NewRequest("GET", "/?"+want, nil))
				if got, _ := io.ReadAll(resp.Body); err != nil || string(got) != want {
					t.Errorf("request %s got %q, %v", want, got, err)
				}
			})
		}
		wg.Wait()
		if h.dialed() != 1 || h.writes.Load() > requests/100 {
			t.Errorf("%d responses took %d connections and %d writes, want 1 and at most %d", requests, h.dialed(), h.writes.Load(), requests/100)
		}
	})
}

// stalledClient is a client that does not read its response.
type stalledClient struct {
	*httptest.ResponseRecorder

	disconnected context.Context
	disconnect   context.CancelFunc
}

func newStalledClient() *stalledClient {
	ctx, cancel := context.WithCancel(context.Background())
	return &stalledClient{httptest.NewRecorder(), ctx, cancel}
}

func (c *stalledClient) Write([]byte) (int, error) {
	<-c.disconnected.Done()
	return 0, io.ErrClosedPipe
}

func (c *stalledClient) SetWriteDeadline(time.Time) error {
	c.disconnect()
	return nil
}

// endless is a reader and a handler that produce data forever, and count it.
type endless struct{ bytes atomic.Int64 }

func (e *endless) Read(p []byte) (int, error) {
	e.bytes.Add(int64(len(p)))
	return len(p), nil
}

func TestStalledBodiesDelayNoOtherRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHop(t)
		var upload, download endless
		h.handle(func(w http.ResponseWriter, r *http.Request) {
			switch r.URL.Path {
			case "/download":
				io.Copy(w, &download)
			case "/upload":
				r.Body.Read(make([]byte, 1))
				<-r.Context().Done()
			}
		})
		const streams = 20
		client := newStalledClient()
		var wg sync.WaitGroup
		for range streams {
			wg.Go(func() {
				w := &stalledClient{httptest.NewRecorder(), client.disconnected, client.disconnect}
				h.dispatch(w, httptest.NewRequest("GET", "/download", nil))
			})
			wg.Go(func() { h.call(httptest.NewRequestWithContext(client.disconnected, "POST", "/upload", &upload)) })
		}
		time.Sleep(time.Minute)
		began := time.Now()
		if err := h.post(); err != nil || time.Since(began) > 0 {
			t.Errorf("call beside stalled bodies = %v after %v, want a response at once", err, time.Since(began))
		}
		for name, moved := range map[string]int64{"uploads": upload.bytes.Load(), "downloads": download.bytes.Load()} {
			if moved < streams*windowBytes || moved > streams*(windowBytes+2*segmentBytes) {
				t.Errorf("%d stalled %s took %d bytes, want about %d each", streams, name, moved, windowBytes)
			}
		}
		client.disconnect()
		wg.Wait()
	})
}

// On a slow link, a small response waits for a limited amount of other responses' data.
func TestLargeBodiesDelayOthersLittle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHop(t)
		h.latency.Store(int64(time.Millisecond)) // per write of 64 KiB
		h.handle(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodGet {
				io.Copy(w, new(endless))
			}
		})
		ctx, cancel := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		for range 200 {
			wg.Go(func() {
				h.dispatch(&httptest.ResponseRecorder{}, httptest.NewRequestWithContext(ctx, "GET", "/", nil))
			})
		}
		time.Sleep(50 * time.Millisecond)
		began := time.Now()
		if err := h.post(); err != nil || time.Since(began) > 10*time.Millisecond {
			t.Errorf("call beside 200 downloads = %v after %v, want a response within 10 ms", err, time.Since(began))
		}
		cancel()
		wg.Wait()
	})
}

func TestMemoryLimitEvictsUnreadResponses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHop(t)
		budget := membudget.New(10 * windowBytes)
		peers := NewClient(h.dial, budget)
		defer budget.Close()
		defer peers.Close()
		h.router = NewRouter(Config{Local: h.here, Resolver: h.owners, Client: peers})
		h.handle(func(w http.ResponseWriter, _ *http.Request) { io.Copy(w, new(endless)) })
		var wg sync.WaitGroup
		defer wg.Wait()
		for range 40 {
			client := newStalledClient()
			defer client.disconnect()
			wg.Go(func() { h.dispatch(client, httptest.NewRequest("GET", "/", nil)) })
		}
		time.Sleep(time.Second)
		if budget.Total() > budget.Limit() || budget.Evictions() < 30 {
			t.Errorf("%d of %d bytes are in use after %d evictions, want at least 30", budget.Total(), budget.Limit(), budget.Evictions())
		}
	})
}

// The client learns why its body was rejected, as it would from a local object.
func TestBodyReadError(t *testing.T) {
	for name, length := range map[string]int64{"small": 100, "large": 100_000, "unknown length": -1} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := newHop(t)
				h.there.dispatch = func(_ http.ResponseWriter, r *http.Request, _ record.Target, _ actor.SocketID) error {
					if _, err := io.Copy(io.Discard, r.Body); err != nil {
						return actor.ErrBody
					}
					return nil
				}
				r := httptest.NewRequest("POST", "/", io.MultiReader(strings.NewReader("some"), iotest.ErrReader(problem.ErrBodySlow)))
				r.ContentLength = length
				if _, err := h.call(r); problem.Of(err).Status != http.StatusRequestTimeout {
					t.Errorf("call = %v, want status 408", err)
				}
			})
		})
	}
}

// uploader is a client whose connection carries the request body.
type uploader struct {
	*httptest.ResponseRecorder

	conn   net.Conn
	cancel context.CancelFunc
}

// Read cancels the request if it fails, as net/http does.
func (u uploader) Read(p []byte) (int, error) {
	n, err := u.conn.Read(p)
	if err != nil {
		u.cancel()
	}
	return n, err
}

func (u uploader) SetReadDeadline(t time.Time) error { return u.conn.SetReadDeadline(t) }

// The gateway reads a small body before it forwards the request, so it must enforce the upload rate.
func TestSlowSmallBodyTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		body, feed := net.Pipe()
		var wg sync.WaitGroup
		defer wg.Wait()
		defer body.Close()
		wg.Go(func() {
			for err := error(nil); err == nil; time.Sleep(time.Second) {
				_, err = io.WriteString(feed, "b")
			}
		})
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		client := uploader{httptest.NewRecorder(), body, cancel}
		r := httptest.NewRequestWithContext(ctx, "POST", "/", client)
		r.ContentLength = smallBytes
		began := time.Now()
		err := newHop(t).dispatch(client, r)
		if problem.Of(err).Status != http.StatusRequestTimeout || time.Since(began) > 6*time.Second {
			t.Errorf("call = %v after %v, want status 408 after about 5 s", err, time.Since(began))
		}
	})
}

func TestShortBodyIsNotComplete(t *testing.T) {
	h := newHop(t)
	h.handle(func(_ http.ResponseWriter, r *http.Request) {
		if _, err := io.ReadAll(r.Body); !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("reading a truncated body = %v, want ErrUnexpectedEOF", err)
		}
	})
	r := httptest.NewRequest("POST", "/", strings.NewReader("some"))
	r.ContentLength = 100_000
	if _, err := h.call(r); err != nil {
		t.Error(err)
	}
}

// A body too large to buffer must not be consumed by an attempt that is rejected.
func TestRejectionLeavesLargeBodyUnread(t *testing.T) {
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

// A request that fails on the owner does not affect the link or the requests beside it.
func TestFailedResponse(t *testing.T) {
	huge := strings.Repeat("h", maxHeaderBytes)
	for name, tt := range map[string]struct {
		handler http.HandlerFunc
		want    error
	}{
		"panic":             {func(http.ResponseWriter, *http.Request) { panic("bug") }, actor.ErrOutcomeUnknown},
		"headers too large": {func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("X", huge) }, actor.ErrOutcomeUnknown},
		"abort after headers": {func(w http.ResponseWriter, _ *http.Request) {
			w.(http.Flusher).Flush()
			panic(http.ErrAbortHandler)
		}, http.ErrAbortHandler},
		"trailer too large": {func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusOK)
			w.Header().Set(http.TrailerPrefix+"X", huge)
		}, http.ErrAbortHandler},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHop(t)
			h.handle(tt.handler)
			for range 2 {
				if err := h.post(); !errors.Is(err, tt.want) || h.dialed() != 1 {
					t.Errorf("call = %v on connection %d, want %v on the first", err, h.dialed(), tt.want)
				}
			}
		})
	}
}

func TestRequestHeaderLimit(t *testing.T) {
	r := httptest.NewRequest("GET", "/", nil)
	r.Header.Set("X", strings.Repeat("h", maxHeaderBytes))
	if _, err := newHop(t).call(r); !errors.Is(err, actor.ErrRejected) {
		t.Errorf("call = %v, want ErrRejected", err)
	}
}
