package forward

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/link"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// During a rolling upgrade, a request is retried until the owner has the class.
func TestMissingClassIsRetried(t *testing.T) {
	for _, local := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			h := newHop(t)
			owner, upgraded := h.there, time.Now().Add(2*time.Second)
			if local {
				owner = h.here
				h.owners.set(link.ShardOwner{Node: "a", Local: true}, true)
			}
			body := ""
			owner.dispatch = func(_ http.ResponseWriter, r *http.Request, _ record.Target, _ actor.SocketID) error {
				if time.Now().Before(upgraded) {
					return actor.ErrClassMissing
				}
				data, err := io.ReadAll(r.Body)
				body = string(data)
				return err
			}
			if _, err := h.call(httptest.NewRequest("POST", "/", strings.NewReader("once"))); err != nil || body != "once" {
				t.Errorf("a call during an upgrade, owner here %t: %v, the object read %q; want it whole", local, err, body)
			}
			if late := time.Since(upgraded); late < 0 || late > 2*link.OwnerPause {
				t.Errorf("it ran %v after the upgrade, want at most %v", late, 2*link.OwnerPause)
			}
		})
	}
}

// The owner's ErrClassMissing takes precedence over later errors from other nodes.
func TestMissingClassTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHop(t)
		h.there.dispatch = func(http.ResponseWriter, *http.Request, record.Target, actor.SocketID) error {
			return actor.ErrClassMissing
		}
		began := time.Now()
		time.AfterFunc(link.OwnerWait/2, func() { h.owners.set(link.ShardOwner{Node: "c"}, true) }) // cannot be reached
		_, err := h.call(httptest.NewRequest("GET", "/", nil))
		if !errors.Is(err, actor.ErrClassMissing) || time.Since(began) != link.OwnerWait {
			t.Errorf("call = %v after %v, want ErrClassMissing after %v", err, time.Since(began), link.OwnerWait)
		}
		if p := problem.Of(err); p.Status != http.StatusServiceUnavailable || p.Code != "class_missing" {
			t.Errorf("the client gets %d %s, want 503 class_missing", p.Status, p.Code)
		}
	})
}
