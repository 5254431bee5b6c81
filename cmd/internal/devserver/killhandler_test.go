package devserver

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestKillHandler(t *testing.T) {
	const host, page = "127.0.0.1:4000", "http://127.0.0.1:8080"
	f := newFakeCluster(t, io.Discard)
	h := &KillHandler{Cluster: f.Cluster, Host: host, Origins: []string{page}, Lifetime: t.Context()}
	gone, cancel := context.WithCancel(t.Context()) // a page that was closed must not leave its node down
	cancel()
	check := func(name, method, host, origin, node string, want int, wantEvents string) {
		t.Helper()
		r, w := httptest.NewRequestWithContext(gone, method, "http://"+host+"/kill?node="+node, nil), httptest.NewRecorder()
		if origin != "" {
			r.Header.Set("Origin", origin)
		}
		h.ServeHTTP(w, r)
		if events := f.events(); w.Code != want || events != wantEvents {
			t.Errorf("%s: status %d %q after %q, want %d after %q", name, w.Code, w.Body, events, want, wantEvents)
		}
	}
	check("another site", "POST", host, "https://evil.example", "node-2", http.StatusForbidden, "")
	check("another local server", "POST", host, "http://127.0.0.1:3000", "node-2", http.StatusForbidden, "")
	check("sandboxed frame", "POST", host, "null", "node-2", http.StatusForbidden, "")
	check("no origin", "POST", host, "", "node-2", http.StatusForbidden, "")
	check("DNS rebinding", "POST", "evil.example:4000", page, "node-2", http.StatusForbidden, "")
	check("link", "GET", host, page, "node-2", http.StatusNotFound, "")
	check("unknown node", "POST", host, page, "node-4", http.StatusNotFound, "")
	check("demo page", "POST", host, page, "node-2", http.StatusOK, "start2") // and no graceful stop
	f.ReadCommands(strings.NewReader("3\n"))
	check("another node is down", "POST", host, page, "node-2", http.StatusConflict, "")
}
