package assets

import (
	"path"
	"strings"

	"github.com/holdfast-dev/holdfast/objects/js/bundle"
)

// pages are the files of a project by the addresses that they have.
type pages struct {
	files map[string]*file
	moved map[string]string // other addresses that a page could have, and the one that it has
}

// newPages gives files their addresses: pages lose .html and index.html, and end with a slash or
// without one as the project says. All others are at their names.
func newPages(all []*file, handling string) pages {
	p := pages{files: make(map[string]*file, len(all)), moved: make(map[string]string)}
	// Where /foo.html and /foo/index.html have one address, the slash decides whose it is.
	last := handling == bundle.HTMLForceSlash
	for _, index := range []bool{!last, last} {
		for _, f := range all {
			if strings.HasSuffix(f.Path, "/index.html") == index {
				p.files[address(f.Path, handling)] = f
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
		to, at := address(f.Path, handling), stem(f.Path)
		for _, from := range []string{at, at + "/", at + "/index", at + "/index.html", at + ".html"} {
			if p.moved[from] == "" || from == f.Path {
				p.moved[from] = to
			}
		}
	}
	return p
}

// stem is what all addresses that a page could have begin with.
func stem(name string) string { return strings.TrimSuffix(strings.TrimSuffix(name, ".html"), "/index") }

func address(name, handling string) string {
	if path.Ext(name) != ".html" || handling == bundle.HTMLNone {
		return name
	}
	at, index := stem(name), strings.HasSuffix(name, "/index.html")
	if at == "" || handling == bundle.HTMLForceSlash || index && handling == bundle.HTMLAutoSlash {
		return at + "/"
	}
	return at
}
