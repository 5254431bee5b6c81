package host_test

import (
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/actortest"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// slowTogether has a handler of each object run for long when the owner is lost.
func (b *bubble) slowTogether(dr *door, objects []record.Target) {
	b.t.Helper()
	for _, object := range objects {
		b.StartCall(object, http.MethodGet, "/slow", "")
	}
	pass(300 * time.Millisecond)
	b.Crash(dr.open)
	dr.shut()
}

// crowdOf returns some objects.
func (b *bubble) crowdOf(n int) (objects []record.Target) {
	for i := range n {
		objects = append(objects, b.Target("Thing", fmt.Sprint("one of many ", i)))
	}
	return objects
}

// TestOverloadIsNoStrike: a node that is slow has many handlers run for long when it
// loses its shards, again and again. That is no object's fault. One that is alone in it
// is suspected at once, and so are two.
func TestOverloadIsNoStrike(t *testing.T) {
	for _, tt := range []struct{ objects, strikes, refused int }{
		{1, 1, 1}, {2, 2, 2}, {3, 0, 0}, {20, 0, 0},
	} {
		t.Run(fmt.Sprint(tt.objects), func(t *testing.T) {
			dr := newDoor()
			strikes := 0
			cfg := host.Config{Classes: map[string]actor.Class{"Thing": slow(dr)}}
			cfg.Events.Strike = func(string, bool) { strikes++ }
			inBubbleWith(t, cfg, func(b *bubble) {
				objects := b.crowdOf(tt.objects)
				for crash := range 4 {
					b.slowTogether(dr, objects)
					strikes = 0
					rejected := 0
					for _, object := range objects {
						if err := b.StartCall(object, http.MethodGet, "/", "").Err(); quarantine(err) > 0 {
							rejected++
						} else if err != nil {
							t.Fatal(err)
						}
					}
					if crash == 0 && (strikes != tt.strikes || rejected != 0) {
						t.Errorf("after one loss: %d strikes, %d objects refused, want %d, 0", strikes, rejected, tt.strikes)
					}
					if crash == 1 && rejected != tt.refused || crash > 1 && tt.refused == 0 && strikes+rejected > 0 {
						t.Errorf("after %d losses: %d strikes, %d objects refused, want %d refused", crash+1, strikes, rejected, tt.refused)
					}
					synctest.Wait()
					if tt.refused > 0 && crash == 1 {
						return
					}
				}
			})
		})
	}
}

// TestHarmfulObjectsAreRefusedInACrowd: a class whose objects all end their nodes is
// refused in the end, though they are always many.
func TestHarmfulObjectsAreRefusedInACrowd(t *testing.T) {
	dr := newDoor()
	inBubble(t, slow(dr), func(b *bubble) {
		objects := b.crowdOf(10)
		for range 5 {
			b.slowTogether(dr, objects)
		}
		var calls []*actortest.Call
		for _, object := range objects {
			calls = append(calls, b.StartCall(object, http.MethodGet, "/", ""))
		}
		for _, call := range calls {
			if wait := quarantine(call.Err()); wait != 30*time.Second {
				t.Errorf("after five crashes a call = %v, want a quarantine of 30 s", call.Err())
			}
		}
	})
}
