package host

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

// VersionError rejects a request because a newer version of the class wrote the object's storage.
type VersionError struct {
	Stored int // the version in the object's record
	Known  int // the version of the class on this node
}

// Error implements error.
func (e *VersionError) Error() string {
	return fmt.Sprintf("actor: the object was written by version %d of its class, and this node has version %d", e.Stored, e.Known)
}

// Unwrap returns actor.ErrOverloaded, which makes the error a rejection.
func (e *VersionError) Unwrap() error { return actor.ErrOverloaded }

// migrate runs Class.Migrate if needed, and seals its writes in one batch with the new version. It
// reports whether the activation continues.
func (s *activationStartup) migrate(ctx context.Context) bool {
	act, ev := s.act, s.event
	act.mu.Lock()
	from, due := act.writes.NeedsMigration(act.class.Version)
	ev.effects.migrates = due
	act.mu.Unlock()
	if !due {
		return true
	}
	began, err := time.Now(), errors.New("the migration did not return")
	defer func() { act.host.events.Migrated(act.class.name, time.Since(began), err) }()
	err = act.class.Migrate(ctx, &act.state, from)
	if open := ev.unfinished(); err == nil && open != "" {
		err = errors.New(open)
	}
	if err != nil {
		ev.countFailure()
		act.end(act.fault("a migration failed", err.Error(), ""), ev)
		return false
	}
	act.mu.Lock()
	ev.effects.migrates = false
	act.writes.Migrated()
	act.mu.Unlock()
	act.seal(ev)
	act.mu.Lock()
	defer act.mu.Unlock()
	if act.lifecycle.ended {
		err = actor.ErrEnded
	}
	return err == nil
}
