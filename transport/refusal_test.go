package transport

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/transport/gateway"
)

func TestRefusalThroughTheSocket(t *testing.T) {
	worker := func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/worker/refuses":
			http.Error(w, "private", http.StatusConflict)
		case "/worker/page":
			io.WriteString(w, "private")
		case "/worker/stream":
			w.WriteHeader(http.StatusConflict)
			for err := error(nil); err == nil; http.NewResponseController(w).Flush() {
				_, err = io.WriteString(w, "endless ")
			}
		}
	}
	x := newTestServer(t, &fakeDispatcher{}, loopback, ServerConfig{Route: func(r *http.Request) http.Handler {
		if strings.HasPrefix(r.URL.Path, "/worker/") {
			return http.HandlerFunc(worker)
		}
		return nil
	}}, gateway.Config{}, MetricHooks{})
	const offer = "holdfast.v2, holdfast.session.0123456789abcdefghijklmn"
	for _, c := range []struct{ path, origin, want string }{
		{"/objects/ChatRoom/a", "http://node", `H0 {`},
		{"/objects/ChatRom/a", "http://node", `R404 {"problem":"unknown_class","body":"{\"error\":`},
		{"/objects/ChatRoom/a", "http://evil.test", `R403 {"problem":"origin_not_allowed","body":"{\"error\":`},
		{"/worker/refuses", "http://node", `R409 {"problem":"","body":"private\n"}`},
		{"/worker/refuses", "http://evil.test", `R409 {"problem":"","body":""}`},
		{"/worker/page", "http://node", `R200 {"problem":"","body":""}`},
		{"/worker/stream", "http://node", `R409 {"problem":"","body":"endless endless`},
	} {
		ws := x.open(t, c.path, http.Header{"Origin": {c.origin}, "Sec-Websocket-Protocol": {offer + ", holdfast.refusal"}})
		if got := mustRead(t, ws); !strings.HasPrefix(got, c.want) || ws.Subprotocol() != "holdfast.v2" {
			t.Errorf("%s from %s: got %.200s with the subprotocol %q, want %s", c.path, c.origin, got, ws.Subprotocol(), c.want)
		}
		if c.want[0] == 'R' && closeError(t, ws).Code != websocket.ClosePolicyViolation {
			t.Errorf("%s from %s: the close code is not 1008", c.path, c.origin)
		}
		ws.Close()
	}
	_, response, _ := x.tryOpen(t, "/objects/ChatRom/a", http.Header{"Sec-Websocket-Protocol": {offer}})
	defer response.Body.Close()
	if response.StatusCode != http.StatusNotFound {
		t.Errorf("a client that does not ask for it gets status %d, want 404", response.StatusCode)
	}
}
