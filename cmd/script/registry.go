package script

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
	"github.com/holdfast-dev/holdfast/objects/js/bundle"
	"github.com/holdfast-dev/holdfast/objects/js/deployment"
)

// registry is what a cluster keeps of projects: a document for each, and an object for each bundle.
type registry struct {
	site *site
	keys func() (deployment.Keys, error) // for secrets, derived from those of the cluster
}

// documentPrefix is before the names of projects among the documents of a cluster.
const documentPrefix = "project/"

// project returns what the cluster knows of a project.
func (r registry) project(name string) (*deployment.Project, error) {
	documents, _ := r.site.node.Metadata()
	return deployment.Decode(documents[documentPrefix+name].Body)
}

// names returns the projects of which the cluster knows, sorted.
func (r registry) names() []string {
	names := []string{}
	documents, _ := r.site.node.Metadata()
	for name := range documents {
		if project, ok := strings.CutPrefix(name, documentPrefix); ok {
			names = append(names, project)
		}
	}
	slices.Sort(names)
	return names
}

// change changes what the cluster knows of a project, with change, which is called again if somebody else
// was faster. After an error of change nothing has changed. When it returns this node knows the change, too, so that
// whoever asks it next meets that.
func (r registry) change(ctx context.Context, name string, change func(p *deployment.Project) error) (*deployment.Project, error) {
	for {
		documents, _ := r.site.node.Metadata()
		document := documents[documentPrefix+name]
		p, err := deployment.Decode(document.Body)
		if err != nil {
			return nil, err
		}
		if err := change(p); err != nil {
			return nil, err
		}
		body, err := p.Encode()
		if err != nil {
			return nil, err
		}
		if bytes.Equal(body, document.Body) {
			return p, nil
		}
		err = r.site.node.PutMetadata(ctx, documentPrefix+name, document.Revision, body)
		if err != nil && !errors.Is(err, holdfast.ErrMetadataConflict) {
			return nil, err
		}
		if heard := r.hear(ctx, name, document.Revision); err == nil || heard != nil {
			return p, heard
		}
	}
}

// reencrypt re-encrypts the secrets of all projects with the current keys, where necessary.
func (r registry) reencrypt(ctx context.Context) error {
	keys, err := r.keys()
	if err != nil {
		return err
	}
	for _, name := range r.names() {
		p, failure := r.project(name)
		if failure == nil && p.Secrets.Reencrypt(keys) {
			_, failure = r.change(ctx, name, func(p *deployment.Project) error {
				p.Secrets.Reencrypt(keys)
				return nil
			})
		}
		err = errors.Join(err, failure)
	}
	return err
}

// hearWithin is far more than a node takes to learn of what another one has written.
const hearWithin = 10 * time.Second

// hear returns when this node knows a later revision of a project than that.
func (r registry) hear(ctx context.Context, name string, revision uint64) error {
	ctx, cancel := context.WithTimeout(ctx, hearWithin)
	defer cancel()
	for {
		documents, changed := r.site.node.Metadata()
		if documents[documentPrefix+name].Revision != revision {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return refused(http.StatusServiceUnavailable, "behind",
				"This node does not hear what the others agree on. Ask another one what is deployed.")
		}
	}
}

// bundle returns the object that has the bundle of a version.
func (r registry) bundle(version string) *holdfast.Object {
	return r.site.node.Object(deployment.BundleClassName, version)
}

// fetchWithin bounds reading a bundle.
const fetchWithin = 20 * time.Second

func (r registry) fetch(ctx context.Context, version string) (*bundle.Bundle, error) {
	ctx, cancel := context.WithTimeout(ctx, fetchWithin)
	defer cancel()
	return deployment.Fetch(ctx, r.bundle(version), version)
}

// loadBundle evaluates a bundle with the secrets of its project.
func (r registry) loadBundle(ctx context.Context, p *deployment.Project, b *bundle.Bundle) (*release, error) {
	keys, err := r.keys()
	if err != nil {
		return nil, err
	}
	secrets, err := p.Secrets.Open(keys)
	if err != nil {
		return nil, err
	}
	return r.site.load(ctx, b, secrets)
}

// stored returns a version of a project, by its first digits.
func (r registry) stored(ctx context.Context, project, version string) (*bundle.Bundle, error) {
	select {
	case <-r.site.open:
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

// drop deletes the bundle of what is no version of the project. It may fail: then the bundle takes its place on
// the disks until it is uploaded and refused again.
func (r registry) drop(ctx context.Context, project, version string) {
	p, err := r.project(project)
	if err == nil {
		if _, err = p.Find(version); errors.Is(err, deployment.ErrNoVersion) {
			_, err = actor.Invoke[struct{}](ctx, r.bundle(version), "delete", struct{}{})
		}
	}
	if err != nil {
		r.site.log.Warn("a bundle that nobody needs was not deleted", "script", project, "version", version, "error", err)
	}
}
