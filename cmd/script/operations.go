package script

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/objects/js/bundle"
	"github.com/holdfast-dev/holdfast/objects/js/deployment"
	"github.com/holdfast-dev/holdfast/transport/admin"
)

// operations are what 'holdfast deploy' and its kin ask of a node. Any node may be asked.
func (d *desk) operations() map[string]admin.Operation {
	return map[string]admin.Operation{
		"PUT /bundles/{version}/{part}":    d.attached(d.store),
		"GET /projects":                    d.attached(func(*http.Request) (any, error) { return d.registry.names(), nil }),
		"GET /projects/{project}":          d.attached(d.show),
		"POST /projects/{project}/version": d.attached(d.record),
		"POST /projects/{project}/trial":   d.attached(d.begin),
		"GET /projects/{project}/trial":    d.attached(d.progress),
		"POST /projects/{project}/deploy":  d.attached(d.deploy),

		"POST /projects/{project}/log":             d.attached(d.sessions.listen),
		"GET /projects/{project}/log/{session}":    d.attached(d.sessions.hearMore),
		"DELETE /projects/{project}/log/{session}": d.attached(d.sessions.hangUp),

		"GET /projects/{project}/secrets":           d.attached(d.secrets),
		"PUT /projects/{project}/secrets/{name}":    d.attached(d.changeSecret),
		"DELETE /projects/{project}/secrets/{name}": d.attached(d.changeSecret),
	}
}

// attached refuses an operation while the node is starting.
func (d *desk) attached(operation admin.Operation) admin.Operation {
	return func(r *http.Request) (any, error) {
		select {
		case <-d.site.open:
		default:
			if !d.follower.unfit.Load() {
				return nil, errStarting()
			}
		}
		answer, err := operation(r)
		if told := explain(err); told != nil {
			return nil, told
		}
		return answer, err
	}
}

func errStarting() error {
	return refused(http.StatusServiceUnavailable, "starting", "The node does not have its scripts yet. Try again, or ask another node.")
}

func refused(status int, code, format string, args ...any) *admin.Error {
	return &admin.Error{Status: status, Code: code, Message: fmt.Sprintf(format, args...)}
}

// explain says to an operator what went wrong; nil: nothing that one could help.
func explain(err error) error {
	if told, ok := errors.AsType[*admin.Error](err); ok {
		return told
	}
	for _, mistake := range []struct {
		err    error
		status int
		code   string
	}{
		{deployment.ErrNoVersion, http.StatusNotFound, "no_version"},
		{deployment.ErrAmbiguous, http.StatusConflict, "ambiguous"},
		{deployment.ErrOvertaken, http.StatusConflict, "overtaken"},
		{deployment.ErrPercent, http.StatusConflict, "percent"},
		{deployment.ErrOrphanedObjects, http.StatusConflict, "lost_objects"},
		{deployment.ErrNoBundle, http.StatusNotFound, "no_bundle"},
		{holdfast.ErrMetadataRejected, http.StatusConflict, "refused"},
		{actor.ErrNotOwner, http.StatusServiceUnavailable, "later"},
		{actor.ErrOutcomeUnknown, http.StatusServiceUnavailable, "unknown"},
		{context.DeadlineExceeded, http.StatusServiceUnavailable, "unknown"},
	} {
		if errors.Is(err, mistake.err) {
			return &admin.Error{Status: mistake.status, Code: mistake.code, Message: err.Error(), Err: err}
		}
	}
	return nil
}

// show returns what is known of a project, but for its secrets.
func (d *desk) show(r *http.Request) (any, error) {
	p, err := d.registry.project(r.PathValue("project"))
	if err != nil {
		return nil, err
	}
	p.Secrets = deployment.Secrets{}
	return p, nil
}

// store keeps a part of a bundle.
func (d *desk) store(r *http.Request) (any, error) {
	version := r.PathValue("version")
	number, err := strconv.Atoi(r.PathValue("part"))
	of, err2 := strconv.Atoi(r.URL.Query().Get("of"))
	if err := errors.Join(err, err2); err != nil || !deployment.ValidID(version) {
		return nil, refused(http.StatusBadRequest, "bad_part", "Want PUT /bundles/VERSION/0?of=3.")
	}
	body, err := io.ReadAll(io.LimitReader(r.Body, deployment.PartBytes+1))
	if err != nil {
		return nil, err
	}
	_, err = actor.Invoke[struct{}](r.Context(), d.registry.bundle(version), "put", deployment.Part{Number: number, Of: of, Body: body})
	if told, ok := errors.AsType[*actor.Error](err); ok {
		return nil, refused(told.Status, told.Code, "%s", told.Message)
	}
	return struct{}{}, err
}

// record evaluates a bundle that was stored, and makes it a version of its project.
func (d *desk) record(r *http.Request) (any, error) {
	project, version, message := r.PathValue("project"), r.URL.Query().Get("version"), r.URL.Query().Get("message")
	if !deployment.ValidID(version) || len(message) > deployment.MaxMessageBytes {
		return nil, refused(http.StatusBadRequest, "bad_version", "Want a version of 64 hexadecimal digits, and a message of at most %d bytes.",
			deployment.MaxMessageBytes)
	}
	b, err := d.registry.fetch(r.Context(), version)
	if err != nil {
		return nil, err
	}
	if b.Script != project {
		return nil, refused(http.StatusConflict, "other_project", "The bundle is of the project %q, not of %q.", b.Script, project)
	}
	if err := d.evaluate(r.Context(), b); err != nil {
		d.registry.drop(r.Context(), project, version)
		return nil, err
	}
	recorded := deployment.Version{ID: version, Created: time.Now().UTC(), Message: message}
	forgotten := ""
	_, err = d.registry.change(r.Context(), project, func(p *deployment.Project) error {
		forgotten = p.Record(recorded)
		return nil
	})
	if err == nil && forgotten != "" {
		d.registry.drop(r.Context(), project, forgotten)
	}
	return recorded, err
}

// evaluate refuses a bundle that does not load, or would not go with what runs.
func (d *desk) evaluate(ctx context.Context, b *bundle.Bundle) error {
	p, err := d.registry.project(b.Script)
	if err != nil {
		return err
	}
	r, err := d.registry.loadBundle(ctx, p, b)
	if err != nil {
		return refused(http.StatusUnprocessableEntity, "does_not_load", "%v", err)
	}
	defer r.script.Close()
	for _, running := range *d.site.now.Load() {
		other := running.release
		if other.bundle.Script != b.Script && other.script.HasWorker() && r.script.HasWorker() && len(other.routes) == 0 && len(r.routes) == 0 {
			return refused(http.StatusConflict, "no_routes",
				"The project %s gets all requests: say by 'routes' in the project file which are for %s.",
				other.bundle.Script, b.Script)
		}
	}
	current, err := d.deployedBundle(ctx, p)
	if current == nil {
		return err
	}
	return deployment.CheckMigrations(current, b)
}

// deployedBundle returns the bundle of the project's stable version. It returns nil if there is none
// or it is lost, which must not prevent the next deployment.
func (d *desk) deployedBundle(ctx context.Context, p *deployment.Project) (b *bundle.Bundle, err error) {
	if p.Deployed.Version != "" {
		b, err = d.registry.fetch(ctx, p.Deployed.Full())
	}
	if errors.Is(err, deployment.ErrNoBundle) {
		err = nil
	}
	return b, err
}

// begin asks all nodes to load a version.
func (d *desk) begin(r *http.Request) (any, error) {
	p, err := d.registry.change(r.Context(), r.PathValue("project"), func(p *deployment.Project) error {
		v, err := p.Find(r.URL.Query().Get("version"))
		if err == nil {
			p.Try(v)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return p.Trial, nil
}

// trial is how far the nodes are with a version that they are to load.
type trial struct {
	deployment.Trial

	Reports []deployment.Report `json:"reports"`
	Silent  []string            `json:"silent"` // nodes that run and have said nothing
}

func (d *desk) progress(r *http.Request) (any, error) {
	p, err := d.registry.project(r.PathValue("project"))
	if err != nil {
		return nil, err
	}
	t := trial{Trial: p.Trial, Reports: []deployment.Report{}, Silent: []string{}}
	if t.Version == "" {
		return t, nil
	}
	t.Reports, err = actor.Invoke[[]deployment.Report](r.Context(), d.registry.bundle(t.Version), "reports", t.Number)
	if err != nil {
		return nil, err
	}
	for _, node := range d.site.node.Overview(r.Context()).Nodes {
		name := string(node.Name)
		if node.Alive && !slices.ContainsFunc(t.Reports, func(r deployment.Report) bool { return r.Node == name }) {
			t.Silent = append(t.Silent, name)
		}
	}
	return t, nil
}

// deploy has a version run from now on.
func (d *desk) deploy(r *http.Request) (any, error) {
	query := r.URL.Query()
	after, err := strconv.Atoi(query.Get("after"))
	percent, err2 := strconv.Atoi(cmp.Or(query.Get("percent"), "100"))
	if err := errors.Join(err, err2); err != nil {
		return nil, refused(http.StatusBadRequest, "bad_number", "after is the number of the deployment that runs now, and percent 1 to 100.")
	}
	p, err := d.registry.change(r.Context(), r.PathValue("project"), func(p *deployment.Project) error {
		v, err := p.Find(query.Get("version"))
		if err != nil || p.Deployed.Number == after+1 && p.Deployed.Version == v.ID {
			return err // it is done: an answer was lost
		}
		if err := d.checkTransition(r.Context(), p, v.ID, percent); err != nil {
			return err
		}
		return p.Deploy(v, percent, after, time.Now().UTC())
	})
	if err != nil {
		return nil, err
	}
	return p.Deployed, nil
}

// checkTransition rejects a version whose classes conflict with the deployed version, which may have
// changed since the upload. Undoing the last deployment is always possible.
func (d *desk) checkTransition(ctx context.Context, p *deployment.Project, version string, percent int) error {
	if percent == 100 && (version == p.Before || version == p.Deployed.Full()) {
		return nil
	}
	current, err := d.deployedBundle(ctx, p)
	if current == nil {
		return err
	}
	next, err := d.registry.fetch(ctx, version)
	if err != nil {
		return err
	}
	if percent < 100 && !maps.Equal(next.IDNames(), current.IDNames()) {
		return refused(http.StatusConflict, "migrations",
			"This version has other classes than the deployed one. Deploy it without --percent, or deploy its migrations separately first.")
	}
	return deployment.CheckRollback(current, next)
}
