package peers

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/link"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

type fakeLocalObjects struct {
	ids     record.IDSource
	owns    atomic.Bool
	result  error
	freed   []record.Target
	cleared []record.Target
}

func (n *fakeLocalObjects) IDsFrom(string) record.IDSource { return n.ids }

func (n *fakeLocalObjects) ClearQuarantine(_ context.Context, target record.Target) error {
	if !n.owns.Load() {
		return actor.ErrNotOwner
	}
	n.freed = append(n.freed, target)
	return n.result
}

func (n *fakeLocalObjects) ClearIdempotencyKeys(_ context.Context, target record.Target) error {
	if !n.owns.Load() {
		return actor.ErrNotOwner
	}
	n.cleared = append(n.cleared, target)
	return nil
}

type resolverFunc func() (link.ShardOwner, bool, <-chan struct{})

func (f resolverFunc) Owner(actor.ID) (link.ShardOwner, bool, <-chan struct{}) { return f() }

func (f resolverFunc) Replicas(actor.ID) []string { return nil }

// An admin operation reaches the owner even if the resolver names the wrong node at first.
func TestObjectsAreChangedAtTheirOwner(t *testing.T) {
	ids := record.NewIDSource(make([]byte, record.IDSecretBytes), "Counter")
	id, err := ids.Named("größe")
	if err != nil {
		t.Fatal(err)
	}
	target := record.Target{Class: "Counter", ID: id, Name: "größe"}
	here, there := &fakeLocalObjects{ids: ids}, &fakeLocalObjects{ids: ids}
	log := slog.New(slog.DiscardHandler)
	remote := NewRPC(nil, log)
	NewObjectAdminRouter(remote, there, nil)
	served := make(chan error, 1)
	go func() { served <- remote.Serve() }()
	asked := 0
	never := make(chan struct{})
	rpc := NewRPC(func(_ context.Context, node string) (net.Conn, error) {
		if node != "there" {
			return nil, fmt.Errorf("no node %s", node)
		}
		client, server := net.Pipe()
		remote.Accept(server)
		return client, nil
	}, log)
	local := NewObjectAdminRouter(rpc, here, resolverFunc(func() (link.ShardOwner, bool, <-chan struct{}) {
		asked++
		if asked == 3 {
			there.owns.Store(true)
		}
		return link.ShardOwner{Node: "there", Local: asked == 1}, true, never
	}))
	if err := local.ClearQuarantine(t.Context(), target); err != nil || len(there.freed) != 1 || there.freed[0] != target || asked != 3 {
		t.Errorf("ClearQuarantine = %v, the owner cleared %v after %d lookups, want %v after 3", err, there.freed, asked, target)
	}
	if err := local.ClearIdempotencyKeys(t.Context(), target); err != nil || len(there.cleared) != 1 ||
		there.cleared[0] != target || len(there.freed) != 1 {
		t.Errorf("ClearIdempotencyKeys = %v, the owner cleared the keys of %v, want %v", err, there.cleared, target)
	}
	there.result = &host.QuarantineError{Wait: time.Minute}
	var q *host.QuarantineError
	if err := local.ClearQuarantine(t.Context(), target); !errors.As(err, &q) || q.Wait != time.Minute {
		t.Errorf("ClearQuarantine = %v, want the owner's error", err)
	}
	there.result = actor.ErrStuck
	if err := local.ClearQuarantine(t.Context(), target); !errors.Is(err, actor.ErrStuck) {
		t.Errorf("ClearQuarantine = %v, want ErrStuck", err)
	}
	if err := remote.Shutdown(t.Context()); err != nil {
		t.Error(err)
	}
	if err := <-served; err != nil {
		t.Error(err)
	}
}

// A peer's request either affects one valid object or fails with a known wire code.
func FuzzObjectsRequest(f *testing.F) {
	ids := record.NewIDSource(make([]byte, record.IDSecretBytes), "Counter")
	id, err := ids.Named("größe")
	if err != nil {
		f.Fatal(err)
	}
	f.Add(http.MethodPost, "Counter", id.String(), url.PathEscape("größe"))
	f.Add(http.MethodPost, "Counter", id.String(), "%zz")
	f.Add(http.MethodPost, "Counter", id.String()[1:], "a")
	f.Add(http.MethodPost, "Room", id.String(), "")
	f.Add(http.MethodGet, "Counter", id.String(), "")
	f.Fuzz(func(t *testing.T, method, class, object, name string) {
		node := &fakeLocalObjects{ids: ids}
		node.owns.Store(true)
		objects := NewObjectAdminRouter(NewRPC(nil, slog.New(slog.DiscardHandler)), node, nil)
		response := httptest.NewRecorder()
		objects.serveOwner(node.ClearQuarantine).ServeHTTP(response, &http.Request{
			Method: method, Header: http.Header{link.HeaderClass: {class}, link.HeaderObject: {object}, link.HeaderName: {name}},
		})
		word := response.Header().Get(problem.HeaderError)
		switch {
		case response.Code == http.StatusNoContent && word == "" && len(node.freed) == 1:
			got := node.freed[0]
			if got.Class != class || !strings.EqualFold(got.ID.String(), object) || method != http.MethodPost {
				t.Errorf("%s for %s/%s clears %+v", method, class, object, got)
			}
		case response.Code == http.StatusServiceUnavailable && word != "" && len(node.freed) == 0:
		default:
			t.Errorf("%s for %s/%s = %d %q, and %v are cleared", method, class, object, response.Code, word, node.freed)
		}
	})
}
