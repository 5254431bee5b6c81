package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/gorilla/websocket"
)

const (
	roomMembers = 25
	memberPace  = 5 * time.Millisecond // each socket's send interval is memberPace times the number of sockets
)

// The owner of many rooms is killed or frozen while clients chat through the other nodes. No socket
// closes, and all members receive messages once and in the same order.
func TestSocketsSurviveFailover(t *testing.T) {
	if testing.Short() {
		t.Skip("starts real processes")
	}
	t.Parallel()
	c := startProcesses(t, 3, "--shards", fmt.Sprint(loadShards))
	for _, failure := range []struct {
		name   string
		victim int
		signal syscall.Signal
	}{{"kill", 2, syscall.SIGKILL}, {"freeze", 1, syscall.SIGSTOP}} {
		p := &chatLoad{t: t, cluster: c, client: newClient(t, nil)}
		p.open(failure.victim, max(1, *sockets/roomMembers))
		p.chat(5)
		victim := c.nodes[failure.victim]
		if err := victim.Cmd.Process.Signal(failure.signal); err != nil {
			t.Fatal(err)
		}
		p.chat(5)
		if failure.signal == syscall.SIGSTOP {
			if err := victim.Cmd.Process.Signal(syscall.SIGCONT); err != nil {
				t.Fatal(err)
			}
		} else {
			victim.wait()
			c.start(t, failure.victim)
		}
		p.chat(2) // after recovery
		p.check(failure.name)
		awaitSettled(t, p.client, c.nodes[0], len(c.nodes))
	}
	for i, node := range c.nodes {
		if code := node.stop(t, syscall.SIGTERM); code != 0 {
			t.Errorf("exit code of node %d after SIGTERM = %d, want 0\n%s", i+1, code, node.stderr)
		}
	}
}

// chatLoad is a set of rooms with connected members.
type chatLoad struct {
	t       *testing.T
	cluster *processCluster
	client  *http.Client
	members []*chatMember
	rooms   int
}

// chatMember is one socket and the messages it received.
type chatMember struct {
	room   int
	name   string
	socket *websocket.Conn

	mu       sync.Mutex // guards the following fields
	sent     int
	received []string
	grown    chan struct{} // closed at the next message
	err      error         // how the socket ended
}

// open creates rooms owned by victim, with members connected to the other nodes.
func (p *chatLoad) open(victim, rooms int) {
	p.t.Helper()
	owned := awaitSettled(p.t, p.client, p.cluster.nodes[0], len(p.cluster.nodes))[fmt.Sprintf("node-%d", victim+1)]
	var gateways []string
	for i := range p.cluster.nodes {
		if i != victim {
			gateways = append(gateways, p.cluster.url(i))
		}
	}
	p.rooms = rooms
	for room := range rooms {
		id := newObject(p.t, p.client, gateways[0], "ChatRoom")
		for !slices.Contains(owned, shardOfHex(id)) {
			id = newObject(p.t, p.client, gateways[0], "ChatRoom")
		}
		for i := range roomMembers {
			url := "ws" + strings.TrimPrefix(gateways[i%len(gateways)], "http") + "/ids/ChatRoom/" + id
			socket, response, err := websocket.DefaultDialer.DialContext(p.t.Context(), url, nil)
			if err != nil {
				p.t.Fatal(err)
			}
			response.Body.Close()
			m := &chatMember{room: room, name: fmt.Sprintf("%d-%d", room, i), socket: socket, grown: make(chan struct{})}
			p.members = append(p.members, m)
			var reading sync.WaitGroup
			reading.Go(m.read)
			p.t.Cleanup(func() { socket.Close(); reading.Wait() })
		}
	}
}

// newObject returns a new random object ID.
func newObject(t *testing.T, client *http.Client, url, class string) string {
	t.Helper()
	response, err := client.Post(url+"/ids/"+class, "", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	var made struct{ ID string }
	if err := json.NewDecoder(response.Body).Decode(&made); err != nil {
		t.Fatal(err)
	}
	return made.ID
}

func (m *chatMember) read() {
	for {
		var message struct{ Type, Text string }
		err := m.socket.ReadJSON(&message)
		m.mu.Lock()
		if err != nil {
			m.err = err
		} else if message.Type == "chat" {
			m.received = append(m.received, message.Text)
		}
		close(m.grown)
		m.grown = make(chan struct{})
		m.mu.Unlock()
		if err != nil {
			return
		}
	}
}

// chat makes every member send messages and wait for each echo.
func (p *chatLoad) chat(times int) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.t.Context(), 3*time.Minute)
	defer cancel()
	var talking sync.WaitGroup
	for _, m := range p.members {
		talking.Go(func() {
			pace := time.NewTicker(time.Duration(len(p.members)) * memberPace)
			defer pace.Stop()
			for range times {
				if err := m.send(ctx); err != nil {
					p.t.Errorf("member %s: %v", m.name, err)
					return
				}
				<-pace.C
			}
		})
	}
	talking.Wait()
}

var errNoEcho = errors.New("no echo received")

func (m *chatMember) send(ctx context.Context) error {
	m.mu.Lock()
	m.sent++
	text := fmt.Sprintf("%s %d", m.name, m.sent)
	m.mu.Unlock()
	if err := m.socket.WriteJSON(map[string]string{"type": "chat", "username": m.name, "text": text}); err != nil {
		return err
	}
	for {
		m.mu.Lock()
		received, grown, err := slices.Contains(m.received, text), m.grown, m.err
		m.mu.Unlock()
		switch {
		case received:
			return nil
		case err != nil:
			return err
		}
		select {
		case <-grown:
		case <-ctx.Done():
			return fmt.Errorf("%w: %q", errNoEcho, text)
		}
	}
}

// check compares the messages received by the members of each room.
func (p *chatLoad) check(name string) {
	p.t.Helper()
	last := make([]*chatMember, p.rooms) // by room, the member with the most messages
	messages := 0
	for _, m := range p.members {
		m.mu.Lock()
		defer m.mu.Unlock()
		if m.err != nil {
			p.t.Errorf("%s: the socket of %s has closed: %v", name, m.name, m.err)
		}
		messages += m.sent
		if last[m.room] == nil || len(m.received) > len(last[m.room].received) {
			last[m.room] = m
		}
	}
	for _, m := range p.members {
		// Frames may still be in flight, so compare prefixes.
		want := last[m.room].received
		if !slices.Equal(m.received, want[:len(m.received)]) {
			p.t.Errorf("%s: %s and %s received different sequences:\n%q\n%q", name, m.name, last[m.room].name, m.received, want)
		}
		counts := make(map[string]int)
		for _, text := range m.received {
			if counts[text]++; counts[text] > 1 {
				p.t.Errorf("%s: %s received %q twice", name, m.name, text)
			}
		}
	}
	p.t.Logf("%s: %d sockets in %d rooms, %d messages", name, len(p.members), p.rooms, messages)
}
