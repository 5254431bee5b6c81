package adminclient

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestLostResponseIsUnknownOutcome(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer server.Close()
	client := New(server.Listener.Addr().String(), "")
	check := func(method, want string) {
		t.Helper()
		if err := client.Call(t.Context(), method, "/drain", nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error %v, want %q", method, err, want)
		}
	}
	check(http.MethodPost, "the outcome is unknown")
	check(http.MethodGet, "cannot reach a node")
	client = New("127.0.0.1:0", "")
	check(http.MethodPost, "cannot reach a node")
}
