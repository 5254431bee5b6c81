package transport

import (
	"bytes"
	"crypto/sha256"
	_ "embed" // home.html
	"encoding/base64"
	"encoding/json"
	"html/template"
	"net/http"
	"strings"

	"github.com/holdfast-dev/holdfast/transport/problem"
)

// Index is the content of the server's index page.
type Home struct {
	Classes   []ClassIntro // sorted by name
	Docs      string       // URL
	Operators string       // URL of the admin listener; empty to omit it
}

// ClassSummary describes a class on the index page. Only Name is required.
type ClassIntro struct {
	Name  string     `json:"name"`
	About string     `json:"about,omitempty"`
	Try   *FirstCall `json:"try,omitempty"`
}

// ExampleRequest is a request that works on a new object.
type FirstCall struct {
	Method string `json:"method"`
	Path   string `json:"path"` // begins with /objects/
	Body   string `json:"body,omitempty"`
}

// Names returns the names of the classes.
func (h *Home) Names() []string {
	names := make([]string, len(h.Classes))
	for i, class := range h.Classes {
		names[i] = class.Name
	}
	return names
}

//go:embed home.html
var homeSource string

// indexPage serves / and /objects.
type homePage struct {
	home   Home
	page   *template.Template
	policy string // Content-Security-Policy of the page
}

func newHomePage(home Home) *homePage {
	home.Classes = append([]ClassIntro{}, home.Classes...) // encodes as [] instead of null
	_, rest, _ := strings.Cut(homeSource, "<style>")
	style, _, _ := strings.Cut(rest, "</style>")
	hash := sha256.Sum256([]byte(style))
	return &homePage{
		home: home,
		page: template.Must(template.New("home").Parse(homeSource)),
		// connect-src lets developers call objects from the browser console.
		policy: "default-src 'none'; style-src 'sha256-" + base64.StdEncoding.EncodeToString(hash[:]) + "'; img-src data:; " +
			"connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
	}
}

// serve responds with HTML or JSON, depending on the Accept header.
func (p *homePage) serve(w http.ResponseWriter, r *http.Request, kind routeKind) error {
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
		}{p.home.Names()})
	case strings.Contains(r.Header.Get("Accept"), "text/html"):
		h.Set("Content-Type", "text/html; charset=utf-8")
		h.Set("Content-Security-Policy", p.policy)
		h.Set("Referrer-Policy", "no-referrer")
		body = p.render(r)
	default:
		h.Set("Content-Type", "application/json")
		body = encodeLine(struct {
			Service   string       `json:"service"`
			Call      string       `json:"call"`
			Classes   []ClassIntro `json:"classes"`
			Docs      string       `json:"docs,omitempty"`
			Operators string       `json:"operators,omitempty"`
		}{"holdfast", "/objects/{class}/{name}/{path}", p.home.Classes, p.home.Docs, p.home.Operators})
	}
	_, _ = w.Write(body) // fails only if the client is gone
	return nil
}

func (p *homePage) render(r *http.Request) []byte {
	scheme := forwardedScheme(r)
	if scheme != "https" {
		scheme = "http"
	}
	var page bytes.Buffer
	err := p.page.Execute(&page, struct {
		Home

		Base string
	}{p.home, scheme + "://" + r.Host})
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
