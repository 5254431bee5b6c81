package loadclient

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

// A request counts as rejected only if it certainly was not applied.
func TestOutcomes(t *testing.T) {
	held := make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/200":
			fmt.Fprint(w, "body")
		case "/503":
			w.WriteHeader(http.StatusServiceUnavailable)
			fmt.Fprint(w, `{"error":{"code":"closing"}}`)
		case "/503-no-body":
			w.WriteHeader(http.StatusServiceUnavailable)
		case "/507":
			w.WriteHeader(http.StatusInsufficientStorage)
		case "/504":
			w.WriteHeader(http.StatusGatewayTimeout)
			fmt.Fprint(w, `{"error":{"code":"outcome_unknown"}}`)
		case "/500":
			http.Error(w, "no JSON", http.StatusInternalServerError)
		case "/cut":
			panic(http.ErrAbortHandler)
		case "/half":
			w.Header().Set("Content-Length", "100")
			fmt.Fprint(w, "half")
		case "/never":
			<-held
		}
	}))
	defer server.Close()
	defer close(held)
	gone := httptest.NewServer(http.NotFoundHandler())
	gone.Close()
	tests := []struct {
		url     string
		outcome OutcomeKind
		cause   string
	}{
		{server.URL + "/200", Succeeded, ""},
		{server.URL + "/503", Rejected, "503 closing"},
		{server.URL + "/503-no-body", Rejected, "503"},
		{server.URL + "/507", Rejected, "507"},
		{server.URL + "/504", Unknown, "504 outcome_unknown"},
		{server.URL + "/500", Unexpected, "500"},
		{server.URL + "/404", Succeeded, ""},
		{server.URL + "/cut", Unknown, "connection lost"},
		{server.URL + "/half", Unknown, "connection lost"},
		{server.URL + "/never", Unknown, "no response in 300ms"},
		{gone.URL + "/", Rejected, "connection refused"},
	}
	for _, test := range tests {
		c := NewClient(test.url, 300*time.Millisecond)
		o := c.Do(t.Context(), http.MethodPost, "", "{}")
		if o.Kind != test.outcome || o.Cause != test.cause {
			t.Errorf("%s ends as %d %q, want %d %q", test.url, o.Kind, o.Cause, test.outcome, test.cause)
		}
		c.Close()
	}
}

func TestCauseOfDial(t *testing.T) {
	dial := func(err error) error { return &url.Error{Op: "Post", Err: &net.OpError{Op: "dial", Err: err}} }
	for want, err := range map[string]error{
		"no such host":       dial(&net.DNSError{IsNotFound: true}),
		"connection refused": dial(os.NewSyscallError("connect", syscall.ECONNREFUSED)),
		"connect timeout":    dial(os.ErrDeadlineExceeded),
		"cannot connect":     dial(os.NewSyscallError("connect", syscall.ENETUNREACH)),
	} {
		if got := CauseOfDial(err); got != want {
			t.Errorf("causeOfDial(%v) = %s, want %s", err, got, want)
		}
	}
}

// A client reconnects after a fixed number of requests.
func TestConnections(t *testing.T) {
	var opened atomic.Int64
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	server.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			opened.Add(1)
		}
	}
	server.Start()
	defer server.Close()
	c := NewClient(server.URL, time.Second)
	defer c.Close()
	for range 2*requestsPerConnection + 1 {
		if o := c.Do(t.Context(), http.MethodGet, "/", ""); o.Kind != Succeeded {
			t.Fatalf("do = %+v", o)
		}
	}
	if n := opened.Load(); n != 3 {
		t.Errorf("%d calls took %d connections, want 3", 2*requestsPerConnection+1, n)
	}
}
