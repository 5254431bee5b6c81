package transport

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/transport/gateway"
	"github.com/holdfast-dev/holdfast/transport/relay"
)

type eventLog struct {
	mu    sync.Mutex
	words []string
}

func (d *eventLog) add(format string, args ...any) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.words = append(d.words, fmt.Sprintf(format, args...))
}

// want checks the events recorded since the last call.
func (d *eventLog) want(t *testing.T, what string, texts ...string) {
	t.Helper()
	d.mu.Lock()
	defer d.mu.Unlock()
	if !slices.Equal(d.words, texts) {
		t.Errorf("%s: events %q, want %q", what, d.words, texts)
	}
	d.words = nil
}

func TestSocketsAwaitingOwnerAreCounted(t *testing.T) {
	d := &eventLog{}
	inCluster(t, relay.Config{Events: relay.MetricHooks{
		OwnerTimedOut: func(sockets int) { d.add("gave up %d", sockets) },
		LinkClosed:    func(end relay.LinkCloseCause) { d.add("link %s", end) },
	}}, gateway.Config{}, "a b", func(f *testCluster) {
		wantStats := func(when string, want relay.Stats) {
			t.Helper()
			got := f.nodes["b"].relay.Stats()
			got.QueuedBytes, got.InFlightBytes, got.InboundStreams = 0, 0, 0
			if got != want {
				t.Errorf("%s: %+v, want %+v", when, got, want)
			}
		}
		members := []*member{newMember(f.nodes["b"].open("r", "")), newMember(f.nodes["b"].open("r", "")), newMember(f.nodes["b"].open("s", ""))}
		wantStats("with an owner", relay.Stats{OutboundStreams: 2, OwnerLinks: 1})
		if got := f.nodes["a"].relay.Stats(); got.GatewayLinks != 1 || got.OutboundStreams != 0 {
			t.Errorf("the owner has %+v, want one link of a gateway", got)
		}
		f.own("")
		time.Sleep(time.Second)
		wantStats("without an owner", relay.Stats{OutboundStreams: 2, SocketsAwaitingOwner: 3, OwnerLinks: 1})
		f.own("b")
		time.Sleep(2 * time.Second)
		wantStats("with one again", relay.Stats{OutboundStreams: 2, OwnerLinks: 1})
		time.Sleep(5 * time.Minute)
		d.mu.Lock()
		if !slices.Equal(d.words, []string{"link idle", "link broken"}) && !slices.Equal(d.words, []string{"link broken", "link idle"}) {
			t.Errorf("idle link: events %q, want one at each end", d.words)
		}
		d.words = nil
		d.mu.Unlock()
		f.own("")
		time.Sleep(35 * time.Second)
		d.mu.Lock()
		slices.Sort(d.words)
		d.mu.Unlock()
		d.want(t, "no owner for longer than OwnerTimeout", "gave up 1", "gave up 2")
		for _, m := range members {
			m.mu.Lock()
			if !websocket.IsCloseError(m.ended, websocket.CloseTryAgainLater) {
				t.Errorf("a socket ended with %v, want 1013", m.ended)
			}
			m.mu.Unlock()
		}
		wantStats("after that", relay.Stats{OutboundStreams: 2})
		f.own("a")
		time.Sleep(5 * time.Second)
		if got := f.nodes["b"].relay.Stats(); got.OutboundStreams != 0 {
			t.Errorf("%+v when the objects know, want no streams", got)
		}
	})
}
