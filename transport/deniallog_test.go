package transport

import (
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/gateway"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

func TestDenialsAreLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		service, _ := startAuth(t, `{"rules": [{"class": "ChatRoom", "name": "*"}, {"class": "Counter", "name": "{sub}"}]}`, nil)
		refuse := func(http.ResponseWriter, *http.Request, record.Target, actor.SocketID) error {
			return actor.ErrForbidden
		}
		x := newTestServer(t, &fakeDispatcher{call: refuse}, memory, ServerConfig{Auth: service}, gateway.Config{}, MetricHooks{})
		x.server.log = slog.New(slog.NewTextHandler(x.log, nil))
		// lineOf returns the log line with the ID of the response.
		lineOf := func(user, path string) string {
			r, w := httptest.NewRequest(http.MethodPost, path, nil), httptest.NewRecorder()
			r.Header = asUser(user)
			x.server.ServeHTTP(w, r)
			var body problem.Response
			if err := json.Unmarshal(w.Body.Bytes(), &body); err != nil || w.Code != http.StatusForbidden {
				t.Fatalf("POST %s = %d %s, want 403", path, w.Code, w.Body)
			}
			_, rest, _ := strings.Cut(x.log.String(), "error_id="+body.Error.ID)
			return rest
		}
		for path, want := range map[string]string{
			"/objects/Counter/bob/reset": `subject=alice class=Counter name=bob method=POST path=/reset rule=2 reason="rule 2 does not match`,
			"/objects/ChatRoom/r/":       `rule=1 reason="rule 1 allows the request, but the object`,
		} {
			if got := lineOf("alice", path); !strings.Contains(got, want) {
				t.Errorf("the line for %s is %q, want %q", path, got, want)
			}
		}
		for range 200 {
			lineOf("mallory", "/objects/Counter/"+strings.Repeat("x", 50_000))
		}
		if size := len(x.log.String()); size > 8<<10 {
			t.Errorf("200 denials logged %d bytes, want at most 8 KiB", size)
		}
		if got := lineOf("alice", "/objects/Counter/bob/"); !strings.Contains(got, "suppressed=190") {
			t.Errorf("the line of another client is %q, want one that counts the suppressed lines", got)
		}
		time.Sleep(time.Second)
		if lineOf("mallory", "/objects/Counter/bob/") == "" {
			t.Error("a second later, the client's denial is not logged")
		}
	})
}
