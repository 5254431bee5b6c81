package deployments

import (
	"net/http/httptest"
	"testing"
)

func TestRoutes(t *testing.T) {
	for _, test := range []struct {
		pattern, url string
		want         bool
	}{
		{"example.com/*", "http://example.com/a", true},
		{"example.com/*", "http://Example.com:8080/", true},
		{"example.com/*", "http://api.example.com/", false},
		{"example.com/chat/*", "http://example.com/chat/a/b", true},
		{"example.com/chat/*", "http://example.com/chats", false},
		{"example.com/chat/*", "http://example.com/chat/../admin", false},
		{"example.com/*", "http://example.com/chat/..", true},
		{"example.com/chat", "http://example.com/chat", true},
		{"example.com/chat", "http://example.com/chat/a", false},
		{"*.example.com/*", "http://api.example.com/", true},
		{"*.example.com/*", "http://example.com/", false},
		{"*example.com/*", "http://example.com/", true},
		{"*example.com/*", "http://a.example.com/", true},
		{"*example.com/*", "http://badexample.com/", false},
		{"*/api/*", "http://anything/api/x", true},
		{"chat.example.com", "http://chat.example.com/a/b", true}, // a custom domain
	} {
		r := httptest.NewRequest("GET", test.url, nil)
		if got := newRoutes([]string{"other.example/", test.pattern}).match(r) > 0; got != test.want {
			t.Errorf("%s matches %s: %v, want %v", test.pattern, test.url, got, test.want)
		}
	}
	if newRoutes(nil).match(httptest.NewRequest("GET", "http://any/", nil)) != 0 {
		t.Error("a script without routes gets nothing, want all")
	}
}

func TestReservationCoversClasses(t *testing.T) {
	for path, want := range map[string]bool{"/objects/Room/a": true, "/objects/Other/a": false, "/": false} {
		if got := (routeReservation{classes: []string{"Room"}}).covers(httptest.NewRequestWithContext(t.Context(), "GET", path, nil), 0); got != want {
			t.Errorf("with a catch-all Worker, %s is withheld: %v, want %v", path, got, want)
		}
	}
}
