package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/cluster/clustersim"
)

// The metrics reflect a failover. A room's owner loses power while a client is connected to the room
// through another node.
func TestClusterMetrics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSimulation(t, 1, injectedBugs{})
		defer s.Close()
		if err := s.Form("a", "b", "c"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(3 * time.Second) // wait until all nodes are ready
		client := newClient(t, s.Network.Dial)
		scrapes := func(names ...string) (all []*metricsScrape) {
			for _, name := range names {
				all = append(all, scrapeOf(t, client, "http://"+name+":81"))
			}
			return all
		}
		sum := func(all []*metricsScrape, sample string) (sum float64) {
			for _, one := range all {
				sum += one.value(t, sample)
			}
			return sum
		}

		// Connect through node "a" to a room that another node owns.
		room := ""
		for i := 0; room == ""; i++ {
			name := fmt.Sprint("r", i)
			ids, _ := s.Node("a").Internals().Host.IDs("ChatRoom")
			id, err := ids.Named(name)
			if err != nil {
				t.Fatal(err)
			}
			if s.OwnerOf(clustersim.ShardOf(id)) != "a" {
				room = name
			}
		}
		dialer := websocket.Dialer{NetDialContext: s.Network.Dial}
		socket, _, err := dialer.DialContext(t.Context(), "ws://a:80/objects/ChatRoom/"+room, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer socket.Close()
		go func() {
			for {
				if _, _, err := socket.ReadMessage(); err != nil {
					return
				}
			}
		}()
		messages := "http://a:80/objects/ChatRoom/" + room + "/messages"
		if _, err := tryHTTP(t.Context(), client, http.MethodGet, messages, ""); err != nil {
			t.Fatal(err)
		}

		all := scrapes("a", "b", "c")
		for i, one := range all {
			one.want(t, fmt.Sprint("node ", i, " of a cluster"), map[string]float64{
				"nodes_up": 3, `nodes{state="in"}`: 3, "control_has_leader": 1, "shards": clustersim.Shards,
				"replicas": clustersim.Shards, "shards_under_replicated": 0, "shards_without_owner": 0, "ready": 1,
			})
		}
		for sample, want := range map[string]float64{
			"shards_owned": clustersim.Shards, "control_leader": 1,
			"shards_moving": 0, "sockets_awaiting_owner": 0,
		} {
			if got := sum(all, sample); got != want {
				t.Errorf("holdfast_%s of all nodes = %v, want %v", sample, got, want)
			}
		}
		all[0].want(t, "the node with the socket", map[string]float64{
			`sockets{class="ChatRoom"}`: 1, `socket_links{to="owner"}`: 1, `forwards_total{outcome="responded"}`: 2,
			`forwards_total{outcome="unknown"}`: 0,
			"forward_duration_seconds_count":    2, "owner_wait_seconds_count": 0,
		})
		// Shards start on one node and are then replicated.
		if sent, installed := sum(all, `rebalance_steps_total{outcome="ok",step="promote"}`), sum(all,
			"ownerships_acquired_total"); sent < 2*clustersim.Shards || installed < clustersim.Shards {
			t.Errorf("%v promotions and %v ownerships, want %v and %v at least", sent, installed, 2*clustersim.Shards, clustersim.Shards)
		}

		gone := ""
		for _, name := range []string{"b", "c"} {
			if scrapeOf(t, client, "http://"+name+":81").value(t, `socket_links{to="gateway"}`) == 1 {
				gone = name
			}
		}
		if gone == "" {
			t.Fatal("no node has the link of the room")
		}
		left := map[string]string{"b": "c", "c": "b"}[gone]
		won := sum(scrapes("a", left), "elections_won_total")
		s.Node(gone).Crash(true)
		parked := false
		for range 100 {
			parked = parked || scrapeOf(t, client, "http://a:81").value(t, "sockets_awaiting_owner") == 1
			if parked {
				break
			}
			time.Sleep(100 * time.Millisecond)
		}
		if !parked {
			t.Error("the socket was never parked")
		}
		err = s.Eventually("the room responds again", time.Minute, func() error {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			_, err := tryHTTP(ctx, client, http.MethodGet, messages, "")
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		err = s.Eventually("metrics of two of three", time.Minute, func() error {
			time.Sleep(time.Second) // scrapes are expensive
			all := scrapes("a", left)
			if got := sum(all, "shards_under_replicated"); got != clustersim.Shards {
				return fmt.Errorf("%v shards are reduced, want %v", got, clustersim.Shards)
			}
			if sum(all, "sockets_awaiting_owner") != 0 || sum(all, "shards_owned") != clustersim.Shards || sum(all, "control_leader") != 1 {
				return errors.New("not all is served again")
			}
			for _, one := range all {
				if up := one.value(t, "nodes_up"); up != 2 {
					return fmt.Errorf("%v nodes are up, want 2", up)
				}
			}
			return nil
		})
		if err != nil {
			t.Error(err)
		}
		if now := sum(scrapes("a", left), "elections_won_total"); now <= won {
			t.Errorf("%v elections won, were %v before the crash", now, won)
		}
		scrapeOf(t, client, "http://a:81").want(t, "after the crash",
			map[string]float64{`sockets{class="ChatRoom"}`: 1, "socket_owner_timeouts_total": 0})
		client.CloseIdleConnections()
	})
}
