package console

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"fmt"
	"io/fs"
	"net/http"
	"path"
	"time"
)

//go:embed static
var static embed.FS

// policy confines the page to its own origin. Trusted Types without a policy make every assignment
// of HTML from a script fail, so the names and values of objects can never become markup.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; " +
	"form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

// Register serves the page at / and its assets below /console/.
func Register(mux *http.ServeMux) error {
	// Package mime is not used, because its types depend on the machine.
	types := map[string]string{
		".html": "text/html; charset=utf-8", ".js": "text/javascript; charset=utf-8", ".css": "text/css; charset=utf-8", ".svg": "image/svg+xml",
	}
	files, err := fs.ReadDir(static, "static")
	if err != nil {
		return fmt.Errorf("console: list files: %w", err)
	}
	for _, file := range files {
		body, err := static.ReadFile("static/" + file.Name())
		if err != nil {
			return fmt.Errorf("console: %w", err)
		}
		pattern := "GET /console/" + file.Name()
		if file.Name() == "index.html" {
			pattern = "GET /{$}"
		}
		mux.Handle(pattern, fileHandler(body, types[path.Ext(file.Name())]))
	}
	return nil
}

func fileHandler(body []byte, contentType string) http.HandlerFunc {
	etag := fmt.Sprintf(`"%.16x"`, sha256.Sum256(body))
	return func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Type", contentType)
		h.Set("Content-Security-Policy", policy)
		h.Set("Cross-Origin-Opener-Policy", "same-origin")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("Cache-Control", "no-cache")
		h.Set("Etag", etag)
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(body))
	}
}
