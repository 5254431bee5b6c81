package host_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/idempotency"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/requestmeta"
)

// An operator clears the keys of an object, for good: it takes new ones, and a call that is
// repeated runs again. Those of other objects stay.
func TestClearIdempotencyKeys(t *testing.T) {
	class := behavior{serve: keyedRoutes().serve}.class()
	inBubbleWith(t, host.Config{Classes: map[string]actor.Class{"Thing": class}}, func(b *bubble) {
		const keys = 300 // more than go in one batch
		b.Host.LimitIdempotencyKeys(keys, idempotency.MaxBytes)
		call := func(object record.Target, key string) error {
			r := httptest.NewRequest(http.MethodPost, "/add", http.NoBody)
			r.Header.Set("Idempotency-Key", key)
			return b.StartRequest(object, r).Err()
		}
		other := b.Target("Thing", "other")
		for i := range keys {
			if err := call(b.thing, fmt.Sprint(i)); err != nil {
				t.Fatal(err)
			}
		}
		if err := errors.Join(call(other, "a"), call(b.thing, "0")); err != nil {
			t.Fatal(err)
		}
		if err := call(b.thing, "new"); !errors.Is(err, actor.ErrTooManyIdempotencyKeys) {
			t.Fatalf("a new key: %v, want no room", err)
		}
		before := b.stored("a")
		if err := b.Host.ClearIdempotencyKeys(context.Background(), b.thing); err != nil {
			t.Fatal(err)
		}
		b.Restart()
		for object, want := range map[record.Target]uint64{b.thing: 0, other: 1} {
			if totals, err := b.Store().IdempotencyTotals(object.ID); err != nil || totals.Keys != want {
				t.Errorf("%s has %d keys after a restart, %v, want %d", object.Name, totals.Keys, err, want)
			}
		}
		if err := errors.Join(call(b.thing, "new"), call(b.thing, "0")); err != nil {
			t.Error(err)
		}
		if after := b.stored("a"); after == before {
			t.Errorf("the count is still %s, want the repeated call to have run", after)
		}
		b.Committer.FailOwnership(actor.ErrNotOwner)
		if err := b.Host.ClearIdempotencyKeys(context.Background(), b.thing); !errors.Is(err, actor.ErrNotOwner) {
			t.Errorf("ClearIdempotencyKeys at another node = %v, want ErrNotOwner", err)
		}
	})
}

// One client cannot use up what an object keeps for calls with a key, and has nearly
// half of it while nobody else comes.
func TestClientsShareRequestKeys(t *testing.T) {
	class := behavior{serve: keyedRoutes().serve}.class()
	inBubbleWith(t, host.Config{Classes: map[string]actor.Class{"Thing": class}}, func(b *bubble) {
		const limit = 100
		b.Host.LimitIdempotencyKeys(limit, idempotency.MaxBytes)
		call := func(client int, key string) error {
			from := netip.AddrFrom4([4]byte{10, 0, 0, byte(client)})
			r := httptest.NewRequestWithContext(requestmeta.WithClientIP(context.Background(), from), http.MethodPost, "/add", http.NoBody)
			r.Header.Set("Idempotency-Key", key)
			return b.StartRequest(b.thing, r).Err()
		}
		use := func(client int) (keys int) {
			for ; keys < 2*limit; keys++ {
				if err := call(client, fmt.Sprint(client, "-", time.Now().Unix(), "-", keys)); errors.Is(err, actor.ErrTooManyIdempotencyKeys) {
					return keys
				} else if err != nil {
					t.Fatal(err)
				}
			}
			return keys
		}
		want(t, "keys of the first client", fmt.Sprint(use(1)), "50")
		want(t, "keys of the second", fmt.Sprint(use(2)), "25")
		if err := call(3, "k"); err != nil {
			t.Errorf("a third client: %v, want room", err)
		}
		// Later the client's own oldest go, and nobody else's.
		pass(11 * time.Minute)
		for i := range 60 {
			if err := call(1, fmt.Sprint("later-", i)); err != nil && i < 20 {
				t.Errorf("key %d after 11 minutes: %v, want that an old one goes", i, err)
			}
		}
		totals, err := b.Store().IdempotencyTotals(b.thing.ID)
		if err != nil || totals.Keys > 76 {
			t.Errorf("the object keeps %d keys, %v, want those of the first client to be replaced", totals.Keys, err)
		}
		if _, ok, err := b.Store().IdempotencyRecord(b.thing.ID, "k"); !ok || err != nil {
			t.Errorf("the third client's key: %v, %v, want it kept", ok, err)
		}
	})
}

// A call that is under way keeps its key when an operator clears those of its object:
// if its node dies then, the call does not run twice.
func TestClearIdempotencyKeysLeavesCallsUnderWay(t *testing.T) {
	dr := newDoor()
	r := keyedRoutes()
	r["/slow"] = func(s actor.State, _ http.ResponseWriter, req *http.Request) error {
		if _, err := add(req.Context(), s, "a"); err != nil {
			return err
		}
		return dr.outside(req.Context(), s)
	}
	inBubble(t, behavior{serve: r.serve}.class(), func(b *bubble) {
		b.wantAnswer("old", "/add", "1", false)
		b.beginKeyed("k", http.MethodPost, "/slow", "")
		if err := b.Host.ClearIdempotencyKeys(context.Background(), b.thing); err != nil {
			t.Fatal(err)
		}
		b.Crash(nil)
		dr.open()
		b.wantErr(b.beginKeyed("k", http.MethodPost, "/slow", ""), "the call again", actor.ErrPartiallyApplied)
		want(t, "the count", b.stored("a"), "2")
		b.wantAnswer("old", "/add", "3", false)
	})
}
