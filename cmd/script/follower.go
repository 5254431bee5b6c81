package script

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/objects/js/deployment"
)

// follower keeps a node at what is deployed to its cluster.
type follower struct {
	site     *site
	registry registry
	tap      *tap

	unfit atomic.Bool // something that is deployed did not load here: waiting does not help, an operator has to

	// Owned by follow.
	loaded map[edition]*release         // what runs, and what is tried
	told   map[string]deployment.Report // by project: what this node has said last
}

// edition is a version with the secrets of a moment.
type edition struct {
	version string
	secrets int // their revision
}

const (
	// again is after which a node tries again what failed, as reading a bundle whose shard has no owner.
	again = 500 * time.Millisecond
	// atLast is the longest pause between two tries.
	atLast = 10 * time.Second
	// idleLook is after which it looks although nothing has changed: the keys of the cluster may have.
	idleLook = time.Minute
)

func (f *follower) follow(ctx context.Context) {
	retry := again
	for ctx.Err() == nil {
		documents, changed := f.site.node.Metadata()
		f.tap.listen(listeners(documents))
		pause := idleLook
		if err := f.look(ctx, documents); err == nil {
			retry = again
		} else if ctx.Err() == nil {
			f.site.log.Error("this node does not run all that is deployed, and tries again", "error", err)
			pause, retry = retry, min(2*retry, atLast)
		}
		timer := time.NewTimer(pause)
		select {
		case <-changed:
		case <-timer.C:
		case <-ctx.Done():
		}
		timer.Stop()
	}
}

// look does what the documents say.
func (f *follower) look(ctx context.Context, documents map[string]holdfast.Metadata) error {
	projects := make(map[string]*deployment.Project)
	var errs []error
	for name, document := range documents {
		name, ok := strings.CutPrefix(name, documentPrefix)
		if !ok {
			continue
		}
		p, err := deployment.Decode(document.Body)
		if err != nil {
			errs = append(errs, fmt.Errorf("project %s: %w", name, err))
			continue
		}
		projects[name] = p
	}
	numbers, err := f.run(ctx, projects)
	errs = append(errs, err, f.registry.reencrypt(ctx))
	for name, p := range projects {
		errs = append(errs, f.try(ctx, name, p, numbers[name]))
	}
	return errors.Join(errs...)
}

// run has the site show what is deployed, and returns the numbers of the deployments that now run. A project
// of which a version does not load goes on as it was.
func (f *follower) run(ctx context.Context, projects map[string]*deployment.Project) (map[string]int, error) {
	last := make(map[string]running)
	for _, r := range *f.site.now.Load() {
		last[r.release.bundle.Script] = r
	}
	numbers := make(map[string]int)
	var next []running
	var withheld []claim
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(projects)) {
		p := projects[name]
		if p.Deployed.Version == "" {
			continue
		}
		r, err := f.prepare(ctx, p)
		if err != nil {
			errs = append(errs, fmt.Errorf("project %s: %w", name, err))
			r = last[name]
			if unfit, ok := errors.AsType[*unfitError](err); ok {
				f.unfit.Store(true)
				if r.release == nil {
					withheld = append(withheld, unfit.claim)
				}
			} else if len(last) == 0 {
				return nil, errors.Join(errs...) // its routes are not known yet, and their requests must not go to another project
			}
		} else {
			numbers[name] = p.Deployed.Number
		}
		if r.release != nil {
			next = append(next, r)
		}
	}
	if len(errs) > 0 && len(next) == 0 {
		return nil, errors.Join(errs...) // clients go on waiting
	}
	f.site.withheld.Store(new(slices.Concat(withheld, *f.site.withheld.Load()))) // the old ones until their project is shown
	defer f.site.withheld.Store(&withheld)
	if err := f.site.show(next); err != nil {
		return nil, errors.Join(append(errs, err)...)
	}
	f.forget(projects, last, next)
	return numbers, errors.Join(errs...)
}

// prepare loads what is deployed of a project.
func (f *follower) prepare(ctx context.Context, p *deployment.Project) (r running, err error) {
	if r.release, err = f.load(ctx, p, p.Deployed.Version); err != nil || p.Deployed.Rest == "" {
		return r, err
	}
	r.percent = p.Deployed.Percent
	r.rest, err = f.load(ctx, p, p.Deployed.Rest)
	return r, err
}

// forget gives up the releases that are neither shown nor tried. Those that were shown are the site's to close.
func (f *follower) forget(projects map[string]*deployment.Project, last map[string]running, next []running) {
	wanted, shown := make(map[edition]bool), make(map[*release]bool)
	for _, p := range projects {
		wanted[edition{p.Trial.Version, p.Secrets.Revision}] = true
	}
	for _, r := range next {
		shown[r.release], shown[r.rest] = true, true
	}
	were := make(map[*release]bool)
	for _, r := range last {
		were[r.release], were[r.rest] = true, true
	}
	for e, r := range f.loaded {
		switch {
		case shown[r]:
		case were[r]:
			delete(f.loaded, e)
		case !wanted[e]:
			delete(f.loaded, e)
			r.script.Close()
		}
	}
}

// try loads the version that is tried, and tells whoever deploys how that went, and what runs.
func (f *follower) try(ctx context.Context, name string, p *deployment.Project, runs int) error {
	if p.Trial.Version == "" {
		return nil
	}
	last := f.told[name]
	report := deployment.Report{Node: f.site.node.Name(), Trial: p.Trial.Number, Deployment: runs}
	if report.Trial == last.Trial {
		report.Error = last.Error
	} else if _, err := f.load(ctx, p, p.Trial.Version); err != nil {
		unfit, ok := errors.AsType[*unfitError](err)
		if !ok {
			return err // it is not the version's fault
		}
		report.Error = unfit.Error()
	}
	if report == last {
		return nil
	}
	if _, err := actor.Invoke[struct{}](ctx, f.registry.bundle(p.Trial.Version), "report", report); err != nil {
		return fmt.Errorf("say that version %s was tried: %w", p.Trial.Version, err)
	}
	f.told[name] = report
	return nil
}

// load returns a version that is ready to run.
func (f *follower) load(ctx context.Context, p *deployment.Project, version string) (*release, error) {
	e := edition{version, p.Secrets.Revision}
	if r := f.loaded[e]; r != nil {
		return r, nil
	}
	b, err := f.registry.fetch(ctx, version)
	if err != nil {
		return nil, err
	}
	r, err := f.registry.loadBundle(ctx, p, b)
	if err != nil {
		return nil, &unfitError{err, claim{newRoutes(b.Routes), b.Classes()}}
	}
	f.loaded[e] = r
	return r, nil
}

// unfitError means that a version was read, and cannot run here.
type unfitError struct {
	error

	claim claim
}

// Unwrap returns the reason.
func (e *unfitError) Unwrap() error { return e.error }
