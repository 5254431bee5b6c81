package javascript

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/objects/js/bundle"
	"github.com/holdfast-dev/holdfast/transport/admin"
)

// inspectHandlers returns the admin handlers for a project's sources and recent errors. stored,
// which may be nil, fetches a version that this node is not running.
func (h *ScriptHost) inspectHandlers(stored func(ctx context.Context, project, version string) (*bundle.Bundle, error)) map[string]admin.Operation {
	sources := func(r *http.Request) (map[string]string, error) {
		project, version := r.PathValue("project"), r.URL.Query().Get("version")
		for _, now := range *h.active.Load() {
			if now.release.bundle.Script == project && strings.HasPrefix(now.release.hash, version) {
				return now.release.bundle.Sources(), nil
			}
		}
		if version == "" || stored == nil {
			return nil, adminError(http.StatusNotFound, "no_version", "This node does not run that version of project %q.", project)
		}
		b, err := stored(r.Context(), project, version)
		if err != nil {
			return nil, cmp.Or(toAdminError(err), err)
		}
		return b.Sources(), nil
	}
	return map[string]admin.Operation{
		"GET /projects/{project}/errors": func(r *http.Request) (any, error) { return h.runtime.Failures(r.PathValue("project")), nil },
		"GET /projects/{project}/sources": func(r *http.Request) (any, error) {
			all, err := sources(r)
			return slices.Sorted(maps.Keys(all)), err
		},
		"GET /projects/{project}/source": func(r *http.Request) (any, error) {
			all, err := sources(r)
			if err != nil {
				return nil, err
			}
			file := r.URL.Query().Get("file")
			text, ok := all[file]
			if !ok {
				return nil, adminError(http.StatusNotFound, "no_file", "The project has no file %q. GET its /sources for a list.", file)
			}
			return map[string]string{"file": file, "text": text}, nil
		},
	}
}
