package cmd

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

func startFakeServer(t *testing.T, response func(w http.ResponseWriter, r *http.Request)) string {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(response))
	t.Cleanup(server.Close)
	return server.URL
}

func respondWith(status int, body string) func(w http.ResponseWriter, r *http.Request) {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		_, _ = w.Write([]byte(body))
	}
}

func TestCheckCommand(t *testing.T) {
	var tries atomic.Int64
	keys := make(chan string, 8)
	first := startFakeServer(t, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Method == http.MethodPost && r.URL.Path == "/ids/Counter":
			respondWith(http.StatusCreated, `{"id":"abc"}`)(w, r)
		case r.Method == http.MethodPost && r.URL.Path == "/ids/Counter/abc/increment":
			keys <- r.Header.Get("Idempotency-Key")
			if tries.Add(1) == 1 {
				respondWith(http.StatusGatewayTimeout, `{"error":{"code":"outcome_unknown","message":"?","id":"x"}}`)(w, r)
				return
			}
			respondWith(http.StatusOK, `{"value":1}`)(w, r)
		default:
			t.Errorf("asked %s %s", r.Method, r.URL)
		}
	})
	good := startFakeServer(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet || r.URL.Path != "/ids/Counter/abc/get" {
			t.Errorf("asked %s %s", r.Method, r.URL)
		}
		respondWith(http.StatusOK, `{"value":1}`)(w, r)
	})
	code, stdout, stderr := runCommand(t, nil, "check", first, good, strings.TrimPrefix(good, "http://")+"/", "-o", "json")
	var done checkResult
	if err := json.Unmarshal([]byte(stdout),
		&done); code != 0 || err != nil || done.ID != "abc" || done.Value != 1 || done.Written != first || len(done.Read) != 2 ||
		done.Read[1] != good {
		t.Errorf("check = %d, %q, %q", code, stdout, stderr)
	}
	if a, b := <-keys, <-keys; a == "" || a != b {
		t.Errorf("a write was tried with keys %q and %q, want one for both", a, b)
	}

	for _, tc := range []struct {
		second string
		want   []string
	}{
		{startFakeServer(t, respondWith(http.StatusOK, `{"value":0}`)), []string{"the counter is 0, but 1 was written"}},
		{
			startFakeServer(t, respondWith(http.StatusBadRequest, `{"error":{"code":"bad_id","message":"Not of this cluster.","id":"x"}}`)),
			[]string{"read through", "Not of this cluster"},
		},
		{startFakeServer(t, respondWith(http.StatusNotFound, `no such page`)), []string{"timed out", "404", "not a Holdfast node"}},
		{
			startFakeServer(t, respondWith(http.StatusServiceUnavailable, `{"error":{"code":"not_owner","message":"No owner.","id":"x"}}`)),
			[]string{"timed out", "No owner"},
		},
	} {
		tries.Store(1)
		code, stdout, stderr := runCommand(t, nil, "check", "--timeout", "1s", first, good, tc.second)
		if code != exitFailure || !strings.Contains(stdout, "read it through "+good) {
			t.Errorf("check = %d, %q, want %d and the completed steps", code, stdout, exitFailure)
		}
		for _, want := range append(tc.want, tc.second) {
			if !strings.Contains(stderr, want) {
				t.Errorf("check: %q, want %q in it", stderr, want)
			}
		}
		<-keys
	}
	for _, args := range [][]string{{}, {"ftp://a"}, {"http://a/objects"}, {"http://"}, {"a", "--timeout", "0s"}, {"a", "-o", "xml"}} {
		if code, _, stderr := runCommand(t, nil, append([]string{"check"}, args...)...); code != exitUsage {
			t.Errorf("check %v = %d, %q, want %d", args, code, stderr, exitUsage)
		}
	}
}
