package deployments

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/internal/secrets"
	"github.com/holdfast-dev/holdfast/objects/js/bundle"
)

// projectStore reads and writes the stored state of projects: a metadata entry for each project, and an
// object for each bundle.
type projectStore struct {
	host *ScriptHost
	keys func() (secrets.Keys, error)
}

// projectPrefix precedes a project's name in the cluster metadata.
const projectPrefix = secrets.ProjectPrefix

func (r projectStore) project(name string) (*Project, error) {
	metadata, _ := r.host.cluster().Metadata()
	return projectOf(metadata[projectPrefix+name])
}

func projectOf(item cluster.Metadata) (*Project, error) {
	p, err := decodeProject(item.Body)
	if err != nil {
		return nil, err
	}
	p.revision = item.Revision
	return p, nil
}

func (r projectStore) names() []string {
	names := []string{}
	metadata, _ := r.host.cluster().Metadata()
	for name := range metadata {
		if project, ok := strings.CutPrefix(name, projectPrefix); ok {
			names = append(names, project)
		}
	}
	slices.Sort(names)
	return names
}

// update calls change on a project and stores the result by compare-and-swap, retrying after a
// conflict. If change fails, nothing is written. Once update returns, reads on this node see the
// result.
func (r projectStore) update(ctx context.Context, name string, change func(p *Project) error) (*Project, error) {
	for {
		metadata, _ := r.host.cluster().Metadata()
		item := metadata[projectPrefix+name]
		p, err := projectOf(item)
		if err != nil {
			return nil, err
		}
		if err := change(p); err != nil {
			return nil, err
		}
		body, err := p.encode()
		if err != nil {
			return nil, err
		}
		if bytes.Equal(body, item.Body) {
			return p, nil
		}
		err = r.host.cluster().WriteMetadata(ctx, projectPrefix+name, item.Revision, body)
		if err != nil && !errors.Is(err, cluster.ErrMetadataConflict) {
			return nil, err
		}
		if waitErr := r.awaitNewer(ctx, name, item.Revision); err == nil || waitErr != nil {
			return p, waitErr
		}
	}
}

// reencrypt re-encrypts the secrets of all projects with the current keys, where necessary.
func (r projectStore) reencrypt(ctx context.Context) error {
	keys, err := r.keys()
	if err != nil {
		return err
	}
	for _, name := range r.names() {
		p, failure := r.project(name)
		if failure == nil && p.Secrets.Reencrypt(keys) {
			_, failure = r.update(ctx, name, func(p *Project) error {
				p.Secrets.Reencrypt(keys)
				return nil
			})
		}
		err = errors.Join(err, failure)
	}
	return err
}

const propagationTimeout = 10 * time.Second

// awaitNewer waits until this node sees a later revision of the project.
func (r projectStore) awaitNewer(ctx context.Context, name string, revision uint64) error {
	ctx, cancel := context.WithTimeout(ctx, propagationTimeout)
	defer cancel()
	for {
		metadata, changed := r.host.cluster().Metadata()
		if metadata[projectPrefix+name].Revision != revision {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return adminError(http.StatusServiceUnavailable, "behind",
				"This node's view of the cluster is stale. Check the deployment on another node.")
		}
	}
}

// bundle returns the object that stores a version's bundle.
func (r projectStore) bundle(version string) *holdfast.Object {
	return r.host.node.Object(bundleClassName, version)
}

const fetchTimeout = 20 * time.Second

func (r projectStore) fetch(ctx context.Context, version string) (*bundle.Bundle, error) {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	return fetchBundle(ctx, r.bundle(version), version)
}

// loadBundle evaluates a bundle with the secrets of its project.
func (r projectStore) loadBundle(ctx context.Context, p *Project, b *bundle.Bundle) (*loadedRelease, error) {
	keys, err := r.keys()
	if err != nil {
		return nil, err
	}
	plain, err := p.Secrets.Open(keys)
	if err != nil {
		return nil, err
	}
	return r.host.load(ctx, b, plain)
}

// fetchByPrefix returns the bundle of the version with the given ID prefix.
func (r projectStore) fetchByPrefix(ctx context.Context, project, version string) (*bundle.Bundle, error) {
	select {
	case <-r.host.ready:
	default:
		return nil, errStarting()
	}
	p, err := r.project(project)
	if err != nil {
		return nil, err
	}
	v, err := p.Find(version)
	if err != nil {
		return nil, err
	}
	return r.fetch(ctx, v.ID)
}

// deleteUnused deletes a bundle unless the project lists it or another request may be adding it. An
// error is only logged, because a leftover bundle merely wastes disk space.
func (r projectStore) deleteUnused(ctx context.Context, project, version string) {
	p, err := r.project(project)
	if err == nil {
		if _, err = p.Find(version); errors.Is(err, errNoVersion) {
			_, err = actor.Invoke[struct{}](ctx, r.bundle(version), "delete", projectRevision{p.revision})
		}
	}
	if err != nil {
		r.host.log.Warn("could not delete an unused bundle", "script", project, "version", version, "error", err)
	}
}
