package javascript

import (
	"context"
	"flag"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/transport/client"
)

var deployedSockets = flag.Int("sockets", 60, "hibernating sockets that live through deployments")

// roomSource returns a project whose objects reply to each message with their message count.
func roomSource(word string) string {
	return fmt.Sprintf(`
export class Counter {
	constructor(state) { this.state = state }
	fetch() {
		const { 0: client, 1: server } = new WebSocketPair()
		this.state.acceptWebSocket(server)
		return new Response(null, { status: 101, webSocket: client })
	}
	async webSocketMessage(socket, message) {
		const n = (await this.state.storage.get("n") || 0) + 1
		await this.state.storage.put("n", n)
		socket.send([%q, message, n].join(" "))
	}
}
export default {
	fetch(request, env) {
		if (!request.headers.has("Upgrade")) return new Response("rooms")
		return env.COUNTER.get(env.COUNTER.idFromName(new URL(request.url).searchParams.get("id"))).fetch(request)
	}
}`, word)
}

// socketClient counts the messages that it sends.
type socketClient struct {
	room int
	conn *websocket.Conn
	sent int
	last string // the version that replied last
}

// roundTrip sends a message and waits for the reply.
func (g *socketClient) roundTrip() error {
	g.sent++
	if err := g.conn.WriteMessage(websocket.TextMessage, []byte(fmt.Sprint(g.sent))); err != nil {
		return err
	}
	if err := g.conn.SetReadDeadline(time.Now().Add(time.Minute)); err != nil {
		return err
	}
	_, response, err := g.conn.ReadMessage()
	if err != nil {
		return fmt.Errorf("message %d: %w", g.sent, err)
	}
	var number, total int
	if _, err := fmt.Sscan(string(response), &g.last, &number, &total); err != nil || number != g.sent {
		return fmt.Errorf("the response to message %d is %q", g.sent, response)
	}
	return nil
}

// A deployment keeps hibernatable WebSockets open. Every message takes effect exactly once, whether
// its client is busy or idle.
func TestDeployKeepsSockets(t *testing.T) {
	c := startCluster(t, 3)
	dir := t.TempDir()
	writeProject(t, dir, roomSource("v0"))
	c.must("deploy", dir)
	for i := range 3 { // objects reload in the background
		awaitPrefix(t, c.url(i)+"/?id=none", "rooms")
	}
	const perRoom = 5
	clients := make([]*socketClient, *deployedSockets)
	each := func(what string, f func(g *socketClient) error) {
		t.Helper()
		var working sync.WaitGroup
		for i, g := range clients {
			working.Go(func() {
				if err := f(g); err != nil {
					t.Errorf("%s: socket %d: %v", what, i, err)
				}
			})
		}
		working.Wait()
		if t.Failed() {
			t.FailNow()
		}
	}
	for i := range clients {
		room := i / perRoom
		address := strings.Replace(c.url(i%3), "http", "ws", 1) + fmt.Sprint("/?id=", room)
		conn, _, err := websocket.DefaultDialer.DialContext(t.Context(), address, nil)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		clients[i] = &socketClient{room: room, conn: conn}
	}
	each("at first", (*socketClient).roundTrip)

	const deployments = 3
	talking, hush := context.WithCancel(t.Context())
	defer hush()
	var talk sync.WaitGroup
	for i := 0; i < len(clients); i += 10 {
		talk.Go(func() {
			for talking.Err() == nil {
				if err := clients[i].roundTrip(); err != nil {
					t.Errorf("socket %d, while others deploy: %v", i, err)
					return
				}
			}
		})
	}
	for i := range deployments {
		writeProject(t, dir, roomSource(fmt.Sprint("v", i+1)))
		c.must("deploy", dir)
	}
	hush()
	talk.Wait()
	newest := fmt.Sprint("v", deployments)
	for began := time.Now(); ; {
		each("after the deployments", (*socketClient).roundTrip)
		old := 0
		for _, g := range clients {
			if g.last != newest {
				old++
			}
		}
		if old == 0 {
			break
		}
		if time.Since(began) > time.Minute {
			t.Fatalf("%d of %d sockets are still served by an earlier version", old, len(clients))
		}
	}
	totals := make(map[int]int)
	for _, g := range clients {
		totals[g.room] += g.sent
	}
	// Send one more message to each room to learn the room's message count.
	for i := 0; i < len(clients); i += perRoom {
		g := clients[i]
		g.sent++
		if err := g.conn.WriteMessage(websocket.TextMessage, []byte(fmt.Sprint(g.sent))); err != nil {
			t.Fatal(err)
		}
		_, response, err := g.conn.ReadMessage()
		if want := fmt.Sprint(newest, " ", g.sent, " ", totals[g.room]+1); err != nil || string(response) != want {
			t.Errorf("room %d responds %q, %v, want %q", g.room, response, err, want)
		}
	}
}

// After Flush, the object behind a proxy has stored every message.
func TestFlushWaitsForObjectBehindProxy(t *testing.T) {
	dir := t.TempDir()
	writeProject(t, dir, `
export class Counter {
	constructor(state, env) { this.state = state; this.env = env }
	fetch(request) {
		if (this.state.id.name === "proxy") return this.env.COUNTER.getByName("room").fetch(request)
		if (!request.headers.has("Upgrade")) return Response.json(this.state.storage.kv.get("n") ?? 0)
		const { 0: client, 1: server } = new WebSocketPair()
		this.state.acceptWebSocket(server)
		return new Response(null, { status: 101, webSocket: client })
	}
	async webSocketMessage(socket, message) {
		await scheduler.wait(20)
		this.state.storage.kv.put("n", Number(message))
	}
}
export default { fetch: (request, env) => env.COUNTER.getByName("proxy").fetch(request) }`)
	address, output := startDev(t, dir)
	expectLine(t, output, "clicks runs")
	c, err := client.New(client.Config{Endpoints: []string{address}})
	if err != nil {
		t.Fatal(err)
	}
	socket := c.Object("Worker", "any").Connect(client.SocketOptions{})
	defer socket.Close(t.Context())
	for i := range 10 {
		if err := socket.Send(t.Context(), actor.Message{Kind: actor.Text, Data: fmt.Append(nil, i+1)}); err != nil {
			t.Fatal(err)
		}
	}
	if err := socket.Flush(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := get(t, address); got != "10" {
		t.Errorf("the room has stored message %s, want 10", got)
	}
}
