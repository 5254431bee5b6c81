package forward

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/link"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// idempotentCalls returns requests that net/http's client would retry by itself.
func idempotentCalls() map[string]*http.Request {
	keyed := httptest.NewRequest("POST", "/", http.NoBody)
	keyed.Header.Set("Idempotency-Key", "k")
	body := httptest.NewRequest("PUT", "/", strings.NewReader("body"))
	body.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(strings.NewReader("body")), nil }
	body.Header.Set("X-Idempotency-Key", "k")
	return map[string]*http.Request{
		"GET": httptest.NewRequest("GET", "/", http.NoBody), "HEAD": httptest.NewRequest("HEAD", "/", nil),
		"POST with a key": keyed, "PUT with a body that can be had again": body,
	}
}

// If a link breaks before the response, the request runs once and its outcome is unknown.
func TestForwardNeverSendsTwice(t *testing.T) {
	for name, r := range idempotentCalls() {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := newHop(t)
				var runs atomic.Int64
				h.handle(func(_ http.ResponseWriter, r *http.Request) {
					if r.URL.Path != "/warm" {
						runs.Add(1)
						h.cut()
					}
				})
				if _, err := h.call(httptest.NewRequest("GET", "/warm", nil)); err != nil {
					t.Fatal(err)
				}
				if _, err := h.call(r); problem.Of(err).Status != http.StatusGatewayTimeout || runs.Load() != 1 {
					t.Errorf("call = %v after %d runs, want status 504 after 1", err, runs.Load())
				}
			})
		})
	}
}

// A link that broke while idle does not fail or delay requests.
func TestBrokenIdleLinkIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHop(t)
		runs := 0
		h.handle(func(http.ResponseWriter, *http.Request) { runs++ })
		began := time.Now()
		for i := range 20 {
			if err := h.post(); err != nil {
				t.Fatalf("call %d = %v", i, err)
			}
			h.cut()
			synctest.Wait()
		}
		if runs != 20 || time.Since(began) != 0 {
			t.Errorf("%d runs in %v, want 20 in no time", runs, time.Since(began))
		}
	})
}

// If the link breaks while the gateway is still reading a small body, nothing has been sent.
func TestUnsentRequestIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHop(t)
		h.handle(func(w http.ResponseWriter, r *http.Request) { io.Copy(w, r.Body) })
		body, feed := io.Pipe()
		time.AfterFunc(time.Millisecond, h.cut)
		time.AfterFunc(2*time.Millisecond, func() { io.WriteString(feed, "body") })
		r := httptest.NewRequest("POST", "/", body)
		r.ContentLength = 4
		resp, err := h.call(r)
		if got, _ := io.ReadAll(resp.Body); err != nil || string(got) != "body" {
			t.Errorf("call = %q, %v, want the body back", got, err)
		}
	})
}

// A retry receives the whole body, even if the rejected attempt is still sending that body.
func TestRetryWhileBodyIsInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHop(t)
		h.there.dispatch = func(_ http.ResponseWriter, r *http.Request, _ record.Target, _ actor.SocketID) error {
			r.Body.Read(make([]byte, 1))
			h.owners.set(link.ShardOwner{Node: "a", Local: true}, true)
			return actor.ErrNotOwner
		}
		var got []byte
		h.here.dispatch = func(_ http.ResponseWriter, r *http.Request, _ record.Target, _ actor.SocketID) (err error) {
			got, err = io.ReadAll(r.Body)
			return err
		}
		body, feed := io.Pipe()
		go func() {
			for range 100 {
				time.Sleep(10 * time.Millisecond)
				io.WriteString(feed, strings.Repeat("0123456789", 100))
			}
			feed.Close()
		}()
		r := httptest.NewRequest("POST", "/", body)
		r.ContentLength = 100_000
		if _, err := h.call(r); err != nil {
			t.Fatal(err)
		}
		if want := strings.Repeat("0123456789", 10_000); string(got) != want {
			t.Errorf("the second owner got %d bytes, want the %d of the body", len(got), len(want))
		}
	})
}

// An unread body must never be parsed as another request.
func TestForwardedBodyThatIsNotRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHop(t)
		var paths []string
		h.there.dispatch = func(w http.ResponseWriter, r *http.Request, _ record.Target, _ actor.SocketID) error {
			paths = append(paths, r.URL.Path)
			if r.URL.Path == "/leaves-body" {
				if err := http.NewResponseController(w).SetReadDeadline(time.Now()); err != nil {
					return err
				}
				io.Copy(io.Discard, r.Body) // the runtime also finishes reading the body
			}
			return nil
		}
		forged := "POST /forged HTTP/1.1\r\nHost: b\r\nContent-Length: 0\r\n\r\n"
		for range 3 {
			for _, length := range []int64{int64(len(forged)), -1} {
				body, feed := io.Pipe()
				defer body.Close()
				time.AfterFunc(10*time.Millisecond, func() { io.WriteString(feed, forged); feed.Close() })
				r := httptest.NewRequest("POST", "/leaves-body", body)
				r.ContentLength = length
				if _, err := h.call(r); err != nil {
					t.Fatal(err)
				}
			}
			if _, err := h.call(httptest.NewRequest("GET", "/next", nil)); err != nil {
				t.Fatal(err)
			}
		}
		if got := strings.Join(paths, " "); got != strings.TrimSpace(strings.Repeat("/leaves-body /leaves-body /next ", 3)) {
			t.Errorf("the owner ran %q", got)
		}
	})
}
