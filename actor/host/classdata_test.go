package host_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/actortest"
	"github.com/holdfast-dev/holdfast/actor/host"
)

// The data of a class that is gone stays, is counted, and can be deleted without a trace.
func TestTheDataOfARemovedClass(t *testing.T) {
	const gone = 1100 // in each shard more than are deleted at a time
	class := behavior{serve: func(s actor.State, w http.ResponseWriter, r *http.Request) {
		err := s.SetAutoReply(r.Context(), &actor.AutoReply{Request: "ping", Reply: "pong"})
		if err == nil && r.URL.Path == "/socket" {
			err = accept(s, w, r)
		} else if err == nil {
			err = errors.Join(s.Storage().Put(r.Context(), "k", nil), setAlarm(s, w, r))
		}
		if err != nil {
			fail(w, err)
		}
	}}.class()
	cfg := host.Config{Classes: map[string]actor.Class{"Thing": class, "Gone": class}}
	inBubbleWith(t, cfg, func(b *bubble) {
		b.get("/?in=9h")
		kept, err := b.Store().KeyCount()
		if err != nil {
			t.Fatal(err)
		}
		g := b.NewGateway()
		for i := range gone {
			target := b.Target("Gone", fmt.Sprint(i))
			b.MustCall(target, "GET", "/?in=9h", "")
			if i%100 == 0 {
				g.Dial(target, "/socket")
			}
		}
		if _, err := b.Host.Classes().DeleteObjects(b.t.Context(), "Gone"); !errors.Is(err, host.ErrClassServed) {
			t.Errorf("DeleteObjects of a class that is there = %v, want ErrClassServed", err)
		}
		delete(b.classes, "Gone")
		b.Restart()
		objects, shards, err := b.Host.Classes().CountObjects(b.t.Context())
		if want := map[string]int{"Thing": 1, "Gone": gone}; err != nil || fmt.Sprint(objects, shards) != fmt.Sprint(want, 4) {
			t.Errorf("CountObjects() = %v, %d, %v; want %v, 4", objects, shards, err, want)
		}
		var full atomic.Bool
		full.Store(true) // for one batch
		b.Host.WrapCommitter(func(c host.Committer) host.Committer { return &crowdedCommitter{c, &full} })
		deleted, err := b.Host.Classes().DeleteObjects(b.t.Context(), "Gone")
		if deleted != gone || err != nil || full.Load() {
			t.Errorf("DeleteObjects() = %d, %v; want %d", deleted, err, gone)
		}
		left, err := b.Store().KeyCount()
		if err != nil || left != kept {
			t.Errorf("%d keys are left in the database, %v; want %d", left, err, kept)
		}
	})
}

// crowdedCommitter has no room for the first batch.
type crowdedCommitter struct {
	host.Committer
	full *atomic.Bool
}

func (c *crowdedCommitter) Commit(object actor.ID, ownership uint64, batch []byte, done func(error)) {
	if c.full.Swap(false) {
		done(actor.ErrOverloaded)
		return
	}
	c.Committer.Commit(object, ownership, batch, done)
}

// A deletion that is cut short is no failure, and one of which a batch is lost says so.
func TestADeletionThatBreaksOff(t *testing.T) {
	inBubbleOf(t, dated(0, nil), host.Config{}, func(b *bubble) {
		b.MustCall(b.thing, "POST", "/put?key=k", "v")
		delete(b.classes, "Thing")
		b.Restart()
		b.Committer.Hold()
		ctx, cancel := context.WithCancel(b.t.Context())
		go func() { synctest.Wait(); cancel() }()
		if deleted, err := b.Host.Classes().DeleteObjects(ctx, "Thing"); deleted != 0 || err != nil {
			t.Errorf("DeleteObjects that is cut short = %d, %v; want 0", deleted, err)
		}
		b.Committer.SetOutcome(func(*actortest.PendingCommit) actortest.CommitOutcome { return actortest.UnknownDropped })
		b.Committer.Release()
		if deleted, err := b.Host.Classes().DeleteObjects(b.t.Context(), "Thing"); deleted != 0 || err == nil {
			t.Errorf("DeleteObjects whose batch is lost = %d, %v; want an error", deleted, err)
		}
	})
}
