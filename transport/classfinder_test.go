package transport

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/gateway"
)

// fakeClassFinder finds the class Room, whose ID name is Hall, and returns err for all others.
type fakeClassFinder struct{ err error }

func (c *fakeClassFinder) Find(_ context.Context, class string) (record.IDSource, error) {
	if class == "Room" {
		return record.NewIDSource(testSecret, "Hall"), nil
	}
	return record.IDSource{}, c.err
}

// A class that only a peer has must not produce a 404.
func TestClassOnPeerIsRouted(t *testing.T) {
	others := &fakeClassFinder{err: actor.ErrUnknownClass}
	var got record.Target
	s := &fakeDispatcher{call: func(_ http.ResponseWriter, _ *http.Request, target record.Target, _ actor.SocketID) error {
		got = target
		return nil
	}}
	x := newTestServer(t, s, loopback, ServerConfig{Classes: others}, gateway.Config{}, MetricHooks{})
	if resp, _ := x.do(t, "GET", "/objects/Room/a/",
		nil); resp.StatusCode != http.StatusOK || got.Class != "Hall" || got.ID != objectOf("Hall", "a") {
		t.Errorf("a call of another node's class = %d, for %+v; want 200 for a Hall", resp.StatusCode, got)
	}
	if resp, body := x.do(t, "GET", "/objects/None/a/",
		nil); resp.StatusCode != http.StatusNotFound || !strings.Contains(body, "unknown_class") {
		t.Errorf("unknown class = %d %s, want 404 unknown_class", resp.StatusCode, body)
	}
	others.err = actor.ErrClassMissing
	if resp, body := x.do(t, "GET", "/objects/None/a/",
		nil); resp.StatusCode != http.StatusServiceUnavailable || !strings.Contains(body, "class_missing") {
		t.Errorf("a call of a class that a silent node may have = %d %s, want 503 class_missing", resp.StatusCode, body)
	}
}
