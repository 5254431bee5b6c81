package transport

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/gateway"
)

// A middleware can respond itself or pass a WebSocket on to an object.
func TestRoute(t *testing.T) {
	s := &fakeDispatcher{}
	passes := func(w http.ResponseWriter, r *http.Request) {
		r.Header.Set("Upgrade", "websocket")
		target := record.Target{Class: "ChatRoom", ID: lobby()}
		first, err := gateway.ClaimUpgrade(r, target, "ChatRoom")
		second, again := gateway.ClaimUpgrade(r, target, "ChatRoom")
		if err != nil || again != nil || first == (actor.SocketID{}) || second != (actor.SocketID{}) {
			t.Errorf("ClaimUpgrade = %v, %v, then %v, %v, want one socket", first, err, second, again)
		}
		if err := s.Dispatch(w, r, target, first); err != nil {
			t.Error(err)
		}
	}
	handler := func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/worker/pass":
			passes(w, r)
		case "/worker/lies":
			w.WriteHeader(http.StatusSwitchingProtocols)
		default:
			body, _ := io.ReadAll(r.Body)
			_, _ = fmt.Fprintf(w, "%s %s", r.URL.RequestURI(), body)
		}
	}
	front := func(r *http.Request) http.Handler {
		if !strings.HasPrefix(r.URL.Path, "/worker/") && r.URL.Path != clientModulePath {
			return nil
		}
		return http.HandlerFunc(handler)
	}
	x := newTestServer(t, s, loopback, ServerConfig{Route: front}, gateway.Config{}, MetricHooks{})
	if resp, body := x.do(t, "POST", "/worker/a%2Fb//c?d", strings.NewReader("text")); body != "/worker/a%2Fb//c?d text" {
		t.Errorf("the middleware responds with %d %q", resp.StatusCode, body)
	}
	if _, body := x.do(t, "GET", clientModulePath, nil); !strings.Contains(body, "export class Client") {
		t.Errorf("the middleware hides the client module: %.50q", body)
	}
	c := x.open(t, "/worker/pass", nil)
	if err := c.WriteMessage(websocket.TextMessage, []byte("hello")); err != nil {
		t.Fatal(err)
	}
	s.until(t, "the object got the message", func() bool { return len(s.in) == 1 && string(s.in[0].Data) == "hello" })
	s.gateway.Deliver(lobby(), text("hi"))
	if got := mustRead(t, c); got != "hi" {
		t.Errorf("the client got %q, want %q", got, "hi")
	}
	s.gateway.Deliver(lobby(), record.Frame{Kind: record.FrameClose, Socket: s.socket(t, 0), Code: websocket.CloseAbnormalClosure})
	if _, _, err := c.ReadMessage(); !websocket.IsCloseError(err, websocket.CloseAbnormalClosure) {
		t.Errorf("a socket that the object breaks off ends with %v, want 1006", err)
	}
	for path, want := range map[string]int{"/worker/rejects": http.StatusOK, "/worker/lies": http.StatusInternalServerError} {
		if _, resp, err := x.tryOpen(t, path, nil); err == nil || resp.StatusCode != want {
			t.Errorf("a socket at %s: %v, %v, want %d", path, resp, err, want)
		}
	}
	if resp, _ := x.do(t, "GET", "/worker/lies", nil); resp.StatusCode < http.StatusInternalServerError {
		t.Errorf("101 without a request for a socket got response %d, want an error", resp.StatusCode)
	}
}

// A middleware is responsible for its own origin checks.
func TestRouteReceivesCrossOriginRequests(t *testing.T) {
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Access-Control-Allow-Origin", r.Header.Get("Origin"))
		w.WriteHeader(http.StatusAccepted)
	})
	front := func(r *http.Request) http.Handler {
		if strings.HasPrefix(r.URL.Path, "/objects/") {
			return nil
		}
		return handler
	}
	cfg := ServerConfig{Route: front, Origins: []string{"https://trusted.example"}}
	x := newTestServer(t, &fakeDispatcher{}, loopback, cfg, gateway.Config{}, MetricHooks{})
	const crossSite = "Sec-Fetch-Site: cross-site\nOrigin: https://page.example\nAccess-Control-Request-Method: POST\n"
	for _, method := range []string{"OPTIONS", "POST", "GET"} {
		resp, _ := x.browse(t, browserRequest{method: method, header: crossSite}, "/worker")
		if got := resp.Header.Get("Access-Control-Allow-Origin"); resp.StatusCode != http.StatusAccepted || got != "https://page.example" {
			t.Errorf("%s of a page of another origin = %d, which %q may read; want the middleware's response", method, resp.StatusCode, got)
		}
		resp, _ = x.browse(t, browserRequest{method: method, header: crossSite}, "/objects/ChatRoom/lobby/")
		if resp.StatusCode != http.StatusForbidden {
			t.Errorf("%s for an object by such a page = %d, want 403", method, resp.StatusCode)
		}
	}
}

func TestRouteGetsNoRetryOfUnknownOutcome(t *testing.T) {
	accept := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusAccepted) })
	cfg := ServerConfig{Route: func(*http.Request) http.Handler { return accept }}
	x := newTestServer(t, &fakeDispatcher{}, loopback, cfg, gateway.Config{}, MetricHooks{})
	for key, want := range map[string]int{"k": 202, "not, a key": 202, "k;t=1": 202, "k;retry": 409, "k;t=1;retry": 409} {
		resp, _ := x.browse(t, browserRequest{method: "POST", header: "Idempotency-Key: " + key + "\n"}, "/")
		if resp.StatusCode != want || resp.Header.Get("Holdfast-Source") != "" {
			t.Errorf("key %s: status %d with %v, want %d and no Holdfast-Source", key, resp.StatusCode, resp.Header, want)
		}
	}
}
