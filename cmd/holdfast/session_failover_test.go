package main

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
)

// The node that a client is connected to is killed. That node may also own the client's room. The
// client resumes its session on another node and misses no message.
func TestSessionsSurviveGatewayFailure(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts real processes")
	}
	for _, owner := range []int{1, 2} {
		t.Run(fmt.Sprint("room at node ", owner+1), func(t *testing.T) {
			c := startProcesses(t, 3, "--shards", "4")
			client := newClient(t, nil)
			owned := awaitSettled(t, client, c.nodes[0], 3)[fmt.Sprintf("node-%d", owner+1)]
			room := newObject(t, client, c.url(0), "ChatRoom")
			for !slices.Contains(owned, shardOfHex(room)) {
				room = newObject(t, client, c.url(0), "ChatRoom")
			}
			stays := enterRoom(t, c.url(0), room, "")
			leaves := enterRoom(t, c.url(2), room, "a-session-key-of-32-characters-x")
			for i := range 5 {
				stays.mustSend(t, i)
			}
			leaves.mustReceive(t, 5)
			if err := c.nodes[2].Cmd.Process.Signal(syscall.SIGKILL); err != nil {
				t.Fatal(err)
			}
			c.nodes[2].wait()
			for i := range 5 {
				stays.mustSend(t, 5+i)
			}
			back := enterRoom(t, c.url(1), room, "a-session-key-of-32-characters-x")
			if back.session != "resumed" {
				t.Errorf("%s = %q, want resumed", actor.SessionHeader, back.session)
			}
			stays.mustSend(t, 10)
			back.received = leaves.received
			back.mustReceive(t, 11)
			c.nodes[2] = nil // already dead
		})
	}
}

// roomClient is a socket in a room whose messages are "word 0", "word 1" and so on.
type roomClient struct {
	socket   *websocket.Conn
	session  string
	received int // consecutive messages received
}

// enterRoom opens a socket, retrying while the room has no owner.
func enterRoom(t *testing.T, gateway, room, key string) *roomClient {
	t.Helper()
	url := "ws" + strings.TrimPrefix(gateway, "http") + "/ids/ChatRoom/" + room
	if key != "" {
		url += "?" + actor.SessionParameter + "=" + key
	}
	for deadline := time.Now().Add(30 * time.Second); ; {
		socket, response, err := websocket.DefaultDialer.DialContext(t.Context(), url, nil)
		switch {
		case err == nil:
			t.Cleanup(func() { socket.Close() })
			return &roomClient{socket: socket, session: response.Header.Get(actor.SessionHeader)}
		case response == nil || response.StatusCode != http.StatusServiceUnavailable || time.Now().After(deadline):
			t.Fatalf("GET %s: %v, %v", url, response, err)
		}
	}
}

// mustSend sends a message and waits for its echo.
func (v *roomClient) mustSend(t *testing.T, word int) {
	t.Helper()
	if err := v.socket.WriteJSON(map[string]string{"type": "chat", "username": "ada", "text": fmt.Sprint("word ", word)}); err != nil {
		t.Fatal(err)
	}
	v.mustReceive(t, word+1)
}

// mustReceive reads until the given number of messages has arrived. Duplicates are allowed.
func (v *roomClient) mustReceive(t *testing.T, words int) {
	t.Helper()
	if err := v.socket.SetReadDeadline(time.Now().Add(30 * time.Second)); err != nil {
		t.Fatal(err)
	}
	for v.received < words {
		var message struct{ Type, Text string }
		if err := v.socket.ReadJSON(&message); err != nil {
			t.Fatalf("after %d of %d words: %v", v.received, words, err)
		}
		var word int
		if _, err := fmt.Sscanf(message.Text, "word %d", &word); message.Type != "chat" || err != nil {
			continue
		}
		if word > v.received {
			t.Fatalf("received message %d after %d messages", word, v.received)
		}
		v.received = max(v.received, word+1)
	}
}
