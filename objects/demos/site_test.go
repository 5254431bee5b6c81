package demos

import (
	"net/http"
	"net/http/httptest"
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/actor"
)

func newSite(t *testing.T) *Site {
	t.Helper()
	s, err := New(map[string]actor.Class{
		"Room":   {Example: &actor.Example{Description: "Rooms <b>", Method: "POST", Path: "lobby/say", Body: "{}"}},
		"Secret": {Internal: true, Example: &actor.Example{}},
	}, []string{"https://b.example:8443"}, "")
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// serve returns nil if the site declines the request. header lists names and values.
func serve(t *testing.T, s *Site, method, url string, header ...string) *httptest.ResponseRecorder {
	t.Helper()
	r := httptest.NewRequestWithContext(t.Context(), method, url, nil)
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	handler := s.Route(r)
	if handler == nil {
		return nil
	}
	w := httptest.NewRecorder()
	handler.ServeHTTP(w, r)
	return w
}

func TestRoute(t *testing.T) {
	s := newSite(t)
	for _, r := range [][]string{
		{"GET", "/"},
		{"POST", "/demos/chat"},
		{"GET", "/demos/chat", "Upgrade", "websocket"},
		{"GET", "/demos/pages/layout.html"},
		{"GET", "/objects/Room/lobby", "Accept", "text/html"},
	} {
		if w := serve(t, s, r[0], r[1], r[2:]...); w != nil {
			t.Errorf("%q = %d, want it to be left to the node", r, w.Code)
		}
	}
	home := serve(t, s, "GET", "/", "Accept", "text/html")
	if body := home.Body.String(); !strings.Contains(body, "Rooms &lt;b&gt;") || !strings.Contains(body, "/objects/Room/lobby/say") ||
		strings.Contains(body, "Secret") {
		t.Errorf("the home page is %s, want the public class with its example", body)
	}
	policy := home.Header().Get("Content-Security-Policy")
	if !strings.Contains(policy, "connect-src 'self' https://b.example:8443 wss://b.example:8443;") ||
		strings.Contains(policy, "unsafe") || strings.Contains(policy, "*") {
		t.Errorf("policy = %q", policy)
	}
	if w := serve(t, s, "GET", "/", "Accept", "text/html", "If-None-Match", home.Header().Get("Etag")); w.Code != http.StatusNotModified {
		t.Errorf("a conditional request = %d, want 304", w.Code)
	}
}

func TestInvalidEndpoints(t *testing.T) {
	for _, endpoint := range []string{"", "a.example", "ws://a.example", "http://a.example/", "http://*", "http://a; script-src *"} {
		if _, err := New(nil, []string{endpoint}, ""); err == nil {
			t.Errorf("New accepts the endpoint %q", endpoint)
		}
	}
}

// Everything that a file loads is on the node.
func TestReferences(t *testing.T) {
	s := newSite(t)
	reference := regexp.MustCompile(`(?:src=|<link [^>]*href=|\bfrom |url\()"([^"]*)"`)
	typeImport := regexp.MustCompile(`/\*\* @import .*`)
	seen := 0
	for url, f := range s.files {
		for _, match := range reference.FindAllStringSubmatch(typeImport.ReplaceAllString(string(f.body), ""), -1) {
			seen++
			target := match[1]
			if !path.IsAbs(target) {
				target = path.Join(path.Dir(url), target)
			}
			if _, found := s.files[target]; !found && target != "/holdfast/client.js" {
				t.Errorf("%s loads %s, which the node does not serve", url, match[1])
			}
		}
	}
	if seen < 15 {
		t.Errorf("found only %d references: the pattern no longer matches the files", seen)
	}
}

func TestKillButtonsNeedLocalSupervisor(t *testing.T) {
	for killURL, want := range map[string]bool{"": false, "http://127.0.0.1:4000": true} {
		s, err := New(nil, []string{"http://127.0.0.1:8180"}, killURL)
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Contains(string(s.files["/demos/chat"].body), "Kill the owner"); got != want {
			t.Errorf("with the supervisor %q, the page has the buttons: %v, want %v", killURL, got, want)
		}
	}
	if _, err := New(nil, nil, "http://10.0.0.1:4000"); err == nil {
		t.Error("New accepts a supervisor on another machine")
	}
}
