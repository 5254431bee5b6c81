package deployments

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/internal/retry"
	"github.com/holdfast-dev/holdfast/objects/js/builtin"
)

// cronSyncTimeout limits one call to a schedule.
const cronSyncTimeout = 10 * time.Second

// cronHost implements builtin.CronHost. During a gradual rollout, a project's triggers and their
// handler come from one of the two versions, as if the project's name were a version key.
type cronHost struct{ *ScriptHost }

// Crons implements builtin.CronHost.
func (h cronHost) Crons(project string) (expressions []string, ready bool) {
	if !h.isReady() || slices.ContainsFunc(*h.reserved.Load(), func(c routeReservation) bool { return c.project == project }) {
		return nil, false
	}
	if r := h.release(project, []byte(project)); r != nil {
		expressions = r.bundle.Crons
	}
	return expressions, true
}

// ClockTrusted implements builtin.CronHost.
func (h cronHost) ClockTrusted() bool { return h.components().Clock().Trusted() }

// StartCron implements builtin.CronHost.
func (h cronHost) StartCron(project, expression string, scheduled time.Time) {
	r := h.acquire(project, []byte(project))
	if r == nil {
		return
	}
	h.crons.Go(func() {
		defer r.requests.Done()
		h.log.Info("cron trigger started", "script", project, "cron", expression, "scheduled", scheduled)
		r.script.RunScheduled(h.ctx, expression, scheduled, objectResolver{h.node})
	})
}

// keepSynced calls the schedule of each project that has triggers: after every activation, until the
// schedule agrees with this node, and then every resyncInterval. It returns when the host closes.
func (h cronHost) keepSynced() {
	var again <-chan time.Time
	for failures := 0; ; {
		select {
		case <-h.activated:
		case <-again:
		case <-h.ctx.Done():
			return
		}
		err := h.sync()
		if err == nil {
			again, failures = time.After(resyncInterval), 0
			continue
		}
		failures++
		pause := retry.Backoff{First: minRetryDelay, Max: maxRetryDelay}.After(failures)
		if pause == maxRetryDelay && !errors.Is(err, actor.ErrClosing) { // nodes normally disagree for a moment
			h.log.Warn("could not update the cron schedules; retrying", "error", err)
		}
		again = time.After(pause)
	}
}

func (h cronHost) sync() error {
	var errs []error
	for _, r := range *h.active.Load() {
		project := r.release.bundle.Script
		expressions, _ := h.Crons(project)
		if len(expressions) == 0 {
			continue // an existing schedule notices at its next alarm
		}
		ctx, cancel := context.WithTimeout(h.ctx, cronSyncTimeout)
		same, err := builtin.SyncCrons(ctx, h.node.Object(builtin.CronClassName, project), expressions)
		cancel()
		if err == nil && !same {
			err = errors.New("the schedule's owner does not run this version")
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("project %s: %w", project, err))
		}
	}
	return errors.Join(errs...)
}
