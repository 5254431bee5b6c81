package host_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

func TestLoadCountsRunningButNotWaiting(t *testing.T) {
	class := behavior{serve: routes{"/": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
		time.Sleep(20 * time.Millisecond)
		err := s.Yield(r.Context(), func() { time.Sleep(time.Second) })
		time.Sleep(30 * time.Millisecond)
		return err
	}, "/light": func(actor.State, http.ResponseWriter, *http.Request) error { return nil }}.serve}.class()
	inBubble(t, class, func(b *testNode) {
		b.get("/")
		for range 100 { // more events, but less work
			b.MustCall(b.Target("Thing", "light"), http.MethodGet, "/light", "")
		}
		advance(time.Second)
		load := b.Host.Load()
		if total := load.Total(); total < 55*time.Millisecond || total > 56*time.Millisecond || load.Object != "Thing/a" {
			t.Errorf("Load() = %+v, want 50 ms and the overhead of about 103 events, mostly from Thing/a", load)
		}
	})
}
