package demos

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"errors"
	"fmt"
	"html/template"
	"io/fs"
	"maps"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/objects/demos/arena/game"
)

//go:embed pages static
var sources embed.FS

// Site holds the rendered pages and their assets. It is immutable.
type Site struct {
	files  map[string]file // by URL path
	policy string          // Content-Security-Policy
}

type file struct {
	body        []byte
	contentType string
	etag        string
}

// pageData is the input of a page's template.
type pageData struct {
	Page      string // the file's name without its extension
	Endpoints string // separated by spaces
	KillURL   string
	Classes   []classExample
	Game      template.HTML // the markup of the game template's page
}

type classExample struct {
	*actor.Example

	Name string
}

// endpointPattern admits only what is safe in a Content-Security-Policy, which has no syntax for
// IPv6 addresses.
var endpointPattern = regexp.MustCompile(`^https?://[a-z0-9.-]+(:[0-9]{1,5})?$`)

var killURLPattern = regexp.MustCompile(`^http://127\.0\.0\.1:[0-9]{1,5}$`)

// New renders the site. The home page lists the classes that have an example. Endpoints are the
// public URLs of the cluster's nodes, to which a page reconnects if its own node fails; those nodes
// must accept the page's origin. New fails if an endpoint is not a scheme and a host.
//
// If killURL is set, the pages have buttons that ask the supervisor of a local cluster, at that URL, to
// kill a node.
func New(classes map[string]actor.Class, endpoints []string, killURL string) (*Site, error) {
	connect := []string{"'self'"}
	if killURL != "" {
		if !killURLPattern.MatchString(killURL) {
			return nil, fmt.Errorf("demos: supervisor %q: want http://127.0.0.1:PORT", killURL)
		}
		connect = append(connect, killURL)
	}
	for _, endpoint := range endpoints {
		if !endpointPattern.MatchString(endpoint) {
			return nil, fmt.Errorf("demos: endpoint %q: want a scheme and a lowercase host name or IPv4 address, "+
				"such as http://127.0.0.1:8180", endpoint)
		}
		connect = append(connect, endpoint, "ws"+strings.TrimPrefix(endpoint, "http"))
	}
	s := &Site{
		files: make(map[string]file),
		// Trusted Types without a policy make every assignment of HTML from a script fail, so text
		// from users can never become markup.
		policy: "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src " + strings.Join(connect, " ") +
			"; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'",
	}
	data := pageData{Endpoints: strings.Join(endpoints, " "), KillURL: killURL}
	for _, name := range slices.Sorted(maps.Keys(classes)) {
		if class := classes[name]; class.Example != nil && !class.Internal {
			data.Classes = append(data.Classes, classExample{class.Example, name})
		}
	}
	if err := s.addPages(data); err != nil {
		return nil, fmt.Errorf("demos: render the pages: %w", err)
	}
	if err := errors.Join(s.addAssets("/demos/", sources, "static/*"), s.addAssets("/demos/static/arena/", game.Web(), "*")); err != nil {
		return nil, fmt.Errorf("demos: load the assets: %w", err)
	}
	return s, nil
}

var mainElement = regexp.MustCompile(`(?s)<main>(.*)</main>`)

func (s *Site) addPages(data pageData) error {
	index, err := fs.ReadFile(game.Web(), "index.html")
	if err != nil {
		return err
	}
	match := mainElement.FindSubmatch(index)
	if match == nil {
		return errors.New("the game's index.html has no <main> element")
	}
	data.Game = template.HTML(match[1]) //nolint:gosec // embedded in the program
	for url, name := range map[string]string{
		"/": "home", "/demos/arena": "arena", "/demos/chat": "chat", "/demos/tictactoe": "tictactoe", "/demos/document": "document",
	} {
		page, err := template.ParseFS(sources, "pages/layout.html", "pages/"+name+".html")
		if err != nil {
			return err
		}
		var body bytes.Buffer
		data.Page = name
		if err := page.Execute(&body, data); err != nil {
			return err
		}
		s.add(url, "text/html; charset=utf-8", body.Bytes())
	}
	return nil
}

// addAssets adds the scripts, styles and images among the files that match pattern.
func (s *Site) addAssets(prefix string, files fs.FS, pattern string) error {
	// Package mime is not used, because its types depend on the machine.
	types := map[string]string{".js": "text/javascript; charset=utf-8", ".css": "text/css; charset=utf-8", ".svg": "image/svg+xml"}
	names, err := fs.Glob(files, pattern)
	if err != nil {
		return err
	}
	for _, name := range names {
		body, err := fs.ReadFile(files, name)
		if err != nil {
			return err
		}
		if contentType, found := types[path.Ext(name)]; found {
			s.add(prefix+name, contentType, body)
		}
	}
	return nil
}

func (s *Site) add(url, contentType string, body []byte) {
	s.files[url] = file{body, contentType, fmt.Sprintf(`"%.16x"`, sha256.Sum256(body))}
}

// Route returns the handler for r, or nil if r is not for the site. It leaves / to the node unless
// the client asks for HTML.
func (s *Site) Route(r *http.Request) http.Handler {
	f, found := s.files[r.URL.Path]
	if !found || r.Method != http.MethodGet && r.Method != http.MethodHead || r.Header.Get("Upgrade") != "" ||
		r.URL.Path == "/" && !strings.Contains(r.Header.Get("Accept"), "text/html") {
		return nil
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Type", f.contentType)
		h.Set("Content-Security-Policy", s.policy)
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "same-origin")
		h.Set("Cache-Control", "no-cache")
		h.Set("Etag", f.etag)
		h.Add("Vary", "Accept")
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(f.body))
	})
}
