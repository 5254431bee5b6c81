package transport

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/transport/gateway"
)

func TestIndexPage(t *testing.T) {
	x := newTestServer(t, &fakeDispatcher{call: echoCall}, loopback, ServerConfig{TrustedProxies: []string{"127.0.0.1"}, Index: IndexPageContent{
		Classes: []ClassSummary{
			{
				Name: "ChatRoom", About: "Rooms <b>",
				Try: &ExampleRequest{Method: "POST", Path: "/objects/ChatRoom/lobby/messages", Body: `{"text":"hello"}`},
			},
		},
		Deployed: func() []string { return []string{"Counter"} },
		Docs:     "https://docs.example",
	}}, gateway.Config{}, MetricHooks{})
	const browser = "Accept: text/html,application/xhtml+xml,*/*;q=0.8\nSec-Fetch-Site: none"
	for _, tc := range []struct {
		browserRequest
		path string
		kind string
		want string // expected substring of the body
	}{
		{browserRequest{"a person", "GET", browser, 200}, "/", "text/html; charset=utf-8", "http://node/objects/ChatRoom/lobby/messages"},
		{
			browserRequest{"behind TLS", "GET", browser + "\nX-Forwarded-Proto: https", 200},
			"/", "text/html; charset=utf-8",
			"https://node/objects/ChatRoom/lobby/messages",
		},
		{browserRequest{"text", "GET", browser, 200}, "/", "text/html; charset=utf-8", "Rooms &lt;b&gt;"},
		{browserRequest{"a deployed class", "GET", browser, 200}, "/", "text/html; charset=utf-8", "Counter"},
		{browserRequest{"a program", "GET", "", 200}, "/", "application/json", `"docs":"https://docs.example"}`},
		{browserRequest{"its head", "HEAD", "", 200}, "/", "application/json", ""},
		{browserRequest{"the classes", "GET", browser, 200}, "/objects", "application/json", `{"classes":["ChatRoom","Counter"]}`},
		{browserRequest{"the classes", "GET", "", 200}, "/objects/", "application/json", `{"classes":["ChatRoom","Counter"]}`},
		{browserRequest{"wrong method", "POST", "", 405}, "/", "application/json", "method_not_allowed"},
		{browserRequest{"no such class", "GET", "", 404}, "/objects/Chatroom/lobby", "application/json", "Available classes: ChatRoom, Counter."},
		{browserRequest{"no such class", "POST", "", 404}, "/ids/Chatroom", "application/json", "Available classes: ChatRoom, Counter."},
	} {
		resp, body := x.browse(t, tc.browserRequest, tc.path)
		if resp.StatusCode != tc.status || resp.Header.Get("Content-Type") != tc.kind || !strings.Contains(body, tc.want) {
			t.Errorf("%s: %s = %d %v %q, want %d %s with %s", tc.name, tc.path, resp.StatusCode, resp.Header, body, tc.status, tc.kind, tc.want)
		}
		if tc.kind == "application/json" && tc.method != http.MethodHead && !json.Valid([]byte(body)) {
			t.Errorf("%s: %s = %q, want JSON", tc.name, tc.path, body)
		}
		if tc.status == http.StatusMethodNotAllowed && resp.Header.Get("Allow") != "GET, HEAD" {
			t.Errorf("%s: Allow = %q", tc.name, resp.Header.Get("Allow"))
		}
	}
}

// The Content-Security-Policy allows only the page's own style.
func TestIndexPageCSP(t *testing.T) {
	x := newTestServer(t, &fakeDispatcher{call: echoCall}, loopback, ServerConfig{}, gateway.Config{}, MetricHooks{})
	resp, body := x.browse(t, browserRequest{method: "GET", header: "Accept: text/html"}, "/")
	_, rest, _ := strings.Cut(body, "<style>")
	style, _, ok := strings.Cut(rest, "</style>")
	hash := sha256.Sum256([]byte(style))
	policy := resp.Header.Get("Content-Security-Policy")
	if !ok || !strings.Contains(policy, "default-src 'none'; style-src 'sha256-"+base64.StdEncoding.EncodeToString(hash[:])+"';") {
		t.Errorf("policy = %q, which does not fit the style of %q", policy, body)
	}
	if strings.ContainsAny(policy, "*") || strings.Contains(policy, "unsafe") || strings.Contains(body, " style=") {
		t.Errorf("policy = %q for %q", policy, body)
	}
}
