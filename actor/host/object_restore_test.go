package host_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/hosttest"
)

// restoreClass stores 1 MiB under a key with /fill, and lists its keys with /keys.
func restoreClass() actor.Class {
	return behavior{serve: routes{
		"/put": put,
		"/fill": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
			return s.Storage().Put(r.Context(), r.URL.Query().Get("key"), make([]byte, 1<<20))
		},
		"/keys": func(s actor.State, w http.ResponseWriter, r *http.Request) error {
			for key := range strings.FieldsSeq("0 1 2 3 4 5 128 old") {
				if _, ok, err := s.Storage().Get(r.Context(), key); err != nil {
					return err
				} else if ok {
					fmt.Fprint(w, key, " ")
				}
			}
			return nil
		},
	}.serve}.class()
}

// exportAndReplace returns the export of an object with the given number of 1 MiB keys, and leaves the
// object with only the key "old".
func (b *testNode) exportAndReplace(keys int) []byte {
	b.t.Helper()
	for i := range keys {
		b.get(fmt.Sprint("/fill?key=", i))
	}
	var stream bytes.Buffer
	stream.Grow((keys + 1) << 20)
	if err := errors.Join(b.Store().ExportObject(b.thing.ID, &stream), b.Host.DeleteObject(b.t.Context(), b.thing.ID)); err != nil {
		b.t.Fatal(err)
	}
	b.get("/put?key=old")
	return stream.Bytes()
}

func TestRestoreOfLargeObject(t *testing.T) {
	if testing.Short() {
		t.Skip("writes 129 MiB several times")
	}
	inBubble(t, restoreClass(), func(b *testNode) {
		stream := b.exportAndReplace(129)
		wantErr(t, "the restore", b.Admin().Restore(b.t.Context(), b.thing, true, bytes.NewReader(stream)), nil)
		want(t, "the keys", b.get("/keys"), "0 1 2 3 4 5 128 ")
	})
}

// Whatever follows an interrupted restore finds all of the restored keys, if its swap has committed.
func TestInterruptedSwapIsFinished(t *testing.T) {
	const restored = "0 1 2 3 4 5 "
	for name, next := range map[string]func(b *testNode){
		"request": func(b *testNode) { want(t, "the keys", b.get("/keys"), restored) },
		"request whose step fails": func(b *testNode) {
			b.Committer.SetOutcome(func(*hosttest.PendingCommit) hosttest.CommitOutcome { return hosttest.UnknownApplied })
			b.wantErr(b.begin("/keys", ""), "the first request", actor.ErrRejected)
			b.Restart()
			want(t, "the keys after a failed step", b.get("/keys"), restored)
		},
		"deletion": func(b *testNode) {
			wantErr(t, "DeleteObject", b.Host.DeleteObject(b.t.Context(), b.thing.ID), nil)
			want(t, "records after the deletion", b.ObjectCount(), 0)
		},
	} {
		inBubble(t, restoreClass(), func(b *testNode) {
			stream := b.exportAndReplace(6)
			// The caller leaves while the swap is in flight, so a discard follows the swap.
			ctx, cancel := context.WithCancel(b.t.Context())
			defer cancel()
			b.Committer.Hold()
			b.Committer.Step(4) // the staged batches
			go func() { synctest.Wait(); cancel() }()
			wantErr(t, name+": the restore", b.Admin().Restore(ctx, b.thing, true, bytes.NewReader(stream)), actor.ErrOutcomeUnknown)
			b.Restart()
			if stored, _, err := b.Store().Object(b.thing.ID); err != nil || !stored.Swapping {
				t.Errorf("%s: the record is %+v, %v, want an unfinished swap", name, stored, err)
			}
			next(b)
		})
	}
}
