package assets

import (
	"path"
	"strings"

	"github.com/holdfast-dev/holdfast/objects/js/bundle"
)

// routeTable maps URL paths to files.
type routeTable struct {
	files     map[string]*file
	redirects map[string]string // from alternative paths of a page to its canonical path
}

// newRouteTable assigns each file its canonical path. HTML files lose ".html" or "index.html", and
// handling decides on the trailing slash. Other files keep their names.
func newRouteTable(all []*file, handling string) routeTable {
	p := routeTable{files: make(map[string]*file, len(all)), redirects: make(map[string]string)}
	// If /foo.html and /foo/index.html have the same path, index.html wins only with forced
	// slashes.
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
