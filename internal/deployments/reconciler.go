package deployments

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/internal/retry"
	"github.com/holdfast-dev/holdfast/internal/secrets"
)

// reconciler makes a node run the versions that the cluster metadata lists as deployed.
type reconciler struct {
	host     *ScriptHost
	registry projectStore
	capture  *logCapture

	problems atomic.Pointer[[]string] // describes the projects that were broken in the last pass

	// Only the goroutine that executes run uses these fields.
	loaded     map[versionAndSecrets]*loadedRelease // running and trial versions
	lastReport map[string]TrialLoadReport           // by project
}

// versionAndSecrets is the cache key of a loadedRelease: a version ID and a secrets revision.
type versionAndSecrets struct {
	version string
	secrets int
}

const (
	// Backoff after a failure, such as reading a bundle whose shard has no owner.
	minRetryDelay = 500 * time.Millisecond
	maxRetryDelay = 10 * time.Second
	// resyncInterval is the time between passes while the metadata does not change.
	resyncInterval = time.Minute
)

func (rc *reconciler) run(ctx context.Context) {
	failures := 0
	for ctx.Err() == nil {
		metadata, changed := rc.host.cluster().Metadata()
		rc.capture.setSubscriptions(activeSubscriptions(metadata))
		pause := resyncInterval
		if err := rc.reconcile(ctx, metadata); err == nil {
			failures = 0
		} else if ctx.Err() == nil {
			rc.host.log.Error("could not apply the deployed projects; retrying", "error", err)
			failures++
			pause = retry.Backoff{First: minRetryDelay, Max: maxRetryDelay}.After(failures)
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

func (rc *reconciler) reconcile(ctx context.Context, metadata map[string]cluster.Metadata) error {
	projects := make(map[string]*Project)
	var errs []error
	for name, item := range metadata {
		name, ok := strings.CutPrefix(name, projectPrefix)
		if !ok {
			continue
		}
		p, err := decodeProject(item.Body)
		if err != nil {
			errs = append(errs, fmt.Errorf("project %s: %w", name, err))
			continue
		}
		projects[name] = p
	}
	numbers, err := rc.applyDeployments(ctx, projects)
	errs = append(errs, err, rc.registry.reencrypt(ctx))
	for name, p := range projects {
		errs = append(errs, rc.reportTrial(ctx, name, p, numbers[name]))
	}
	return errors.Join(errs...)
}

// applyDeployments activates the deployed versions and returns the deployment number of each
// up-to-date project. If a version cannot be loaded, its project keeps running the old version. If
// there is none, the project's requests fail, and the other projects run.
func (rc *reconciler) applyDeployments(ctx context.Context, projects map[string]*Project) (map[string]int, error) {
	last := make(map[string]runningReleases)
	for _, r := range *rc.host.active.Load() {
		last[r.release.bundle.Script] = r
	}
	numbers := make(map[string]int)
	var next []runningReleases
	var reserved []routeReservation
	var problems []string
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(projects)) {
		p := projects[name]
		if p.Deployed.Version == "" {
			continue
		}
		r, err := rc.loadRollout(ctx, p)
		if err == nil {
			numbers[name], err = p.Deployed.Number, rc.checkStored(ctx, p)
		} else if r = last[name]; r.release == nil {
			if !isPermanent(err) && !rc.host.isReady() && !rc.host.stoppedWaiting.Load() {
				return nil, fmt.Errorf("project %s: %w", name, err) // a starting node waits for a shard to get its owner
			}
			reserved = append(reserved, newRouteReservation(name, p.Public, isPermanent(err)))
		}
		if err != nil {
			errs, problems = append(errs, fmt.Errorf("project %s: %w", name, err)), append(problems, describeFailure(name, err))
		}
		if r.release != nil {
			next = append(next, r)
		}
	}
	rc.problems.Store(&problems)
	rc.host.reserved.Store(new(slices.Concat(reserved, *rc.host.reserved.Load()))) // keep the old reservations until their projects are active
	defer rc.host.reserved.Store(&reserved)
	if err := rc.host.activate(next); err != nil {
		return nil, errors.Join(append(errs, err)...)
	}
	rc.prune(projects, last, next)
	return numbers, errors.Join(errs...)
}

// isPermanent reports whether a version cannot be loaded until an operator acts.
func isPermanent(err error) bool {
	_, failed := errors.AsType[*loadError](err)
	return failed || errors.Is(err, errNoBundle)
}

// describeFailure omits the error, which may quote the script's data, because every admin role sees the text.
func describeFailure(project string, err error) string {
	switch {
	case errors.Is(err, errNoBundle):
		return fmt.Sprintf("project %s is broken: its bundle is lost; deploy it again", project)
	case errors.Is(err, secrets.ErrKey):
		return fmt.Sprintf("project %s is broken: no key decrypts its secrets; restore the key, or set them again", project)
	case isPermanent(err):
		return fmt.Sprintf("project %s is broken: its deployed version does not load; see the log", project)
	}
	return fmt.Sprintf("project %s is not loaded: its bundle is unavailable", project)
}

// Problems describes the projects that this node cannot load, or could not load after a restart.
func (rc *reconciler) Problems() []string {
	if problems := rc.problems.Load(); problems != nil {
		return *problems
	}
	return nil
}

// storedTimeout limits checkStored, so that a shard without an owner delays deployments only briefly.
const storedTimeout = time.Second

// checkStored returns errNoBundle if the cluster has certainly lost a version that this node still runs.
func (rc *reconciler) checkStored(ctx context.Context, p *Project) error {
	ctx, cancel := context.WithTimeout(ctx, storedTimeout)
	defer cancel()
	for _, version := range slices.Compact([]string{p.Deployed.Version, p.Deployed.stable()}) {
		if stored, err := actor.Invoke[bool](ctx, rc.registry.bundle(version), "exists", struct{}{}); err == nil && !stored {
			return fmt.Errorf("deployment: version %s: %w", version, errNoBundle)
		}
	}
	return nil
}

func (rc *reconciler) loadRollout(ctx context.Context, p *Project) (r runningReleases, err error) {
	if r.release, err = rc.load(ctx, p, p.Deployed.Version); err != nil || p.Deployed.Rest == "" {
		return r, err
	}
	r.percent = p.Deployed.Percent
	r.stable, err = rc.load(ctx, p, p.Deployed.Rest)
	return r, err
}

// prune removes cached releases that are neither deployed nor being test-loaded. It closes only the
// releases that were never active; the ScriptHost closes the others.
func (rc *reconciler) prune(projects map[string]*Project, last map[string]runningReleases, next []runningReleases) {
	wanted, active := make(map[versionAndSecrets]bool), make(map[*loadedRelease]bool)
	for _, p := range projects {
		wanted[versionAndSecrets{p.Trial.Version, p.Secrets.Revision}] = true
	}
	for _, r := range next {
		active[r.release], active[r.stable] = true, true
	}
	wasActive := make(map[*loadedRelease]bool)
	for _, r := range last {
		wasActive[r.release], wasActive[r.stable] = true, true
	}
	for e, r := range rc.loaded {
		switch {
		case active[r]:
		case wasActive[r]:
			delete(rc.loaded, e)
		case !wanted[e]:
			delete(rc.loaded, e)
			r.script.Close()
		}
	}
}

// reportTrial loads the trial version. It reports the result and this node's deployment number.
func (rc *reconciler) reportTrial(ctx context.Context, name string, p *Project, runs int) error {
	if p.Trial.Version == "" {
		return nil
	}
	last := rc.lastReport[name]
	report := TrialLoadReport{Node: rc.host.node.Name(), Trial: p.Trial.Number, Deployment: runs}
	if report.Trial == last.Trial {
		report.Error = last.Error
	} else if _, err := rc.load(ctx, p, p.Trial.Version); err != nil {
		if !isPermanent(err) {
			return err // retry instead of failing the trial
		}
		report.Error = err.Error()
	}
	if report == last {
		return nil
	}
	if _, err := actor.Invoke[struct{}](ctx, rc.registry.bundle(p.Trial.Version), "report", report); err != nil {
		return fmt.Errorf("report the trial of version %s: %w", p.Trial.Version, err)
	}
	rc.lastReport[name] = report
	return nil
}

// load returns the cached release of a version, or fetches and evaluates its bundle.
func (rc *reconciler) load(ctx context.Context, p *Project, version string) (*loadedRelease, error) {
	e := versionAndSecrets{version, p.Secrets.Revision}
	if r := rc.loaded[e]; r != nil {
		return r, nil
	}
	b, err := rc.registry.fetch(ctx, version)
	if err != nil {
		return nil, err
	}
	r, err := rc.registry.loadBundle(ctx, p, b)
	if err != nil {
		return nil, &loadError{err}
	}
	rc.loaded[e] = r
	return r, nil
}

// loadError means that a bundle was fetched but cannot run on this node.
type loadError struct{ error }

// Unwrap returns the cause.
func (e *loadError) Unwrap() error { return e.error }
