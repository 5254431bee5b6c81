package transport

import (
	"bytes"
	"crypto/sha256"
	_ "embed" // index.html
	"encoding/base64"
	"encoding/json"
	"html/template"
	"net/http"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/transport/problem"
)

// IndexPageContent is the content of the server's index page.
type IndexPageContent struct {
	Classes []ClassSummary
	Docs    string // URL
	// Deployed, if set, returns the names of further classes, which may change while the server runs.
	Deployed func() []string
}

// ClassSummary describes a class on the index page. Only Name is required.
type ClassSummary struct {
	Name  string          `json:"name"`
	About string          `json:"about,omitempty"`
	Try   *ExampleRequest `json:"try,omitempty"`
}

// ExampleRequest is a request that works on a new object.
type ExampleRequest struct {
	Method string `json:"method"`
	Path   string `json:"path"` // begins with /objects/
	Body   string `json:"body,omitempty"`
}

// all returns Classes and the deployed classes, sorted by name. It never returns nil, which would
// encode as null.
func (h *IndexPageContent) all() []ClassSummary {
	classes := append([]ClassSummary{}, h.Classes...)
	if h.Deployed != nil {
		for _, name := range h.Deployed() {
			classes = append(classes, ClassSummary{Name: name})
		}
	}
	slices.SortFunc(classes, func(a, b ClassSummary) int { return strings.Compare(a.Name, b.Name) })
	return classes
}

// Names returns the sorted names of all classes.
func (h *IndexPageContent) Names() []string {
	names := []string{}
	for _, class := range h.all() {
		names = append(names, class.Name)
	}
	return names
}

//go:embed index.html
var indexSource string

// indexPage serves / and /objects.
type indexPage struct {
	index  IndexPageContent
	page   *template.Template
	policy string // Content-Security-Policy of the page
}

func newIndexPage(index IndexPageContent) *indexPage {
	_, rest, _ := strings.Cut(indexSource, "<style>")
	style, _, _ := strings.Cut(rest, "</style>")
	hash := sha256.Sum256([]byte(style))
	return &indexPage{
		index: index,
		page:  template.Must(template.New("index").Parse(indexSource)),
		// connect-src lets developers call objects from the browser console.
		policy: "default-src 'none'; style-src 'sha256-" + base64.StdEncoding.EncodeToString(hash[:]) + "'; img-src data:; " +
			"connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
	}
}

// serve responds with HTML or JSON, depending on the Accept header.
func (p *indexPage) serve(w http.ResponseWriter, r *http.Request, kind routeKind) error {
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		return problem.ErrReadOnly
	}
	h := w.Header()
	h.Set("Vary", "Accept")
	var body []byte
	switch {
	case kind == routeClasses:
		h.Set("Content-Type", "application/json")
		body = encodeLine(struct {
			Classes []string `json:"classes"`
		}{p.index.Names()})
	case strings.Contains(r.Header.Get("Accept"), "text/html"):
		h.Set("Content-Type", "text/html; charset=utf-8")
		h.Set("Content-Security-Policy", p.policy)
		h.Set("Referrer-Policy", "no-referrer")
		body = p.render(r)
	default:
		h.Set("Content-Type", "application/json")
		body = encodeLine(struct {
			Service string         `json:"service"`
			Call    string         `json:"call"`
			Classes []ClassSummary `json:"classes"`
			Docs    string         `json:"docs,omitempty"`
		}{"holdfast", "/objects/{class}/{name}/{path}", p.index.all(), p.index.Docs})
	}
	_, _ = w.Write(body) // fails only if the client is gone
	return nil
}

func (p *indexPage) render(r *http.Request) []byte {
	scheme := forwardedScheme(r)
	if scheme != "https" {
		scheme = "http"
	}
	var page bytes.Buffer
	err := p.page.Execute(&page, struct {
		Classes    []ClassSummary
		Docs, Base string
	}{p.index.all(), p.index.Docs, scheme + "://" + r.Host})
	if err != nil {
		panic(err) // the template is embedded, so this is a bug
	}
	return page.Bytes()
}

func encodeLine(v any) []byte {
	var line bytes.Buffer
	encoder := json.NewEncoder(&line)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(v) // cannot fail
	return line.Bytes()
}
