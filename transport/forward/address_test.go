package forward

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/requestmeta"
)

func TestForwardPreservesClientIP(t *testing.T) {
	for remote, want := range map[string]string{"203.0.113.9:5": "203.0.113.9", "[2001:db8:2:3:4::5]:6": "2001:db8:2:3::", "": "invalid IP"} {
		h := newHop(t)
		h.there.dispatch = func(w http.ResponseWriter, r *http.Request, _ record.Target, _ actor.SocketID) error {
			_, err := io.WriteString(w, requestmeta.ClientIP(r.Context()).String())
			return err
		}
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "/", http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		r.RemoteAddr = remote
		resp, err := h.call(r)
		if err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if err != nil || string(got) != want {
			t.Errorf("the owner takes a call of %q for one of %q, %v, want %q", remote, got, err, want)
		}
	}
}

// User text that looks like HTML must not be served as HTML.
func TestForwardPreventsContentSniffing(t *testing.T) {
	h := newHop(t)
	h.there.dispatch = func(w http.ResponseWriter, r *http.Request, _ record.Target, _ actor.SocketID) error {
		if r.URL.Path == "/typed" {
			w.Header().Set("Content-Type", "text/html")
		}
		_, err := io.WriteString(w, "<html><script>alert(1)</script>")
		return err
	}
	for path, want := range map[string]string{"/": "text/plain; charset=utf-8", "/typed": "text/html"} {
		resp, err := h.call(httptest.NewRequest(http.MethodGet, path, nil))
		if err != nil {
			t.Fatal(err)
		}
		if got := resp.Header.Get("Content-Type"); got != want {
			t.Errorf("%s through another node is %s, want %s", path, got, want)
		}
	}
}
