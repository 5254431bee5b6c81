package forward

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/link"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

type mapHints struct {
	own   string // the node's name
	hint  link.OwnerHint
	asked int // number of calls to Learn
}

func (m *mapHints) Hint(actor.ID) (link.OwnerHint, bool) { return m.hint, m.hint.Node != "" }

func (m *mapHints) Learn(_ actor.ID, hint link.OwnerHint) (link.ShardOwner, bool) {
	m.asked++
	if hint.Ownership > m.hint.Ownership {
		m.hint = hint
	}
	return link.ShardOwner{Node: hint.Node, Local: hint.Node == m.own}, true
}

// A request sent to a former owner is retried immediately if that node names the new owner.
func TestAStaleHintCostsOneTry(t *testing.T) {
	for name, closing := range map[string]error{"another's": actor.ErrNotOwner, "of a node that stops": actor.ErrClosing} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := newHop(t)
				hints := &mapHints{own: "a"}
				h.router.useHints(hints)
				h.server.useHints(&mapHints{own: "b", hint: link.OwnerHint{Node: "a", Ownership: 7}})
				tries, runs := 0, 0
				h.there.dispatch = func(http.ResponseWriter, *http.Request, record.Target, actor.SocketID) error {
					tries++
					return closing
				}
				h.here.dispatch = func(http.ResponseWriter, *http.Request, record.Target, actor.SocketID) error {
					runs++
					return nil
				}
				began := time.Now()
				if _, err := h.call(httptest.NewRequest("POST", "/", nil)); err != nil {
					t.Fatal(err)
				}
				if tries != 1 || runs != 1 || time.Since(began) != 0 || hints.hint.Ownership != 7 {
					t.Errorf("%d tries, %d runs in %v, learnt %v; want 1, 1 in no time, the hint", tries, runs, time.Since(began), hints.hint)
				}
			})
		})
	}
}

// Two nodes that name each other as the owner must not cause a busy loop.
func TestHintsThatPointAtEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHop(t)
		h.router.useHints(&mapHints{own: "a"})
		h.server.useHints(&mapHints{own: "b", hint: link.OwnerHint{Node: "a", Ownership: 7}})
		tries := 0
		reject := func(http.ResponseWriter, *http.Request, record.Target, actor.SocketID) error {
			tries++
			return actor.ErrNotOwner
		}
		h.here.dispatch, h.there.dispatch = reject, reject
		began := time.Now()
		_, err := h.call(httptest.NewRequest("GET", "/", nil))
		if !errors.Is(err, actor.ErrNotOwner) || time.Since(began) != link.OwnerWait {
			t.Errorf("call = %v after %v, want ErrNotOwner after %v", err, time.Since(began), link.OwnerWait)
		}
		if most := int(link.OwnerWait/link.OwnerPause) + 2; tries > most {
			t.Errorf("%d tries, want at most %d", tries, most)
		}
	})
}

func TestNoOwnerReturns503(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHop(t)
		h.owners.set(link.ShardOwner{}, false)
		_, err := h.call(httptest.NewRequest("GET", "/", nil))
		if p := problem.Of(err); p.Status != http.StatusServiceUnavailable {
			t.Errorf("without an owner: %d, want 503", p.Status)
		}
	})
}
