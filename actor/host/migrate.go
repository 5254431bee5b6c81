package host

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

// The version of its class stands in the record of each object that stores anything.
// An object without that mark has version 0: it is from before there were versions, or
// its class never had another one.

// VersionError refuses an object whose storage was written by a newer version of its
// class than this node has. It is an ErrOverloaded: nothing ran.
type VersionError struct {
	Stored int // the version of what is stored
	Known  int // that of the class on this node
}

// Error says which versions do not fit.
func (e *VersionError) Error() string {
	return fmt.Sprintf("actor: the object was written by version %d of its class, and this node has version %d", e.Stored, e.Known)
}

// Unwrap makes it a refusal.
func (e *VersionError) Unwrap() error { return actor.ErrOverloaded }

// migrate brings the object's storage to the version of its class. The migration is one
// batch with the mark of the version. It reports whether the activation goes on.
func (s *starting) migrate(ctx context.Context) bool {
	act, ev := s.act, s.event
	act.mu.Lock()
	from, due := act.writes.NeedsMigration(act.class.Version)
	ev.effects.migrates = due
	act.mu.Unlock()
	if !due {
		return true
	}
	began, err := time.Now(), errors.New("it did not return")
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
	if act.life.ended {
		err = actor.ErrEnded
	}
	return err == nil
}
