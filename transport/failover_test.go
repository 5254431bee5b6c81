package transport

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor/fault"
	"github.com/holdfast-dev/holdfast/transport/gateway"
	"github.com/holdfast-dev/holdfast/transport/relay"
)

// member is a chat client that records the messages it receives.
type member struct {
	conn *websocket.Conn

	mu       sync.Mutex // guards the following fields
	received []string
	ended    error
	stopped  bool
}

func newMember(conn *websocket.Conn) *member {
	m := &member{conn: conn}
	go func() {
		for {
			m.mu.Lock()
			unresponsive := m.stopped
			m.mu.Unlock()
			if unresponsive {
				return
			}
			_, data, err := conn.ReadMessage()
			m.mu.Lock()
			if err != nil {
				m.ended = err
				m.mu.Unlock()
				return
			}
			m.received = append(m.received, string(data))
			m.mu.Unlock()
		}
	}()
	return m
}

func (m *member) messages() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return append([]string(nil), m.received...)
}

// checkRoom verifies that every member received all stored messages exactly once and in order.
func checkRoom(members []*member, messages int) error {
	var errs []error
	for i, m := range members {
		m.mu.Lock()
		ended := m.ended
		m.mu.Unlock()
		if ended != nil {
			errs = append(errs, fmt.Errorf("member %d was closed: %w", i, ended))
		}
		texts := m.messages()
		next := make(map[string]int)
		for n, word := range texts {
			var number, count int
			var sender string
			if _, err := fmt.Sscanf(strings.Replace(word, ":", " ", 1), "%d %s %d", &number, &sender,
				&count); err != nil || number != n+1 || count != next[sender] {
				errs = append(errs, fmt.Errorf("member %d received %q as number %d, after %d of that sender", i, word, n+1, next[sender]))
				break
			}
			next[sender]++
		}
		if len(texts) != messages {
			errs = append(errs, fmt.Errorf("member %d received %d of %d messages", i, len(texts), messages))
		}
	}
	return errors.Join(errs...)
}

// chatDuring runs a conversation and injects a fault in the middle.
func chatDuring(f *testCluster, inject func(f *testCluster)) ([]*member, int) {
	const texts = 60
	var members []*member
	for _, name := range []string{"b", "c", "b", "c"} {
		members = append(members, newMember(f.nodes[name].open("r", "")))
	}
	var wg sync.WaitGroup
	for i, m := range members {
		wg.Go(func() {
			for n := range texts {
				send(f.t, m.conn, "put m%d:%d", i, n)
				time.Sleep(time.Duration(3+i) * time.Millisecond)
			}
		})
	}
	time.Sleep(100 * time.Millisecond)
	inject(f)
	wg.Wait()
	time.Sleep(40 * time.Second)
	synctest.Wait()
	return members, texts * len(members)
}

// ownerFaults are the failures that sockets must survive.
var ownerFaults = []struct {
	name string
	do   func(f *testCluster)
}{
	{"the links break", func(f *testCluster) { f.nodes["b"].cut("a"); f.nodes["c"].cut("a") }},
	{"the owner dies", func(f *testCluster) { f.nodes["a"].kill(); f.own("c") }},
	{"the owner freezes", func(f *testCluster) { f.nodes["a"].freeze(); time.Sleep(time.Second); f.own("c") }},
	{"the owner freezes and failover is slow", func(f *testCluster) {
		f.nodes["a"].freeze()
		time.Sleep(20 * time.Second)
		f.own("c")
	}},
	{"the object moves", func(f *testCluster) { f.own("c") }},
	{"the object moves to a gateway and back", func(f *testCluster) { f.own("b"); time.Sleep(20 * time.Millisecond); f.own("a") }},
	{"the object moves all the time", func(f *testCluster) {
		for i := range 60 {
			f.own([]string{"a", "b", "c"}[i%3])
			time.Sleep(time.Duration(i%7) * time.Millisecond)
		}
	}},
	{"ownership is lost and reacquired", func(f *testCluster) {
		f.own("")
		time.Sleep(time.Second)
		f.own("a")
	}},
	{"batches are lost", func(f *testCluster) {
		f.lose(lostDropped)
		time.Sleep(50 * time.Millisecond)
		f.own("")
		f.lose(lostNot)
		f.own("a")
	}},
	{"batches are lost, and the object moves", func(f *testCluster) {
		f.lose(lostDropped)
		time.Sleep(50 * time.Millisecond)
		f.own("c")
		f.lose(lostNot)
	}},
	{"the owner never learns that its batches were applied", func(f *testCluster) {
		for i := range 8 {
			f.lose(lostApplied)
			time.Sleep(20 * time.Millisecond)
			f.own([]string{"c", "a"}[i%2])
			f.lose(lostNot)
			time.Sleep(10 * time.Millisecond)
		}
	}},
	{"the object is evicted for want of room", func(f *testCluster) {
		for i := range 20 {
			f.nodes["a"].get(fmt.Sprintf("/objects/ChatRoom/other%d/count", i))
			time.Sleep(10 * time.Millisecond)
		}
	}},
}

func TestSocketsSurviveFailover(t *testing.T) {
	for _, inject := range ownerFaults {
		t.Run(inject.name, func(t *testing.T) {
			inCluster(t, relay.Config{}, gateway.Config{}, "a b c", func(f *testCluster) {
				members, messages := chatDuring(f, inject.do)
				if err := checkRoom(members, messages); err != nil {
					t.Error(err)
				}
				if got := f.saw("close"); len(got) > 0 {
					t.Errorf("the object saw %q, want nothing", got)
				}
			})
		})
	}
}

// The failover test must detect injected bugs.
func TestFailoverDetectsInjectedBugs(t *testing.T) {
	needsFaults(t)
	if testing.Short() {
		t.Skip("takes long")
	}
	for _, variant := range []struct {
		name    string
		relays  fault.Fault
		variant hostBug
	}{
		{name: "no message is sent again", relays: fault.NoResend},
		{name: "duplicate frames are not filtered", relays: fault.NoDeduplication},
		{name: "frames of any owner count", relays: fault.AnySender},
		{name: "no frame is sent again", variant: variantNoOutbox},
		{name: "messages overtake one that was lost", variant: variantNoEpoch},
	} {
		t.Run(variant.name, func(t *testing.T) {
			found := 0
			for _, inject := range ownerFaults {
				inCluster(t, withBug(relay.Config{OwnerTimeout: 5 * time.Second}, variant.relays), gateway.Config{}, "a b c", func(f *testCluster) {
					f.variant = variant.variant
					members, messages := chatDuring(f, inject.do)
					if checkRoom(members, messages) != nil {
						found++
					}
				})
			}
			if found == 0 {
				t.Error("the injected bug was not detected")
			}
		})
	}
}

// The close event follows the client's last message, even if that message has to be resent.
func TestLastMessagePrecedesClose(t *testing.T) {
	inCluster(t, relay.Config{}, gateway.Config{}, "a b c", func(f *testCluster) {
		watcher := newMember(f.nodes["c"].open("r", ""))
		one := f.nodes["b"].open("r", "")
		time.Sleep(time.Second)
		f.lose(lostDropped)
		send(t, one, "put last:0")
		if err := one.WriteControl(websocket.CloseMessage, websocket.FormatCloseMessage(4001, "bye"), time.Now().Add(time.Second)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Millisecond)
		f.own("")
		f.lose(lostNot)
		f.own("a")
		time.Sleep(40 * time.Second)
		if texts := watcher.messages(); len(texts) != 1 {
			t.Errorf("the other member received %q, want the last word once", texts)
		}
		if saw := f.saw(""); len(saw) == 0 || saw[len(saw)-1] != "close 4001 true" {
			t.Errorf("the class saw %q, want the close last", saw)
		}
	})
}

// A new socket works even if its stream was interrupted by an earlier socket's lost message.
func TestNewSocketOnInterruptedStream(t *testing.T) {
	for _, holder := range []string{"a", "b"} { // local and remote gateway
		t.Run(holder, func(t *testing.T) {
			inCluster(t, relay.Config{}, gateway.Config{}, "a b c", func(f *testCluster) {
				watcher := newMember(f.nodes["c"].open("r", ""))
				one := f.nodes[holder].open("r", "")
				f.lose(lostDropped)
				send(t, one, "put one:0")
				synctest.Wait() // the message is lost, and the stream is about to reattach
				f.own("c")
				f.lose(lostNot)
				time.Sleep(time.Second)
				one.Close()
				time.Sleep(time.Second)
				f.own("a")
				time.Sleep(time.Second) // let the close propagate
				two := f.nodes[holder].open("r", "")
				send(t, two, "put two:0")
				time.Sleep(time.Minute)
				if texts := watcher.messages(); len(texts) != 2 {
					t.Errorf("another member received %q, want both words", texts)
				}
			})
		})
	}
}

// When a node regains ownership, messages in transit must not overtake those lost in the previous
// epoch.
func TestNoReorderingAfterLoss(t *testing.T) {
	inCluster(t, relay.Config{Heartbeat: 10 * time.Second}, gateway.Config{}, "a b", func(f *testCluster) {
		b := f.nodes["b"]
		c := b.open("r", "")
		say := func(text string) {
			if err := c.WriteMessage(websocket.TextMessage, []byte(text)); err != nil {
				t.Fatal(err)
			}
			time.Sleep(100 * time.Millisecond)
		}
		b.stall(true) // b can send to the owner, but receives nothing
		say("first")
		f.own("a")
		say("second") // dropped, because its stream has ended
		responded := make(chan struct{})
		go func() {
			defer close(responded)
			_, _, _ = b.tryOpen("r", "") // the object accepts the socket even if the handshake fails
		}()
		time.Sleep(100 * time.Millisecond)
		say("third")
		b.stall(false)
		<-responded
		time.Sleep(5 * time.Second)
		if got, want := f.saw("got "), []string{"got first", "got second", "got third"}; !slices.Equal(got, want) {
			t.Errorf("the object saw %q, want %q", got, want)
		}
	})
}
