package host_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/hosttest"
)

// migratingClass returns a key-value class with a version and a migration.
func migratingClass(version int, migrate func(ctx context.Context, s actor.State, from int) error) actor.Class {
	class := behavior{
		serve: routes{"/get": value, "/put": put, "/set": setAlarm, "/clear": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
			return s.Storage().DeleteAll(r.Context())
		}}.serve,
		alarm: func(ctx context.Context, s actor.State, _ actor.AlarmInfo) error {
			return s.Storage().Put(ctx, "rang", []byte("yes"))
		},
	}.class()
	class.Version, class.Migrate = version, migrate
	return class
}

// rename returns a migration that moves the key "old" to "new" and adds the versions to its value.
func rename(to int) func(ctx context.Context, s actor.State, from int) error {
	return func(ctx context.Context, s actor.State, from int) error {
		old, _, err := s.Storage().Get(ctx, "old")
		if err != nil {
			return err
		}
		if _, err := s.Storage().Delete(ctx, "old"); err != nil {
			return err
		}
		return s.Storage().Put(ctx, "new", fmt.Appendf(nil, "%s, %d to %d", old, from, to))
	}
}

// upgrade restarts the node with new code for the class Thing.
func (b *testNode) upgrade(class actor.Class) {
	b.t.Helper()
	b.classes["Thing"] = class
	b.Restart()
}

func (b *testNode) version() int {
	b.t.Helper()
	record, _, err := b.Store().Object(b.thing.ID)
	if err != nil {
		b.t.Fatal(err)
	}
	return record.Version
}

func TestMigrationRunsOnceForEachObject(t *testing.T) {
	var runs []string
	cfg := host.Config{
		Events: events.Hooks{Migrated: func(class string, _ time.Duration, err error) { runs = append(runs, fmt.Sprint(class, err)) }},
	}
	inBubbleOf(t, migratingClass(0, nil), cfg, func(b *testNode) {
		b.MustCall(b.thing, "POST", "/put?key=old", "v")
		want(t, "the version before there was any", b.version(), 0)
		batches := 0
		b.upgrade(migratingClass(2, rename(2)))
		b.Committer.SetOutcome(func(c *hosttest.PendingCommit) hosttest.CommitOutcome {
			if batches++; c.Batch.Version == nil || *c.Batch.Version != 2 || len(c.Batch.Writes) != 2 {
				t.Errorf("a migration's batch is %+v, want both writes and version 2", c.Batch)
			}
			return hosttest.Apply
		})
		for range 2 {
			want(t, "what was migrated", b.get("/get?key=new"), "v, 0 to 2")
		}
		b.Committer.SetOutcome(nil)
		want(t, "batches", batches, 1)
		b.Restart()
		want(t, "what is there after a restart", b.get("/get?key=old"), "-")
		b.upgrade(migratingClass(3, func(context.Context, actor.State, int) error { return nil }))
		want(t, "after a migration that had nothing to do", b.get("/get?key=new"), "v, 0 to 2")
		want(t, "the version", b.version(), 3)
		want(t, "migrations", fmt.Sprint(runs), "[Thing<nil> Thing<nil>]")
	})
}

// An empty object gets the current version without a migration, even if it once held data.
func TestEmptyObjectIsNotMigrated(t *testing.T) {
	never := func(context.Context, actor.State, int) error { return errors.New("there is nothing to migrate") }
	inBubbleOf(t, migratingClass(4, never), host.Config{}, func(b *testNode) {
		b.MustCall(b.thing, "POST", "/put?key=k", "v")
		want(t, "the version of a new object", b.version(), 4)
		b.MustCall(b.thing, "POST", "/clear", "")
		b.Crash(nil) // before its record is deleted
		want(t, "records", b.ObjectCount(), 1)
		for _, version := range []int{5, 3} {
			b.upgrade(migratingClass(version, never))
			b.MustCall(b.thing, "POST", "/put?key=k", "v")
			want(t, "the version of one that was empty", b.version(), version)
			b.MustCall(b.thing, "POST", "/clear", "")
			b.Crash(nil)
		}
	})
}

// A failed migration leaves storage and alarm unchanged. The object runs once the migration is
// fixed.
func TestFailedMigrationChangesNothing(t *testing.T) {
	slept := false
	for name, fail := range map[string]func(ctx context.Context, s actor.State) error{
		"an error":      func(context.Context, actor.State) error { return errors.New("no") },
		"a panic":       func(context.Context, actor.State) error { panic("no") },
		"a yield point": func(ctx context.Context, s actor.State) error { return s.Storage().Sync(ctx) },
		"a slow migration": func(ctx context.Context, _ actor.State) error {
			if !slept {
				slept = true
				<-ctx.Done()
				return nil
			}
			return errors.New("no")
		},
	} {
		t.Run(name, func(t *testing.T) {
			failed := 0
			cfg := host.Config{Events: events.Hooks{Migrated: func(_ string, _ time.Duration, err error) {
				if err != nil {
					failed++
				}
			}}}
			inBubbleOf(t, migratingClass(0, nil), cfg, func(b *testNode) {
				b.MustCall(b.thing, "POST", "/put?key=old", "v")
				b.MustCall(b.thing, "GET", "/set?in=1h", "")
				b.upgrade(migratingClass(1, func(ctx context.Context, s actor.State, _ int) error {
					if err := s.Storage().DeleteAll(ctx); err != nil {
						return err
					}
					if err := s.Storage().Put(ctx, "new", nil); err != nil {
						return err
					}
					return fail(ctx, s)
				}))
				if err := b.StartCall(b.thing, "GET", "/get?key=old", "").Err(); err == nil {
					t.Fatal("a call of an object whose migration fails = nil, want an error")
				}
				synctest.Wait()
				want(t, "failed migrations", failed, 1)
				want(t, "what is stored", fmt.Sprint(b.stored("old"), " ", b.stored("new"), " ", b.version()), "v - 0")
				advance(2 * time.Hour) // long enough for the alarm to be retried
				b.upgrade(migratingClass(1, rename(1)))
				advance(2 * time.Hour) // longer than a quarantine
				want(t, "what the mended migration has made", fmt.Sprint(b.get("/get?key=new"), " ", b.get("/get?key=rang")), "v, 0 to 1 yes")
			})
		})
	}
}

func TestObjectThatCannotBeMigratedIsQuarantined(t *testing.T) {
	inBubbleOf(t, migratingClass(0, nil), host.Config{}, func(b *testNode) {
		b.MustCall(b.thing, "POST", "/put?key=old", "v")
		b.upgrade(migratingClass(1, func(context.Context, actor.State, int) error { return errors.New("no") }))
		for range 10 {
			var fault *actor.FaultError
			if err := b.StartCall(b.thing, "GET", "/get?key=old", "").Err(); !errors.As(err, &fault) {
				t.Fatalf("a call = %v, want a fault", err)
			}
			advance(time.Second)
		}
		var quarantined *host.QuarantineError
		if err := b.StartCall(b.thing, "GET", "/get?key=old", "").Err(); !errors.As(err, &quarantined) {
			t.Errorf("the call after ten failures = %v, want a quarantine", err)
		}
	})
}

func TestMigrationIsAtomic(t *testing.T) {
	for _, applied := range []bool{false, true} {
		inBubbleOf(t, migratingClass(0, nil), host.Config{}, func(b *testNode) {
			b.MustCall(b.thing, "POST", "/put?key=old", "v")
			b.upgrade(migratingClass(1, rename(1)))
			b.Committer.Hold()
			call := b.begin("/get?key=new", "")
			if applied {
				b.Committer.Step(1)
				synctest.Wait()
			} else if call.Done() {
				t.Error("what was migrated is seen before it is durable")
			}
			b.Crash(nil)
			if was := fmt.Sprint(
				b.stored("old"), " ", b.stored("new"), " ", b.version(),
			); applied && was != "- v, 0 to 1 1" || !applied && was != "v - 0" {
				t.Errorf("after a crash, applied %t: %s", applied, was)
			}
			want(t, "what is there in the end", b.get("/get?key=new"), "v, 0 to 1")
		})
	}
}

// An older class version neither reads nor changes data that a newer version has written.
func TestNewerObjectIsRejected(t *testing.T) {
	inBubbleOf(t, migratingClass(2, rename(2)), host.Config{}, func(b *testNode) {
		b.MustCall(b.thing, "POST", "/put?key=old", "v")
		b.MustCall(b.thing, "GET", "/set?in=1m", "")
		b.upgrade(migratingClass(1, rename(1)))
		newer := new(host.StorageVersionError)
		if err := b.StartCall(b.thing, "POST", "/put?key=old", "w").Err(); !errors.As(err,
			&newer) || *newer != (host.StorageVersionError{Stored: 2, Known: 1}) {
			t.Errorf("a call to an older program = %v, want a StorageVersionError", err)
		}
		if err := b.Host.Sockets().Attach(b.thing.ID, 2, nil, 0); !errors.As(err, &newer) {
			t.Errorf("Attach at an older program = %v, want a StorageVersionError at once", err)
		}
		advance(time.Hour)
		want(t, "what is stored", fmt.Sprint(b.stored("old"), " ", b.stored("rang"), " ", b.version()), "v - 2")
		b.upgrade(migratingClass(2, rename(2)))
		advance(time.Second)
		want(t, "what the newer program has", b.get("/get?key=old")+b.get("/get?key=rang"), "vyes")
	})
}
