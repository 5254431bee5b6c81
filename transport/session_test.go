package transport

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/fault"
	"github.com/holdfast-dev/holdfast/transport/gateway"
	"github.com/holdfast-dev/holdfast/transport/relay"
)

const sessionQuery = "?" + actor.SessionParameter + "=0123456789abcdef0123456789abcdef"

// sessionClient is a chat client with a session key.
type sessionClient struct {
	f       *testCluster
	key     string // suffix of the session key
	current *member
	earlier []string // messages received on earlier connections
}

// connect opens or resumes the session through a node.
func (g *sessionClient) connect(node string) {
	g.f.t.Helper()
	if g.current != nil {
		g.earlier = append(g.earlier, g.current.messages()...)
	}
	conn, resp, err := g.f.nodes[node].tryOpen("r", sessionQuery+g.key)
	for try := 0; err != nil && resp != nil && resp.StatusCode >= 500 && try < 20; try++ { // as clients do
		time.Sleep(50 * time.Millisecond)
		conn, resp, err = g.f.nodes[node].tryOpen("r", sessionQuery+g.key)
	}
	if err != nil {
		g.f.t.Fatalf("open with a session through %s: %v, %v", node, err, resp)
	}
	want := "resumed"
	if g.current == nil {
		want = "new"
	}
	if got := resp.Header.Get(actor.SessionHeader); got != want {
		g.f.t.Errorf("%s = %q, want %q", actor.SessionHeader, got, want)
	}
	g.current = newMember(conn)
}

// check verifies that the client received all stored messages in order. It allows duplicates.
func (g *sessionClient) check(messages int) error {
	next := 1
	for _, word := range append(slices.Clone(g.earlier), g.current.messages()...) {
		var number int
		if _, err := fmt.Sscanf(word, "%d", &number); err != nil || number > next {
			return fmt.Errorf("the client got %q, and number %d never", word, next)
		}
		next = max(next, number+1)
	}
	if next != messages+1 {
		return fmt.Errorf("the client got %d of %d messages", next-1, messages)
	}
	return nil
}

// disconnects lists the ways in which a client can lose its connection to node b and resume.
var disconnects = []struct {
	name string
	do   func(f *testCluster, g *sessionClient)
}{
	{"its connection breaks", func(_ *testCluster, g *sessionClient) {
		g.current.conn.NetConn().Close()
		time.Sleep(100 * time.Millisecond)
		g.connect("c")
	}},
	{"its connection breaks, and it reconnects to the same node", func(_ *testCluster, g *sessionClient) {
		g.current.conn.NetConn().Close()
		time.Sleep(100 * time.Millisecond)
		g.connect("b")
	}},
	{"it is away for long", func(_ *testCluster, g *sessionClient) {
		g.current.conn.NetConn().Close()
		time.Sleep(25 * time.Second)
		g.connect("c")
	}},
	{"the disconnect goes undetected", func(_ *testCluster, g *sessionClient) {
		g.current.stopReading()
		time.Sleep(500 * time.Millisecond)
		g.connect("c")
	}},
	{"its node stops", func(f *testCluster, g *sessionClient) {
		f.nodes["b"].stop()
		g.connect("c")
	}},
	{"its node dies", func(f *testCluster, g *sessionClient) {
		g.current.stopReading()
		f.nodes["b"].kill()
		time.Sleep(3 * time.Second)
		g.connect("c")
	}},
	{"its node and the owner die", func(f *testCluster, g *sessionClient) {
		g.current.stopReading()
		f.nodes["b"].kill()
		f.nodes["a"].kill()
		f.own("c")
		time.Sleep(3 * time.Second)
		g.connect("c")
	}},
	{"the object moves meanwhile", func(f *testCluster, g *sessionClient) {
		g.current.conn.NetConn().Close()
		f.own("c")
		time.Sleep(100 * time.Millisecond)
		f.own("a")
		g.connect("c")
	}},
}

// stopReading simulates a dead connection.
func (m *member) stopReading() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.stopped = true
}

// resumeDuringChat disconnects a session while two members are sending.
func resumeDuringChat(f *testCluster, disconnect func(f *testCluster, g *sessionClient)) error {
	const texts = 60
	g := &sessionClient{f: f}
	g.connect("b")
	var members []*member
	for range 2 {
		members = append(members, newMember(f.nodes["c"].open("r", "")))
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for n := range texts {
			for i, m := range members {
				send(f.t, m.conn, "put m%d:%d", i, n)
			}
			time.Sleep(5 * time.Millisecond)
		}
	}()
	time.Sleep(100 * time.Millisecond)
	disconnect(f, g)
	<-done
	time.Sleep(40 * time.Second)
	synctest.Wait()
	return errors.Join(checkRoom(members, texts*len(members)), g.check(texts*len(members)))
}

// A resumed client misses nothing, and the object sees no close.
func TestResume(t *testing.T) {
	for _, disconnect := range disconnects {
		t.Run(disconnect.name, func(t *testing.T) {
			inCluster(t, relay.Config{}, gateway.Config{}, "a b c", func(f *testCluster) {
				if err := resumeDuringChat(f, disconnect.do); err != nil {
					t.Error(err)
				}
				if got := f.saw("close"); len(got) > 0 {
					t.Errorf("the object saw %q, want nothing", got)
				}
				if got := f.saw("open"); len(got) != 3 {
					t.Errorf("the class accepted %d sockets, want 3", len(got))
				}
			})
		})
	}
}

// The resume test must detect a gateway that acknowledges unconfirmed frames.
func TestResumeDetectsInjectedBug(t *testing.T) {
	needsFaults(t)
	found := 0
	for _, disconnect := range disconnects {
		inCluster(t, withBug(relay.Config{}, fault.AckUnconfirmed), gateway.Config{}, "a b c", func(f *testCluster) {
			if resumeDuringChat(f, disconnect.do) != nil {
				found++
			}
		})
	}
	if found == 0 {
		t.Error("the injected bug was not detected")
	}
}

// A client must not be closed for lagging merely because a resume replays many frames.
func TestResumeWithLargeReplay(t *testing.T) {
	inCluster(t, relay.Config{}, gateway.Config{}, "a b c", func(f *testCluster) {
		stays := &sessionClient{f: f}
		stays.connect("c")
		clients := []*sessionClient{{f: f}, {f: f}, {f: f}}
		for i, g := range clients {
			g.key = fmt.Sprint(i)
			g.connect("b")
		}
		f.nodes["b"].kill()
		speaker := newMember(f.nodes["c"].open("r", ""))
		const texts = 1500
		for n := range texts {
			send(t, speaker.conn, "put m0:%d", n)
			time.Sleep(time.Millisecond)
		}
		for _, g := range clients {
			g.connect("c")
		}
		time.Sleep(5 * time.Second)
		for i, g := range append(clients, stays) {
			if err := g.check(texts); err != nil {
				t.Errorf("client %d: %v", i, err)
			}
		}
		if got := f.saw("close"); len(got) > 0 {
			t.Errorf("the object saw %q, want nothing", got)
		}
	})
}

func TestSessionExpires(t *testing.T) {
	inCluster(t, relay.Config{}, gateway.Config{}, "a b c", func(f *testCluster) {
		g := &sessionClient{f: f}
		g.connect("b")
		g.current.conn.NetConn().Close()
		const lingerTime = 30 * time.Second // the resume timeout
		time.Sleep(lingerTime - time.Second)
		if got := f.saw("close"); len(got) > 0 {
			t.Errorf("the object saw %q before the time was up, want nothing", got)
		}
		time.Sleep(2 * time.Second)
		if got := f.saw("close"); !slices.Equal(got, []string{"close 1006 false"}) {
			t.Errorf("the object saw %q, want one 1006", got)
		}
	})
}

func TestSessionEndsWithAClose(t *testing.T) {
	inCluster(t, relay.Config{}, gateway.Config{}, "a b c", func(f *testCluster) {
		g := &sessionClient{f: f}
		g.connect("b")
		if err := g.current.conn.WriteControl(websocket.CloseMessage, websocket.FormatCloseMessage(1000, ""),
			time.Now().Add(time.Second)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if got := f.saw("close"); !slices.Equal(got, []string{"close 1000 true"}) {
			t.Errorf("the object saw %q, want one 1000", got)
		}
	})
}

// A client that never confirms its frames is closed before the outbox overflows. Other clients are
// unaffected.
func TestUnconfirmedFrameLimit(t *testing.T) {
	inCluster(t, smallBudget(), gateway.Config{QueueFrames: 1 << 20}, "a b c", func(f *testCluster) {
		g := &sessionClient{f: f}
		g.connect("b")
		other := newMember(f.nodes["b"].open("r", ""))
		g.current.stopReading()
		const texts = 2048 + 500 // more than a client may leave unconfirmed
		for n := range texts {
			send(t, other.conn, "put m0:%d", n)
			time.Sleep(time.Millisecond)
		}
		time.Sleep(5 * time.Second)
		if err := checkRoom([]*member{other}, texts); err != nil {
			t.Error(err)
		}
		if got := f.saw("close"); len(got) != 1 || !strings.HasPrefix(got[0], "close 1013") {
			t.Errorf("the object saw %q, want one 1013", got)
		}
	})
}

// A malformed key is rejected before the object runs.
func TestBadSessionKey(t *testing.T) {
	inCluster(t, relay.Config{}, gateway.Config{}, "a b", func(f *testCluster) {
		_, resp, err := f.nodes["b"].tryOpen("r", "?"+actor.SessionParameter+"=short")
		if err == nil || resp == nil || resp.StatusCode != 400 {
			t.Errorf("a short session key: %v, %v, want 400", resp, err)
		}
		if got := f.saw("open"); len(got) > 0 {
			t.Error("the object was asked")
		}
	})
}
