package assets

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/objects/js/bundle"
)

// Site serves static files. It is immutable and safe for concurrent use.
type Site struct {
	config bundle.Assets
	routes routeTable
	// If navigationFallback is set, a browser navigation that matches no file gets the fallback
	// page instead of going to the Worker.
	navigationFallback bool
}

type file struct {
	bundle.AssetFile

	etag string
}

// New returns the site of a bundle, or nil if the bundle has no assets.
func New(b *bundle.Bundle) *Site {
	if b.Assets == nil {
		return nil
	}
	all := make([]*file, len(b.Assets.Files))
	for i, f := range b.Assets.Files {
		sum := sha256.Sum256(f.Body)
		all[i] = &file{AssetFile: f, etag: `"` + hex.EncodeToString(sum[:16]) + `"`}
	}
	return &Site{
		config: *b.Assets, routes: newRouteTable(all, b.Assets.HTML), navigationFallback: b.HasFlag("assets_navigation_prefers_asset_serving"),
	}
}

// File returns the file whose path is exactly name. The rules for HTML paths and not-found pages do
// not apply. The caller must not modify the body.
func (s *Site) File(name string) (f bundle.AssetFile, ok bool) {
	i := slices.IndexFunc(s.config.Files, func(f bundle.AssetFile) bool { return f.Path == name })
	if i < 0 {
		return f, false
	}
	return s.config.Files[i], true
}

// Handles reports whether a request should go to the site instead of the Worker.
func (s *Site) Handles(r *http.Request) bool {
	if routed := s.config.WorkerFirst; len(routed) > 0 {
		if matches(routed, "!", r.URL.Path) {
			return true
		}
		if matches(routed, "", r.URL.Path) {
			return false
		}
	}
	if s.find(r.URL.Path) != (fileOrRedirect{}) {
		return true
	}
	navigation := s.navigationFallback && r.Header.Get("Sec-Fetch-Mode") == "navigate"
	return s.fallback(r.URL.Path) != nil && (len(s.config.WorkerFirst) > 0 || navigation)
}

// matches reports whether name matches a pattern such as /api/*. If mark is "!", only negated
// patterns are checked. If mark is empty, only ordinary patterns are checked.
func matches(patterns []string, mark, name string) bool {
	for _, pattern := range patterns {
		if strings.HasPrefix(pattern, "!") != (mark != "") {
			continue
		}
		pattern = strings.TrimPrefix(pattern, mark)
		if start, wild := strings.CutSuffix(pattern, "*"); name == pattern || wild && strings.HasPrefix(name, start) {
			return true
		}
	}
	return false
}

// fileOrRedirect is either a file or a redirect. The zero value means not found.
type fileOrRedirect struct {
	file     *file
	redirect string
}

func (s *Site) find(name string) fileOrRedirect {
	if f := s.routes.files[name]; f != nil {
		return fileOrRedirect{file: f}
	}
	return fileOrRedirect{redirect: s.routes.redirects[name]}
}

// fallback returns the page to serve for a path that matches no file, or nil.
func (s *Site) fallback(name string) *file {
	switch s.config.NotFound {
	case bundle.NotFoundApp:
		return s.routes.files[canonicalPath("/index.html", s.config.HTML)]
	case bundle.NotFoundPage:
		for dir := path.Dir(path.Clean("/" + name)); ; dir = path.Dir(dir) {
			if f := s.routes.files[canonicalPath(path.Join(dir, "404.html"), s.config.HTML)]; f != nil || dir == "/" {
				return f
			}
		}
	}
	return nil
}

// ServeHTTP implements http.Handler.
func (s *Site) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	f, status := s.find(r.URL.Path), http.StatusOK
	if strings.Count(r.URL.EscapedPath(), "/") != strings.Count(r.URL.Path, "/") {
		f = fileOrRedirect{} // a Worker that guards /admin/ does not recognize /admin%2Fsecret
	}
	if f == (fileOrRedirect{}) {
		f.file = s.fallback(r.URL.Path)
		if f.file == nil {
			w.WriteHeader(http.StatusNotFound)
			return
		}
		if s.config.NotFound == bundle.NotFoundPage {
			status = http.StatusNotFound
		}
	}
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		w.Header().Set("Allow", "GET, HEAD")
		w.WriteHeader(http.StatusMethodNotAllowed)
		return
	}
	if f.redirect != "" {
		to := *r.URL
		to.Scheme, to.Host, to.User, to.Path, to.RawPath = "", "", nil, f.redirect, ""
		w.Header().Set("Location", to.String())
		w.WriteHeader(http.StatusTemporaryRedirect)
		return
	}
	header := w.Header()
	header.Set("Content-Type", f.file.Type)
	header.Set("ETag", f.file.etag)
	header.Set("Cache-Control", "public, max-age=0, must-revalidate")
	if status == http.StatusOK {
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(f.file.Body))
		return
	}
	header.Set("Content-Length", strconv.Itoa(len(f.file.Body)))
	w.WriteHeader(status)
	if r.Method == http.MethodGet {
		_, _ = io.Copy(w, bytes.NewReader(f.file.Body)) // fails only if the client has disconnected
	}
}

// routeTable maps URL paths to files.
type routeTable struct {
	files     map[string]*file
	redirects map[string]string // from alternative paths of a page to its canonical path
}

// newRouteTable assigns each file its canonical URL path. Paths of HTML files omit ".html" or
// "index.html". The handling mode determines whether they end in a slash.
func newRouteTable(all []*file, handling string) routeTable {
	p := routeTable{files: make(map[string]*file, len(all)), redirects: make(map[string]string)}
	// /foo.html and /foo/index.html may map to the same URL. That URL serves /foo/index.html with
	// HTMLForceSlash, and /foo.html otherwise.
	last := handling == bundle.HTMLForceSlash
	for _, index := range []bool{!last, last} {
		for _, f := range all {
			if strings.HasSuffix(f.Path, "/index.html") == index {
				p.files[canonicalPath(f.Path, handling)] = f
			}
		}
	}
	if handling == bundle.HTMLNone {
		return p
	}
	for _, f := range all {
		if path.Ext(f.Path) != ".html" {
			continue
		}
		to, base := canonicalPath(f.Path, handling), stem(f.Path)
		for _, from := range []string{base, base + "/", base + "/index", base + "/index.html", base + ".html"} {
			if p.redirects[from] == "" || from == f.Path {
				p.redirects[from] = to
			}
		}
	}
	return p
}

// stem returns the common prefix of all paths that can refer to an HTML file.
func stem(name string) string { return strings.TrimSuffix(strings.TrimSuffix(name, ".html"), "/index") }

func canonicalPath(name, handling string) string {
	if path.Ext(name) != ".html" || handling == bundle.HTMLNone {
		return name
	}
	base, index := stem(name), strings.HasSuffix(name, "/index.html")
	if base == "" || handling == bundle.HTMLForceSlash || index && handling == bundle.HTMLAutoSlash {
		return base + "/"
	}
	return base
}
