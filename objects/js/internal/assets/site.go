package assets

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"net/http"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/objects/js/bundle"
)

// Site answers requests by files. It is not changed once it was made.
type Site struct {
	config bundle.Assets
	pages  pages
	// prefers says that a browser that goes to an address gets what is for missing pages, and not the Worker.
	prefers bool
}

// file is one file with what its content is called.
type file struct {
	bundle.File

	tag string
}

// New returns the site of a bundle, and nil if it has no files.
func New(b *bundle.Bundle) *Site {
	if b.Assets == nil {
		return nil
	}
	all := make([]*file, len(b.Assets.Files))
	for i, f := range b.Assets.Files {
		sum := sha256.Sum256(f.Body)
		all[i] = &file{File: f, tag: `"` + hex.EncodeToString(sum[:16]) + `"`}
	}
	return &Site{
		config: *b.Assets, pages: newPages(all, b.Assets.HTML), prefers: b.Has("assets_navigation_prefers_asset_serving"),
	}
}

// Claims reports whether a request is for the files, and not for the Worker.
func (s *Site) Claims(r *http.Request) bool {
	if routed := s.config.WorkerFirst; len(routed) > 0 {
		if matches(routed, "!", r.URL.Path) {
			return true
		}
		if matches(routed, "", r.URL.Path) {
			return false
		}
	}
	if s.find(r.URL.Path) != (found{}) {
		return true
	}
	return s.missing(r.URL.Path) != nil && (len(s.config.WorkerFirst) > 0 || s.prefers && r.Header.Get("Sec-Fetch-Mode") == "navigate")
}

// matches reports whether a path fits one of the patterns that have a mark, as /api/* or !/api/docs/*.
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

// found is a file, or the address that a page has instead.
type found struct {
	file *file
	at   string
}

func (s *Site) find(name string) found {
	if f := s.pages.files[name]; f != nil {
		return found{file: f}
	}
	return found{at: s.pages.moved[name]}
}

// missing returns the page that stands for one that is not there, if the project has it.
func (s *Site) missing(name string) *file {
	switch s.config.NotFound {
	case bundle.NotFoundApp:
		return s.pages.files[address("/index.html", s.config.HTML)]
	case bundle.NotFoundPage:
		for dir := path.Dir(path.Clean("/" + name)); ; dir = path.Dir(dir) {
			if f := s.pages.files[address(path.Join(dir, "404.html"), s.config.HTML)]; f != nil || dir == "/" {
				return f
			}
		}
	}
	return nil
}

// ServeHTTP implements http.Handler.
func (s *Site) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	f, status := s.find(r.URL.Path), http.StatusOK
	if f == (found{}) {
		f.file = s.missing(r.URL.Path)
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
	if f.at != "" {
		to := *r.URL
		to.Scheme, to.Host, to.User, to.Path, to.RawPath = "", "", nil, f.at, ""
		w.Header().Set("Location", to.String())
		w.WriteHeader(http.StatusTemporaryRedirect)
		return
	}
	header := w.Header()
	header.Set("Content-Type", f.file.Type)
	header.Set("ETag", f.file.tag)
	header.Set("Cache-Control", "public, max-age=0, must-revalidate")
	if status == http.StatusOK {
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(f.file.Body))
		return
	}
	header.Set("Content-Length", strconv.Itoa(len(f.file.Body)))
	w.WriteHeader(status)
	if r.Method == http.MethodGet {
		_, _ = io.Copy(w, bytes.NewReader(f.file.Body)) // who does not take it has gone
	}
}
