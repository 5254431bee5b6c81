package bundle

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Assets are the static files of a project.
type Assets struct {
	// Binding is the name under which the files are available in env, or empty.
	Binding string `json:"binding,omitempty"`
	// HTML and NotFound are Wrangler's html_handling and not_found_handling settings.
	HTML     string `json:"html"`
	NotFound string `json:"notFound"`
	// WorkerFirst lists path patterns, such as /api/*, that go to the Worker even if a file
	// matches. Paths that match a pattern starting with ! never go to the Worker.
	WorkerFirst []string `json:"workerFirst,omitempty"`
	Files       []File   `json:"files"`
}

// File is a static file.
type File struct {
	Path string `json:"path"` // absolute, starting with /
	Type string `json:"type"` // the Content-Type header
	Body []byte `json:"body"`
}

// Values of Assets.HTML, which determine the URL paths of HTML files.
const (
	HTMLAutoSlash  = "auto-trailing-slash"  // foo.html is /foo, and foo/index.html is /foo/
	HTMLForceSlash = "force-trailing-slash" // both are /foo/
	HTMLDropSlash  = "drop-trailing-slash"  // both are /foo
	HTMLNone       = "none"                 // the path is the file name
)

// Values of Assets.NotFound, which determine the response when no file matches.
const (
	NotFoundNone = "none"                    // the Worker responds
	NotFoundPage = "404-page"                // the nearest 404.html
	NotFoundApp  = "single-page-application" // index.html
)

func (a *Assets) check() error {
	if a == nil {
		return nil
	}
	var errs []error
	if want := []string{HTMLAutoSlash, HTMLForceSlash, HTMLDropSlash, HTMLNone}; !slices.Contains(want, a.HTML) {
		errs = append(errs, fmt.Errorf("assets: html_handling is %q: want %s", a.HTML, strings.Join(want, ", ")))
	}
	if want := []string{NotFoundNone, NotFoundPage, NotFoundApp}; !slices.Contains(want, a.NotFound) {
		errs = append(errs, fmt.Errorf("assets: not_found_handling is %q: want %s", a.NotFound, strings.Join(want, ", ")))
	}
	for _, f := range a.Files {
		if !strings.HasPrefix(f.Path, "/") {
			errs = append(errs, fmt.Errorf("assets: the path %q does not begin with /", f.Path))
		}
	}
	return errors.Join(errs...)
}
