package host_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// incrementPage changes one byte of page 1, so that every batch but the first carries a patch.
func incrementPage(ctx context.Context, s actor.State) error {
	old, err := host.StateOf(s).Pages().Read(ctx, 1)
	page := bytes.Repeat([]byte{1}, 256)
	copy(page, old)
	page[0]++
	return errors.Join(err, host.StateOf(s).Pages().Write(ctx, []host.SQLPage{{Number: 1, Data: page}}, false))
}

func (b *testNode) setClasses(classes map[string]actor.Class) {
	b.t.Helper()
	if err := b.Host.Classes().Set(classes); err != nil {
		b.t.Fatal(err)
	}
}

// An object can still be running after its class is removed. DeleteObjects must stop it, even if it
// has not stored anything yet.
func TestDeleteObjectsStopsRunningObjects(t *testing.T) {
	class := behavior{serve: func(s actor.State, _ http.ResponseWriter, r *http.Request) {
		for range 50 {
			err := s.Outside(r.Context(), func(context.Context) error { time.Sleep(20 * time.Millisecond); return nil })
			if errors.Join(err, incrementPage(r.Context(), s)) != nil {
				return
			}
		}
	}}.class()
	for _, running := range []time.Duration{0, 50 * time.Millisecond} {
		inBubble(t, class, func(b *testNode) {
			b.setClasses(map[string]actor.Class{"Gone": class})
			b.StartCall(b.Target("Gone", "a"), http.MethodPost, "/", "")
			advance(running)
			b.setClasses(nil)
			b.Committer.Hold()
			time.AfterFunc(100*time.Millisecond, b.Committer.Release)
			if _, err := b.Admin().Classes().DeleteObjects(b.t.Context(), "Gone"); err != nil {
				t.Error(err)
			}
			advance(2 * time.Second)
			want(t, fmt.Sprint("records left of an object that ran for ", running), b.ObjectCount(), 0)
		})
	}
}

// Rolling back a deployment can restore a class while its objects are being deleted.
func TestActivationWaitsForDeletionInFlight(t *testing.T) {
	classes := map[string]actor.Class{"Gone": behavior{serve: routes{"/put": put, "/get": value}.serve}.class()}
	inBubble(t, classes["Gone"], func(b *testNode) {
		b.setClasses(classes)
		b.thing = b.Target("Gone", "a")
		b.MustCall(b.thing, http.MethodPost, "/put?key=k", "v")
		b.setClasses(nil)
		b.Committer.Hold()
		ctx, cancel := context.WithTimeout(b.t.Context(), time.Second)
		defer cancel()
		if _, err := b.Admin().Classes().DeleteObjects(ctx, "Gone"); err != nil {
			t.Error(err)
		}
		b.setClasses(classes)
		read := b.begin("/get?key=k", "")
		b.Committer.Release()
		b.wantBody(read, "a read behind the deletion", "-")
	})
}

// The second of three activations ends while it waits for the first one's commit. The third
// activation must still wait for that commit.
func TestActivationWaitsForAllPredecessors(t *testing.T) {
	inBubble(t, behavior{serve: routes{"/put": put, "/get": value}.serve}.class(), func(b *testNode) {
		b.Committer.Hold()
		b.begin("/put?key=k", "v")
		host.StateOf(b.state()).Reset(nil)
		b.begin("/get?key=k", "")
		host.StateOf(b.state()).Reset(nil)
		synctest.Wait()
		read := b.begin("/get?key=k", "")
		b.Committer.Release()
		b.wantBody(read, "a read in the third activation", "v")
	})
}

// patchCorrupter changes the checksum of the first page patch that it sees.
type patchCorrupter struct {
	host.Committer
	done bool
}

func (c *patchCorrupter) Commit(object actor.ID, ownership uint64, data []byte, done func(error)) {
	if b, _ := record.DecodeBatch(data); !c.done && len(b.Pages) > 0 && b.Pages[0].Op == record.PageChanged {
		b.Pages[0].Sum++
		c.done, data = true, b.Append(nil)
	}
	c.Committer.Commit(object, ownership, data, done)
}

func TestDamagedObjectIsRejectedUntilRepaired(t *testing.T) {
	for name, repair := range map[string]func(b *testNode) error{
		"unquarantine": func(b *testNode) error { return b.Host.ClearQuarantine(b.t.Context(), b.thing) },
		"import":       (*testNode).importPage,
	} {
		var alarms atomic.Int32
		class := behavior{
			serve: routes{
				"/put": put, "/get": value, "/set": setAlarm,
				"/page": func(s actor.State, w http.ResponseWriter, r *http.Request) error {
					return errors.Join(put(s, w, r), incrementPage(r.Context(), s))
				},
			}.serve,
			alarm: func(_ context.Context, _ actor.State, info actor.AlarmInfo) error {
				want(t, name+": retries", info.RetryCount, 0)
				alarms.Add(1)
				return nil
			},
		}.class()
		inBubble(t, class, func(b *testNode) {
			b.Host.WrapCommitter(func(c host.Committer) host.Committer { return &patchCorrupter{Committer: c} })
			b.get("/set?in=1m")
			b.MustCall(b.thing, http.MethodPost, "/page?key=k", "acknowledged")
			b.Committer.Hold()
			bad, next := b.begin("/page?key=k", "bad"), b.begin("/put?key=k", "next")
			b.Committer.Release()
			b.wantErr(bad, "the write that cannot be applied", actor.ErrOutcomeUnknown)
			b.wantErr(next, "the write behind it", actor.ErrOutcomeUnknown)
			want(t, "damaged objects", b.Host.Stats().Damaged, 1)
			b.Restart()
			advance(time.Hour)
			b.wantErr(b.begin("/get?key=k", ""), "a request", actor.ErrDamaged)
			if all, err := b.Host.Quarantined(); err != nil || len(all) != 1 || !all[0].Damaged || all[0].Name != "a" {
				t.Errorf("Quarantined() = %+v, %v, want the damaged object", all, err)
			}
			if err := repair(b); err != nil {
				t.Errorf("%s: %v", name, err)
			}
			advance(time.Second)
			want(t, name+": alarm runs", alarms.Load(), 1)
			want(t, name+": value", b.get("/get?key=k"), "acknowledged")
			want(t, name+": damaged objects", b.Host.Stats().Damaged, 0)
			b.MustCall(b.thing, http.MethodPost, "/page?key=k", "repaired")
		})
	}
}

// A storage failure must not use up an alarm's retries, even if the handler returns a different
// error. JavaScript handlers always replace the error in this way.
func TestUnavailableStorageUsesNoAlarmRetries(t *testing.T) {
	var repaired atomic.Bool
	var succeeded atomic.Int32
	class := behavior{
		serve: routes{"/set": setAlarm}.serve,
		alarm: func(_ context.Context, s actor.State, _ actor.AlarmInfo) error {
			if !repaired.Load() {
				host.ReportStorageFailure(s)
				return errors.New("failed")
			}
			succeeded.Add(1)
			return nil
		},
	}.class()
	inBubble(t, class, func(b *testNode) {
		b.get("/set?in=1m")
		advance(time.Hour)
		repaired.Store(true)
		advance(time.Hour)
		want(t, "successful runs", succeeded.Load(), 1)
	})
}

// An import sets the stored class version, so the object's keys have to be migrated first.
func TestImportMigratesFirst(t *testing.T) {
	class := behavior{serve: routes{"/put": put, "/get": value}.serve}.class()
	inBubble(t, class, func(b *testNode) {
		b.MustCall(b.thing, http.MethodPost, "/put?key=k", "old")
		var fixed atomic.Bool
		class.Version = 1
		class.Migrate = func(ctx context.Context, s actor.State, _ int) error {
			if !fixed.Swap(true) {
				return errors.New("on purpose")
			}
			return s.Storage().Put(ctx, "k", []byte("migrated"))
		}
		b.classes["Thing"] = class
		b.Restart()
		want(t, "the import behind a failing migration fails", b.importPage() != nil, true)
		wantErr(t, "the second import", b.importPage(), nil)
		want(t, "the key", b.get("/get?key=k"), "migrated")
	})
}

func (b *testNode) importPage() error {
	return b.Admin().ImportPages(b.t.Context(), b.thing, true, func(yield func([][]byte, error) bool) {
		yield([][]byte{make([]byte, 256)}, nil)
	})
}
