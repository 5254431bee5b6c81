package admin

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/transport/reload"
)

func tokenOf(name string) string { return "the-secret-token-of-" + name }

func hashOf(token string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(token))) }

// roleServer has one endpoint and one token for each combination of roles, both named after it.
type roleServer struct {
	handler http.Handler
	ran     int // operations that have run
	failed  int // failed writes to the audit log
}

func newRoleServer(t *testing.T, audit io.Writer, tokenLines string) *roleServer {
	t.Helper()
	path := filepath.Join(t.TempDir(), "tokens")
	if err := os.WriteFile(path, []byte(tokenLines), 0o600); err != nil {
		t.Fatal(err)
	}
	tokens, err := reload.Load("tokens", func(contents []string) (*Tokens, error) { return ParseTokens(contents[0]) }, path)
	if err != nil {
		t.Fatal(err)
	}
	s := &roleServer{}
	do := func(r *http.Request) (any, error) {
		s.ran++
		switch r.URL.RawQuery {
		case "fail":
			return nil, &Error{Status: http.StatusConflict}
		case "abort":
			panic(http.ErrAbortHandler)
		}
		return "done", nil
	}
	server, err := New(Config{
		Tokens: tokens, Audit: audit, Node: func() string { return "n1" }, AuditFailed: func() { s.failed++ },
		Operations: map[string]Operation{
			"GET /read": {Role: RoleRead, Do: do}, "GET /operate": {Role: RoleOperate, Do: do}, "GET /data": {Role: RoleData, Do: do},
			"GET /both": {Role: RoleOperate | RoleData, Do: do},
		},
	}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	s.handler = server.http.Handler
	return s
}

func allTokenLines() (lines string) {
	for name, role := range map[string]string{"read": "read", "operate": "operate", "data": "data", "both": "data,operate"} {
		lines += name + " " + role + " " + hashOf(tokenOf(name)) + "\n"
	}
	return lines
}

// get returns the response's status, or 0 if the response was aborted.
func (s *roleServer) get(path, token string) (status int) {
	defer func() { _ = recover() }()
	r, w := httptest.NewRequest(http.MethodGet, path, http.NoBody), httptest.NewRecorder()
	r.Header.Set("Authorization", "Bearer "+token)
	s.handler.ServeHTTP(w, r)
	return w.Code
}

func TestRoles(t *testing.T) {
	s := newRoleServer(t, nil, allTokenLines())
	paths := []string{"/api/v1/read", "/api/v1/operate", "/api/v1/data", "/api/v1/both", "/debug/pprof/cmdline"}
	for token, want := range map[string][]int{
		tokenOf("read"):         {200, 403, 403, 403, 403},
		tokenOf("operate"):      {200, 200, 403, 403, 403},
		tokenOf("data"):         {200, 403, 200, 403, 200},
		tokenOf("both"):         {200, 200, 200, 200, 200},
		hashOf(tokenOf("both")): {401, 401, 401, 401, 401},
		"":                      {401, 401, 401, 401, 401},
	} {
		for i, path := range paths {
			before := s.ran
			if got := s.get(path, token); got != want[i] || got != http.StatusOK && s.ran != before {
				t.Errorf("GET %s with token %q = %d and ran %d operations, want %d", path, token, got, s.ran-before, want[i])
			}
		}
	}
}

// Removing the last token must not turn on the access that a node without tokens grants locally.
func TestEmptyTokenListDeniesAll(t *testing.T) {
	if got := newRoleServer(t, nil, "# nobody\n").get("http://localhost/api/v1/read", ""); got != http.StatusUnauthorized {
		t.Errorf("GET /read = %d, want 401", got)
	}
}

func TestEndpointWithoutRoleIsRejected(t *testing.T) {
	_, err := New(Config{Operations: map[string]Operation{"POST /new": {}}}, slog.New(slog.DiscardHandler))
	if err == nil || !strings.Contains(err.Error(), "POST /new") {
		t.Errorf("New = %v, want an error that names the endpoint", err)
	}
}

func TestAuditLog(t *testing.T) {
	var audit strings.Builder
	s := newRoleServer(t, &audit, allTokenLines())
	s.get("/api/v1/read", tokenOf("both"))
	s.get("/api/v1/data", tokenOf("data"))
	s.get("/api/v1/both", tokenOf("data"))
	s.get("/api/v1/operate?fail", tokenOf("both"))
	s.get("/api/v1/operate?abort", tokenOf("operate"))

	want := []auditRecord{
		{Stage: "started", Operator: "data", Role: "data", Path: "/api/v1/data"},
		{Stage: "finished", Operator: "data", Role: "data", Path: "/api/v1/data", Status: 200},
		{Stage: "denied", Operator: "data", Role: "operate,data", Path: "/api/v1/both", Status: 403},
		{Stage: "started", Operator: "both", Role: "operate", Path: "/api/v1/operate", Query: "fail"},
		{Stage: "finished", Operator: "both", Role: "operate", Path: "/api/v1/operate", Query: "fail", Status: 409},
		{Stage: "started", Operator: "operate", Role: "operate", Path: "/api/v1/operate", Query: "abort"},
		{Stage: "aborted", Operator: "operate", Role: "operate", Path: "/api/v1/operate", Query: "abort"},
	}
	for i := range want {
		want[i].Node, want[i].Method, want[i].Remote = "n1", "GET", "192.0.2.1:1234"
	}
	var got []auditRecord
	ids := map[string]bool{}
	for line := range strings.Lines(audit.String()) {
		var record auditRecord
		if err := json.Unmarshal([]byte(line), &record); err != nil || record.Time.IsZero() {
			t.Fatalf("record %q: %v", line, err)
		}
		ids[record.ID] = true
		record.Time, record.ID = time.Time{}, ""
		got = append(got, record)
	}
	if !reflect.DeepEqual(got, want) || len(ids) != 4 {
		t.Errorf("audit log with %d IDs = %+v, want 4 IDs and %+v", len(ids), got, want)
	}
	if strings.Contains(audit.String(), tokenOf("")) {
		t.Errorf("the audit log has a token: %s", &audit)
	}
}

func TestDenialsCannotFillTheAuditLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var audit strings.Builder
		s := newRoleServer(t, &audit, allTokenLines())
		statuses := map[int]int{}
		for range 200 {
			statuses[s.get("/api/v1/both?"+strings.Repeat("<", 15_000), tokenOf("data"))]++
		}
		if records := strings.Count(audit.String(), "\n"); records != statuses[403] || statuses[429] != 200-denialBurst || audit.Len() > 100<<10 {
			t.Errorf("statuses %v wrote %d records of %d bytes, want one per 403 and at most 100 KiB", statuses, records, audit.Len())
		}
		if own, other := s.get("/api/v1/data", tokenOf("data")), s.get("/api/v1/both", tokenOf("operate")); own != 200 || other != 403 {
			t.Errorf("afterwards, an allowed request = %d and another operator's denied one = %d, want 200 and 403", own, other)
		}
	})
}

func TestTokenGuessingIsThrottled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, began := newRoleServer(t, nil, allTokenLines()), time.Now()
		for range 1000 {
			s.get("/api/v1/read", "")
			s.get("/api/v1/missing", "")
		}
		if got := s.get("/api/v1/read", tokenOf("read")); got != 200 || time.Since(began) != 0 {
			t.Errorf("after requests without a token, an operator gets %d after %v, want 200 at once", got, time.Since(began))
		}
		for i := range 1050 {
			if got := s.get("/api/v1/read", fmt.Sprint("guess-", i)); got != 401 {
				t.Fatalf("a wrong token = %d, want 401", got)
			}
		}
		if took := time.Since(began); took < 90*time.Second {
			t.Errorf("1,000 guesses beyond the burst took %v, want about 100 s", took)
		}
		if got := s.get("/api/v1/read", tokenOf("read")); got != 200 {
			t.Errorf("an operator at the address of the guesses gets %d, want 200", got)
		}
	})
}

func TestRequestsAreLimitedPerOperator(t *testing.T) {
	var l requestLimiter
	var release func()
	for range maxRequests {
		release, _ = l.acquire(t.Context(), "alice")
	}
	_, alice := l.acquire(t.Context(), "alice")
	_, bob := l.acquire(t.Context(), "bob")
	release()
	if _, again := l.acquire(t.Context(), "alice"); alice || !bob || !again {
		t.Errorf("admitted: at the limit %t, another operator %t, after a release %t; want false, true, true", alice, bob, again)
	}
}

type fullDisk struct{}

func (fullDisk) Write([]byte) (int, error) { return 0, errors.New("no space left on device") }

func TestActionIsRejectedWithoutAuditRecord(t *testing.T) {
	s := newRoleServer(t, fullDisk{}, allTokenLines())
	if got := s.get("/api/v1/operate", tokenOf("both")); got != http.StatusServiceUnavailable || s.ran != 0 || s.failed != 1 {
		t.Errorf("GET /operate = %d, %d operations ran, %d failures were counted, want 503, 0 and 1", got, s.ran, s.failed)
	}
	if got := s.get("/api/v1/read", tokenOf("both")); got != http.StatusOK {
		t.Errorf("GET /read = %d, want 200", got)
	}
}

func TestParseTokensRejectsInvalidLines(t *testing.T) {
	secret := tokenOf("alice")
	hash := hashOf(secret)
	for _, line := range []string{
		secret, "alice read " + secret, "alice " + secret + " " + hash, "alice read, " + hash, "alice read " + hash[2:],
		"alice read " + hash + " more", "admin read " + hash, "local read " + hash, "a/b read " + hash, "bob data " + hashOf("first"),
	} {
		_, err := ParseTokens("first read " + hashOf("first") + "\n" + line)
		if err == nil || !strings.Contains(err.Error(), "line 2") || strings.Contains(err.Error(), secret) {
			t.Errorf("ParseTokens(%q) = %v, want an error with the line number and without the token", line, err)
		}
	}
}

func FuzzParseTokens(f *testing.F) {
	f.Add(allTokenLines())
	f.Add("# comment\r\n\nalice read,data " + hashOf("a"))
	f.Fuzz(func(t *testing.T, content string) {
		tokens, err := ParseTokens(content)
		if err != nil {
			return
		}
		for _, who := range tokens.byHash {
			role, err := ParseRole(who.role.String())
			if err != nil || role != who.role || checkName(who.name) != nil {
				t.Errorf("ParseTokens(%q) accepted %+v", content, who)
			}
		}
	})
}
