package main

import (
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/transport"
)

// A node that is cut off from the owner alone keeps serving its clients through the third node.
func TestPartialPartitionIsBypassed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSimulation(t, 30, injectedBugs{})
		defer s.Close()
		loc, err := (&simDriver{sim: s}).formAndLocate("Probe/0")
		if err != nil {
			t.Fatal(err)
		}
		gateway := loc.others[0]
		l := s.startLoad(loc.others[1:])
		c := l.client(0, workload{timeout: 10 * time.Second})
		defer c.http.CloseIdleConnections()
		room, first := s.dialOwnedRoom(t, loc)
		first.Close()
		dialer := websocket.Dialer{NetDialContext: s.Network.Dial}
		socket, _, err := dialer.DialContext(t.Context(), "ws://"+gateway+":80/objects/"+room, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer socket.Close()
		check := func(when string) {
			t.Helper()
			socket.SetReadDeadline(time.Now().Add(5 * time.Second))
			if f := c.do(gateway, loc.object, opInput{"put", "a", when}); f != outcomeOK {
				t.Errorf("put %s: outcome %v, want success", when, f)
			}
			if err := sendChat(socket, when); err != nil {
				t.Errorf("message %s: %v", when, err)
			}
		}
		check("before")
		s.Network.Cut(gateway, loc.owner, true)
		s.Network.Cut(loc.owner, gateway, true)
		c.do(gateway, loc.object, opInput{verb: "get", key: "a"}) // may be sent before the gateway notices
		for i := range 5 {
			check(fmt.Sprint("during-", i))
			time.Sleep(2 * time.Second)
		}
		if owner := s.Owner("Probe", "0").Name(); owner != loc.owner {
			t.Fatalf("the owner changed from %s to %s, so no tunnel was needed", loc.owner, owner)
		}
		s.Heal()
		for i := range 10 {
			check(fmt.Sprint("after-", i))
			time.Sleep(2 * time.Second)
		}
		if err := s.finish(l); err != nil {
			t.Error(err)
		}
	})
}

// Every node names the owner, and a request to that URL is not forwarded.
func TestDirectRouting(t *testing.T) {
	c := startProcesses(t, 3)
	client := newClient(t, nil)
	ownerFrom := func(node string) string {
		r, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, node+"/objects/Counter/x/increment", nil)
		r.Header.Set(transport.HeaderDirect, "1")
		resp, err := client.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		return resp.Header.Get(transport.HeaderOwnerURL)
	}
	forwards := func() (sum float64) {
		for _, node := range c.nodes {
			sum += scrapeOf(t, client, node.adminURL).value(t, `forwards_total{outcome="responded"}`)
		}
		return sum
	}
	// The owner may still be moving to its preferred node, so the check is repeated.
	var seen string
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); {
		first, second, third := ownerFrom(c.url(0)), ownerFrom(c.url(1)), ownerFrom(c.url(2))
		seen = fmt.Sprintf("%q, %q and %q", first, second, third)
		if before := forwards(); first != "" && first == second && first == third && ownerFrom(first) == first && forwards() == before {
			return
		}
	}
	t.Errorf("the nodes name the owners %s, want one URL that needs no forwarding", seen)
}
