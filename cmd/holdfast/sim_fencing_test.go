package main

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/placement"
)

// An isolated owner keeps running while the other nodes start a second activation. None of the old
// activation's writes, responses or frames may become visible.
func TestIsolatedOwnerIsFenced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSimulation(t, 30, injectedBugs{})
		defer s.Close()
		p := &simDriver{sim: s}
		loc, err := p.formAndLocate("Probe/0")
		if err != nil {
			t.Fatal(err)
		}
		l := s.startLoad(loc.others)
		c := l.client(0, workload{timeout: 5 * time.Second})
		defer c.http.CloseIdleConnections()
		must := func(gateway string, a opInput) {
			t.Helper()
			if f := c.do(gateway, loc.object, a); f != outcomeOK {
				t.Errorf("%s of %s through %s: outcome %v, want success", a.verb, loc.object, gateway, f)
			}
		}
		must(loc.owner, opInput{"put", "a", "before"})
		c.alarm(loc.owner, loc.object) // due during the partition
		room, socket := s.dialOwnedRoom(t, loc)
		defer socket.Close()
		if err := sendChat(socket, "before"); err != nil {
			t.Fatalf("message before: %v", err)
		}

		p.isolate(loc.owner)
		put := make(chan opOutcome, 1)
		go func() {
			lost := l.client(1, workload{timeout: 20 * time.Second})
			defer lost.http.CloseIdleConnections()
			put <- lost.do(loc.owner, loc.object, opInput{"put", "a", "lost"})
		}()
		socket.SetReadDeadline(time.Now().Add(10 * time.Second))
		received := make(chan error, 1)
		go func() { received <- sendChat(socket, "lost") }()
		time.Sleep(2 * time.Second)
		must(loc.others[0], opInput{"put", "a", "after"})
		must(loc.others[1], opInput{verb: "get", key: "a"})
		if f := c.do(loc.owner, loc.object, opInput{verb: "get", key: "a"}); f == outcomeOK {
			t.Error("a partitioned owner served a read")
		}
		if f := <-put; f == outcomeOK {
			t.Error("an owner that is cut off acknowledged a write")
		}
		if err := <-received; err == nil {
			t.Error("an owner that is cut off sent a frame")
		}
		s.Heal()
		time.Sleep(3 * time.Second)
		must(loc.owner, opInput{"put", "b", "again"})
		if err := s.finish(l); err != nil {
			t.Error(err)
		}
		if output := s.messages(t, c, loc.others[0], room); slices.Contains(output, "lost") && len(output) != 2 || output[0] != "before" {
			t.Errorf("the room has %q, want the first message and the second at most once", output)
		}
	})
}

// dialOwnedRoom finds a room on the node loc.owner and opens a socket to it through that node.
func (s *simulation) dialOwnedRoom(t *testing.T, loc objectLocation) (room string, socket *websocket.Conn) {
	t.Helper()
	ids, _ := s.Node(loc.owner).Internals().Host.IDs("ChatRoom")
	for i := range 100 {
		name := fmt.Sprint(i)
		id, err := ids.Named(name)
		if err != nil {
			t.Fatal(err)
		}
		if s.OwnerOf(placement.ShardID(shardOfObject(id))) != loc.owner {
			continue
		}
		dialer := websocket.Dialer{NetDialContext: s.Network.Dial}
		socket, _, err := dialer.DialContext(t.Context(), "ws://"+loc.owner+":80/objects/ChatRoom/"+name, nil)
		if err != nil {
			t.Fatal(err)
		}
		return "ChatRoom/" + name, socket
	}
	t.Fatal(errors.New("the owner has no room"))
	return "", nil
}

// messages returns a room's messages.
func (s *simulation) messages(t *testing.T, c *simClient, gateway, room string) []string {
	t.Helper()
	c.load = &simLoad{sim: s, ctx: t.Context()}
	var result struct{ Messages []struct{ Text string } }
	if err := c.fetch(gateway, http.MethodGet, room+"/messages", "", &result); err != nil {
		t.Fatal(err)
	}
	var output []string
	for _, m := range result.Messages {
		output = append(output, strings.TrimSpace(m.Text))
	}
	return append(output, "")[:max(1, len(output))]
}
