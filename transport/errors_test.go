package transport

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/transport/internal/connlimit"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

func TestWriteError(t *testing.T) {
	for _, tc := range []struct {
		err    error
		header http.Header // expected, besides the content type
	}{
		{actor.ErrNotOwner, http.Header{"Retry-After": {"1"}}},
		{&host.QuarantineError{Wait: 29100 * time.Millisecond}, http.Header{"Retry-After": {"30"}}},
		{actor.ErrOutcomeUnknown, http.Header{"Retry-After": nil}},
		{actor.ErrStorageFull, http.Header{"Retry-After": nil}},
		{actor.ErrTooManyIdempotencyKeys, http.Header{"Retry-After": {"60"}}},
		{problem.ErrClientQuota, http.Header{"Retry-After": {"1"}}},
		{actor.ErrKeyedBody, http.Header{"Connection": {"close"}}},
		{problem.ErrMethod, http.Header{"Allow": {"POST"}}},
		{problem.ErrHandshake, http.Header{"Sec-Websocket-Version": {"13"}}},
		{actor.ErrBodyTimeout, http.Header{"Connection": {"close"}}},
		{errors.New("the secret path /var/lib"), nil},
	} {
		var logs strings.Builder
		w := httptest.NewRecorder()
		w.Header().Set("Set-Cookie", "of-the-object")
		r := httptest.NewRequest(http.MethodGet, "/objects/C/n", http.NoBody)
		writeError(w, r, slog.New(slog.NewTextHandler(&logs, &slog.HandlerOptions{Level: slog.LevelDebug})), nil, tc.err)

		var body problem.Response
		if err := json.Unmarshal(w.Body.Bytes(), &body); err != nil {
			t.Fatalf("body for %v = %q: %v", tc.err, w.Body, err)
		}
		if p := problem.Of(tc.err); w.Code != p.Status || body.Error.Code != p.Code {
			t.Errorf("response to %v = %d %s, want %d %s", tc.err, w.Code, body.Error.Code, p.Status, p.Code)
		}
		if id := body.Error.ID; len(id) != 16 || !strings.Contains(logs.String(),
			"error_id="+id) || !strings.Contains(logs.String(), tc.err.Error()) {
			t.Errorf("log of %v = %q, want the error and the ID %q", tc.err, logs.String(), id)
		}
		if strings.Contains(w.Body.String(), "secret") {
			t.Errorf("body for %v = %q, want no internal text", tc.err, w.Body)
		}
		if got := w.Header().Get("Content-Type"); got != "application/json" || w.Header().Get("Set-Cookie") != "" {
			t.Errorf("header for %v = %v, want JSON and nothing of the object", tc.err, w.Header())
		}
		for name, want := range tc.header {
			if got := w.Header()[name]; fmt.Sprint(got) != fmt.Sprint(want) {
				t.Errorf("%s for %v = %v, want %v", name, tc.err, got, want)
			}
		}
	}
}

func TestFaultKeepsItsID(t *testing.T) {
	w := httptest.NewRecorder()
	r := httptest.NewRequest(http.MethodGet, "/", http.NoBody)
	writeError(w, r, slog.New(slog.DiscardHandler), nil, fmt.Errorf("run: %w", &actor.FaultError{ID: "abc123"}))
	if !strings.Contains(w.Body.String(), `"id":"abc123"`) {
		t.Errorf("body = %s, want the fault's own ID", w.Body)
	}
}

// One client must not be able to flood the log.
func TestRejectionLogIsRateLimited(t *testing.T) {
	var logs bytes.Buffer
	log := slog.New(slog.NewTextHandler(&logs, nil))
	rejected := connlimit.NewRejectionLog(log, slog.LevelWarn, "request rejected or failed", nil)
	for _, err := range []error{actor.ErrStorageFull, actor.ErrMailboxFull, actor.ErrOutcomeUnknown} {
		for range 100 {
			writeError(httptest.NewRecorder(), httptest.NewRequest("POST", "/", nil), log, rejected, err)
		}
	}
	if lines := strings.Count(logs.String(), "\n"); lines != 1 {
		t.Errorf("300 rejections logged %d lines, want 1\n%s", lines, &logs)
	}
	logs.Reset()
	for range 3 {
		writeError(httptest.NewRecorder(), httptest.NewRequest("POST", "/", nil), log, rejected, &actor.FaultError{ID: "abc123"})
	}
	if lines := strings.Count(logs.String(), "error_id=abc123"); lines != 3 {
		t.Errorf("3 failures of an object's code have %d lines, want all\n%s", lines, &logs)
	}
}
