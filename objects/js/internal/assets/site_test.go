package assets

import (
	"fmt"
	"net/http/httptest"
	"testing"

	"github.com/holdfast-dev/holdfast/objects/js/bundle"
)

func siteOf(a bundle.Assets, names ...string) *Site {
	for _, name := range names {
		a.Files = append(a.Files, bundle.AssetFile{Path: name, Type: "text/plain", Body: []byte(name)})
	}
	return New(&bundle.Bundle{Assets: &a, Flags: []string{"assets_navigation_prefers_asset_serving"}})
}

// serve returns the response status, followed by the body or the redirect location.
func serve(s *Site, method, path string) string {
	w := httptest.NewRecorder()
	s.ServeHTTP(w, httptest.NewRequest(method, path, nil))
	return fmt.Sprint(w.Code, " ", w.Header().Get("Location"), w.Body)
}

func TestCanonicalPaths(t *testing.T) {
	files := []string{"/index.html", "/a.html", "/b/index.html", "/c.html", "/c/index.html", "/x.css"}
	for handling, want := range map[string]map[string]string{
		bundle.HTMLAutoSlash: {
			"/": "200 /index.html", "/index.html": "307 /", "/index": "307 /", "/a": "200 /a.html", "/a/": "307 /a", "/a.html?q=1": "307 /a?q=1",
			"/b": "307 /b/", "/b/": "200 /b/index.html", "/b/index.html": "307 /b/", "/c": "200 /c.html", "/c/": "200 /c/index.html",
			"/c/index.html": "307 /c/", "/c.html": "307 /c", "/x.css": "200 /x.css", "/x": "404 ", "/b%2F": "404 ",
		},
		bundle.HTMLForceSlash: {"/": "200 /index.html", "/a": "307 /a/", "/a/": "200 /a.html", "/b/": "200 /b/index.html", "/c/": "200 /c/index.html"},
		bundle.HTMLDropSlash:  {"/": "200 /index.html", "/a": "200 /a.html", "/b": "200 /b/index.html", "/b/": "307 /b", "/c": "200 /c.html"},
		bundle.HTMLNone:       {"/": "404 ", "/a": "404 ", "/a.html": "200 /a.html", "/b/index.html": "200 /b/index.html"},
	} {
		s := siteOf(bundle.Assets{HTML: handling, NotFound: bundle.NotFoundNone}, files...)
		for path, want := range want {
			if got := serve(s, "GET", path); got != want {
				t.Errorf("%s: %s = %q, want %q", handling, path, got, want)
			}
		}
	}
}

func TestNotFoundHandling(t *testing.T) {
	files := []string{"/index.html", "/404.html", "/docs/404.html"}
	for handling, want := range map[string]string{
		bundle.NotFoundNone: "404 ", bundle.NotFoundPage: "404 /docs/404.html", bundle.NotFoundApp: "200 /index.html",
	} {
		s := siteOf(bundle.Assets{HTML: bundle.HTMLAutoSlash, NotFound: handling}, files...)
		if got := serve(s, "GET", "/docs/old/page"); got != want {
			t.Errorf("%s: a missing page = %q, want %q", handling, got, want)
		}
	}
	if got := serve(siteOf(bundle.Assets{NotFound: bundle.NotFoundNone}, "/x"), "POST", "/x"); got != "405 " {
		t.Errorf("POST to a file = %q", got)
	}
}

func TestHandles(t *testing.T) {
	for _, test := range []struct {
		first      []string
		path, mode string
		want       bool
	}{
		{path: "/x.css", want: true},
		{path: "/api", want: false},
		{path: "/api", mode: "navigate", want: true},
		{first: []string{"/*"}, path: "/x.css", want: false},
		{first: []string{"/api/*", "!/api/docs/*"}, path: "/api/x", want: false},
		{first: []string{"/api/*", "!/api/docs/*"}, path: "/api/docs/x", want: true},
		{first: []string{"/api/*"}, path: "/room", want: true},
	} {
		s := siteOf(bundle.Assets{HTML: bundle.HTMLAutoSlash, NotFound: bundle.NotFoundApp, WorkerFirst: test.first}, "/index.html", "/x.css")
		r := httptest.NewRequest("GET", test.path, nil)
		r.Header.Set("Sec-Fetch-Mode", test.mode)
		if got := s.Handles(r); got != test.want {
			t.Errorf("WorkerFirst %q: Handles(%s, mode %q) = %v", test.first, test.path, test.mode, got)
		}
	}
}

func TestConditionalGet(t *testing.T) {
	s := siteOf(bundle.Assets{HTML: bundle.HTMLAutoSlash, NotFound: bundle.NotFoundNone}, "/x.css")
	w := httptest.NewRecorder()
	s.ServeHTTP(w, httptest.NewRequest("GET", "/x.css", nil))
	r := httptest.NewRequest("GET", "/x.css", nil)
	r.Header.Set("If-None-Match", w.Header().Get("ETag"))
	w = httptest.NewRecorder()
	if s.ServeHTTP(w, r); w.Code != 304 || w.Body.Len() > 0 {
		t.Errorf("conditional GET = %d %s, want 304", w.Code, w.Body)
	}
}
