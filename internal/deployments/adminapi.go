package deployments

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
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/internal/secrets"
	"github.com/holdfast-dev/holdfast/objects/js"
	"github.com/holdfast-dev/holdfast/objects/js/bundle"
	"github.com/holdfast-dev/holdfast/transport/admin"
)

// adminHandlers returns the deployment endpoints. Every node serves them.
func (c *Controller) adminHandlers() map[string]admin.Operation {
	// Deployed code can read and write the data of every object.
	const read, data, deploy = admin.RoleRead, admin.RoleData, admin.RoleOperate | admin.RoleData
	version := admin.Parameter{Name: "version", Description: "the ID of the version", Required: true}
	handlers := map[string]admin.Operation{
		"PUT /bundles/{version}/{part}": {
			Role: deploy, Summary: "Upload a part of a bundle", Do: c.putBundlePart, Consumes: "application/octet-stream",
			Query: []admin.Parameter{{Name: "of", Description: "the number of parts", Required: true}}, Response: struct{}{},
		},
		"GET /projects": admin.JSON(read, "List the projects", func(*http.Request) ([]string, error) {
			return c.registry.names(), nil
		}),
		"GET /projects/{project}": {Role: read, Summary: "Show a project and its versions", Do: c.getProject, Response: Project{}},
		"POST /projects/{project}/version": {
			Role: deploy, Summary: "Add an uploaded bundle as a version", Do: c.createVersion, Response: Version{},
			Query: []admin.Parameter{version, {Name: "message", Description: "a description of the version"}},
		},
		"POST /projects/{project}/trial": {
			Role: deploy, Summary: "Test-load a version on all nodes", Do: c.startTrial, Response: TrialLoadRequest{},
			Query: []admin.Parameter{version},
		},
		"GET /projects/{project}/trial": {Role: read, Summary: "Show the results of a test load", Do: c.getTrial, Response: TrialLoadStatus{}},
		"POST /projects/{project}/deploy": {
			Role: deploy, Summary: "Deploy a version", Do: c.deploy, Response: DeployResponse{},
			Query: []admin.Parameter{
				version,
				{Name: "after", Description: "the number of the current deployment", Required: true},
				{Name: "percent", Description: "the share of objects that run the version; default 100"},
				{Name: "rollback", Description: "true to skip the D1 migrations if the version is the stable or the previous one"},
			},
		},

		"POST /projects/{project}/log": {
			Role: data, Summary: "Subscribe to a project's log", Do: c.tail.subscribe, Response: "",
			Query: []admin.Parameter{
				{Name: "class", Description: "selects one class"},
				{Name: "name", Description: "selects one object of the class by its name"},
				{Name: "object", Description: "selects one object by its ID"},
			},
		},
		"GET /projects/{project}/log/{session}": {
			Role: data, Summary: "Wait for new log entries", Do: c.tail.poll, Response: LogPage{},
			Query: []admin.Parameter{{Name: "from", Description: "0, or the next field of the previous response", Required: true}},
		},
		"DELETE /projects/{project}/log/{session}": {Role: data, Summary: "Unsubscribe", Do: c.tail.unsubscribe, Response: struct{}{}},

		"GET /projects/{project}/secrets": {Role: read, Summary: "List the names of the secrets", Do: c.listSecrets, Response: []string{}},
		"PUT /projects/{project}/secrets/{name}": {
			Role: deploy, Summary: "Set a secret", Do: c.changeSecret, Consumes: "text/plain", Response: SecretResponse{},
		},
		"DELETE /projects/{project}/secrets/{name}": {Role: deploy, Summary: "Delete a secret", Do: c.changeSecret, Response: SecretResponse{}},
	}
	for pattern, handler := range handlers {
		handler.Do = c.whenReady(handler.Do)
		handlers[pattern] = handler
	}
	return handlers
}

// whenReady rejects requests while the node is loading its projects, and translates errors.
func (c *Controller) whenReady(operation admin.OperationFunc) admin.OperationFunc {
	return func(r *http.Request) (any, error) {
		select {
		case <-c.host.ready:
		default:
			return nil, errStarting()
		}
		response, err := operation(r)
		if known := toAdminError(err); known != nil {
			return nil, known
		}
		return response, err
	}
}

func errStarting() error {
	return adminError(http.StatusServiceUnavailable, "starting", "The node has not loaded its projects yet. Retry, or use another node.")
}

func adminError(status int, code, format string, args ...any) *admin.Error {
	return &admin.Error{Status: status, Code: code, Message: fmt.Sprintf(format, args...)}
}

// toAdminError returns the admin API error for err, or nil if err is nil or unexpected.
func toAdminError(err error) error {
	if known, ok := errors.AsType[*admin.Error](err); ok {
		return known
	}
	for _, mapping := range []struct {
		err    error
		status int
		code   string
	}{
		{errNoVersion, http.StatusNotFound, "no_version"},
		{errAmbiguous, http.StatusConflict, "ambiguous"},
		{errConcurrentDeploy, http.StatusConflict, "concurrent_deploy"},
		{errPercent, http.StatusConflict, "percent"},
		{ErrOrphanedObjects, http.StatusConflict, "lost_objects"},
		{errMigrationFailed, http.StatusConflict, "migration_failed"},
		{errDatabaseUnavailable, http.StatusServiceUnavailable, "unavailable"},
		{errNoBundle, http.StatusNotFound, "no_bundle"},
		{cluster.ErrMetadataRejected, http.StatusConflict, "rejected"},
		{actor.ErrNotOwner, http.StatusServiceUnavailable, "unavailable"},
		{actor.ErrOutcomeUnknown, http.StatusServiceUnavailable, "unknown"},
		{context.DeadlineExceeded, http.StatusServiceUnavailable, "unknown"},
		{actor.ErrClosing, http.StatusServiceUnavailable, "unavailable"},
	} {
		if errors.Is(err, mapping.err) {
			return &admin.Error{Status: mapping.status, Code: mapping.code, Message: err.Error(), Err: err}
		}
	}
	return nil
}

// getProject returns a project without its secrets.
func (c *Controller) getProject(r *http.Request) (any, error) {
	p, err := c.registry.project(r.PathValue("project"))
	if err != nil {
		return nil, err
	}
	p.Secrets = secrets.Set{}
	return p, nil
}

func (c *Controller) putBundlePart(r *http.Request) (any, error) {
	version := r.PathValue("version")
	number, err := strconv.Atoi(r.PathValue("part"))
	of, err2 := strconv.Atoi(r.URL.Query().Get("of"))
	if err := errors.Join(err, err2); err != nil || !validVersionID(version) {
		return nil, adminError(http.StatusBadRequest, "bad_part", "Invalid bundle part. Use PUT /bundles/VERSION/PART?of=PARTS.")
	}
	body, err := io.ReadAll(io.LimitReader(r.Body, PartBytes+1))
	if err != nil {
		return nil, err
	}
	_, err = actor.Invoke[struct{}](r.Context(), c.registry.bundle(version), "put", bundlePart{Number: number, Of: of, Body: body})
	if known, ok := errors.AsType[*actor.Error](err); ok {
		return nil, adminError(known.Status, known.Code, "%s", known.Message)
	}
	return struct{}{}, err
}

// createVersion validates an uploaded bundle and adds it to the project's versions.
func (c *Controller) createVersion(r *http.Request) (any, error) {
	project, version, message := r.PathValue("project"), r.URL.Query().Get("version"), r.URL.Query().Get("message")
	if !validVersionID(version) || len(message) > MaxMessageBytes {
		return nil, adminError(http.StatusBadRequest, "bad_version",
			"The version must be 64 hexadecimal digits, and the message at most %d bytes.", MaxMessageBytes)
	}
	b, err := c.registry.fetch(r.Context(), version)
	if err != nil {
		return nil, err
	}
	if b.Script != project {
		return nil, adminError(http.StatusConflict, "other_project", "The bundle belongs to project %q, not %q.", b.Script, project)
	}
	if err := c.checkBundle(r.Context(), b); err != nil {
		c.registry.deleteUnused(r.Context(), project, version)
		return nil, err
	}
	recorded := Version{ID: version, Created: time.Now().UTC(), Message: message}
	removed := ""
	_, err = c.registry.update(r.Context(), project, func(p *Project) error {
		removed = p.addVersion(recorded)
		return pinBundle(r.Context(), c.registry.bundle(version), version, p.revision)
	})
	if err == nil && removed != "" {
		c.registry.deleteUnused(r.Context(), project, removed)
	}
	return recorded, err
}

// checkBundle rejects a bundle that does not load or conflicts with the deployed projects.
func (c *Controller) checkBundle(ctx context.Context, b *bundle.Bundle) error {
	p, err := c.registry.project(b.Script)
	if err != nil {
		return err
	}
	r, err := c.registry.loadBundle(ctx, p, b)
	if err != nil {
		return adminError(http.StatusUnprocessableEntity, "does_not_load", "%v", err)
	}
	defer r.script.Close()
	if conflict := r.routeConflict(*c.host.active.Load()); conflict != "" {
		return adminError(http.StatusConflict, "no_routes", "%s", conflict)
	}
	current, err := c.deployedBundle(ctx, p)
	if current == nil {
		return err
	}
	return CheckMigrations(current, b)
}

// deployedBundle returns the bundle of the project's stable version. It returns nil if nothing is
// deployed. It also returns nil if the bundle is lost, so that a new deployment is still possible.
func (c *Controller) deployedBundle(ctx context.Context, p *Project) (b *bundle.Bundle, err error) {
	if p.Deployed.Version != "" {
		b, err = c.registry.fetch(ctx, p.Deployed.stable())
	}
	if errors.Is(err, errNoBundle) {
		err = nil
	}
	return b, err
}

func (c *Controller) startTrial(r *http.Request) (any, error) {
	p, err := c.registry.update(r.Context(), r.PathValue("project"), func(p *Project) error {
		v, err := p.Find(r.URL.Query().Get("version"))
		if err == nil {
			p.startTrial(v)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return p.Trial, nil
}

// TrialLoadStatus reports which nodes have test-loaded a version, and with what result.
type TrialLoadStatus struct {
	TrialLoadRequest

	Reports []TrialLoadReport `json:"reports"`
	Pending []string          `json:"pending"` // live nodes that have not reported
}

func (c *Controller) getTrial(r *http.Request) (any, error) {
	p, err := c.registry.project(r.PathValue("project"))
	if err != nil {
		return nil, err
	}
	t := TrialLoadStatus{TrialLoadRequest: p.Trial, Reports: []TrialLoadReport{}, Pending: []string{}}
	if t.Version == "" {
		return t, nil
	}
	t.Reports, err = actor.Invoke[[]TrialLoadReport](r.Context(), c.registry.bundle(t.Version), "reports", t.Number)
	if err != nil {
		return nil, err
	}
	for _, node := range c.host.cluster().Overview(r.Context()).Nodes {
		name := string(node.Name)
		if node.Alive && !slices.ContainsFunc(t.Reports, func(r TrialLoadReport) bool { return r.Node == name }) {
			t.Pending = append(t.Pending, name)
		}
	}
	return t, nil
}

// DeployResponse is the result of deploying a version.
type DeployResponse struct {
	Deployment

	Migrations []MigrationReport `json:"migrations,omitempty"`
}

func (c *Controller) deploy(r *http.Request) (any, error) {
	query := r.URL.Query()
	after, err := strconv.Atoi(query.Get("after"))
	percent, err2 := strconv.Atoi(cmp.Or(query.Get("percent"), "100"))
	if err := errors.Join(err, err2); err != nil {
		return nil, adminError(http.StatusBadRequest, "bad_number", "'after' must be the current deployment number, and 'percent' 1 to 100.")
	}
	var migrations []MigrationReport
	p, err := c.registry.update(r.Context(), r.PathValue("project"), func(p *Project) error {
		v, err := p.Find(query.Get("version"))
		if err != nil || p.Deployed.Number == after+1 && p.Deployed.Version == v.ID {
			return err // err is nil if an earlier attempt of this request has already deployed v
		}
		if err := c.checkTransition(r.Context(), p, v.ID, percent); err != nil {
			return err
		}
		undoes := query.Get("rollback") == "true" && (v.ID == p.Previous || v.ID == p.Deployed.stable())
		if err := p.deploy(v, percent, after, time.Now().UTC()); err != nil {
			return err
		}
		b, err := c.registry.fetch(r.Context(), v.ID)
		if err != nil {
			return err
		}
		if p.Public = publicRoutesOf(b); undoes {
			return nil // undoing a deployment must not depend on a database
		}
		reports, err := c.host.migrateDatabases(r.Context(), b)
		for _, m := range reports {
			if !slices.Contains(migrations, m) { // the update runs again after a conflict
				migrations = append(migrations, m)
			}
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return DeployResponse{p.Deployed, migrations}, nil
}

// checkTransition rejects a version whose classes conflict with the deployed version. checkBundle
// made a similar check at upload time, but another version may have been deployed since then.
// Undoing the last deployment is always allowed.
func (c *Controller) checkTransition(ctx context.Context, p *Project, version string, percent int) error {
	if percent == 100 && (version == p.Previous || version == p.Deployed.stable()) {
		return nil
	}
	current, err := c.deployedBundle(ctx, p)
	if current == nil {
		return err
	}
	next, err := c.registry.fetch(ctx, version)
	if err != nil {
		return err
	}
	if percent < 100 && next.Private != current.Private {
		return adminError(http.StatusConflict, "percent",
			"A gradual rollout cannot change whether clients reach the project. Deploy this version without --percent.")
	}
	if percent < 100 && !maps.Equal(next.IDNames(), current.IDNames()) {
		return adminError(http.StatusConflict, "migrations",
			"A gradual rollout cannot change classes. Deploy this version without --percent, or deploy its migrations separately first.")
	}
	return CheckRollback(current, next)
}

func (c *Controller) listSecrets(r *http.Request) (any, error) {
	p, err := c.registry.project(r.PathValue("project"))
	if err != nil {
		return nil, err
	}
	return append([]string{}, p.Secrets.Names()...), nil
}

// SecretResponse is the result of changing a secret.
type SecretResponse struct {
	Deployment

	Warning string `json:"warning,omitempty"` // set if other secrets are still unreadable
}

// changeSecret sets a secret to the request body, or deletes it.
func (c *Controller) changeSecret(r *http.Request) (any, error) {
	value, err := io.ReadAll(io.LimitReader(r.Body, secrets.MaxBytes+1))
	if err != nil {
		return nil, err
	}
	if (r.Method == http.MethodPut) == (len(value) == 0) {
		return nil, adminError(http.StatusBadRequest, "secret", "Set a secret with PUT and a value, or remove it with DELETE and no body.")
	}
	var response SecretResponse
	keys, err := c.registry.keys()
	if err != nil {
		return nil, err
	}
	p, err := c.registry.update(r.Context(), r.PathValue("project"), func(p *Project) error {
		if err := p.putSecret(keys, r.PathValue("name"), string(value), time.Now().UTC()); err != nil {
			return adminError(http.StatusConflict, "secret", "%v", err)
		}
		response.Warning = ""
		if _, unreadable := p.Secrets.Open(keys); unreadable != nil {
			response.Warning = unreadable.Error()
			return nil //nolint:nilerr // unreadable secrets are replaced one at a time
		}
		return c.checkSecrets(r.Context(), p)
	})
	if err != nil {
		return nil, err
	}
	response.Deployment = p.Deployed
	return response, nil
}

// checkSecrets rejects new secrets if a deployed version fails to load with them. Accepting them
// would leave nodes unable to run the project after a restart.
func (c *Controller) checkSecrets(ctx context.Context, p *Project) error {
	for _, version := range []string{p.Deployed.Version, p.Deployed.Rest} {
		if version == "" {
			continue
		}
		b, err := c.registry.fetch(ctx, version)
		if errors.Is(err, errNoBundle) {
			continue // deploying the version again may need the secret
		}
		if err != nil {
			return err
		}
		r, err := c.registry.loadBundle(ctx, p, b)
		if err != nil {
			return adminError(http.StatusUnprocessableEntity, "does_not_load",
				"The deployed version would no longer load, so nothing has changed: %v", err)
		}
		r.script.Close()
	}
	return nil
}

// inspectHandlers returns the admin handlers for a project's sources and recent errors. If stored
// is not nil, the handlers call it to fetch a version that this node is not running.
func (h *ScriptHost) inspectHandlers(
	stored func(ctx context.Context, project, version string) (*bundle.Bundle, error),
) map[string]admin.Operation {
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
	version := admin.Parameter{Name: "version", Description: "a prefix of the version's ID; default: the running version"}
	return map[string]admin.Operation{
		"GET /projects/{project}/errors": admin.JSON(admin.RoleData, "List recent errors", func(r *http.Request) ([]js.UncaughtError, error) {
			return h.runtime.Failures(r.PathValue("project")), nil
		}),
		"GET /projects/{project}/sources": admin.JSON(admin.RoleData, "List the source files", func(r *http.Request) ([]string, error) {
			all, err := sources(r)
			return slices.Sorted(maps.Keys(all)), err
		}, version),
		"GET /projects/{project}/source": admin.JSON(admin.RoleData, "Show a source file", func(r *http.Request) (map[string]string, error) {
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
		}, version, admin.Parameter{Name: "file", Description: "the name of the file", Required: true}),
	}
}
