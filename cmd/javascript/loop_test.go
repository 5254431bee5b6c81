package javascript

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/gorilla/websocket"
)

// loopSource returns a project whose objects count ticks in memory and send them after the given word.
func loopSource(word string) string {
	return fmt.Sprintf(`
export class Counter {
	constructor(state) {
		this.state = state
		this.n = state.storage.kv.get("n") ?? 0
		if (state.getWebSockets().length > 0) this.start()
	}
	start() {
		this.ticker ??= setInterval(() => {
			this.n++
			for (const socket of this.state.getWebSockets()) socket.send(%q + " " + this.n)
		}, 50)
	}
	beforeDeactivate() { this.state.storage.kv.put("n", this.n) }
	fetch() {
		const { 0: client, 1: server } = new WebSocketPair()
		this.state.acceptWebSocket(server)
		this.start()
		return new Response(null, { status: 101, webSocket: client })
	}
}
export default {
	fetch(request, env) {
		if (!request.headers.has("Upgrade")) return new Response("rooms")
		return env.COUNTER.get(env.COUNTER.idFromName("a")).fetch(request)
	}
}`, word)
}

// checkLoopIsReplaced opens a socket that sends nothing, and checks that its ticks continue without
// a gap or a repetition while deploy replaces the code.
func checkLoopIsReplaced(t *testing.T, url string, deploy func(source string)) {
	t.Helper()
	awaitPrefix(t, url, "rooms")
	conn, _, err := websocket.DefaultDialer.DialContext(t.Context(), strings.Replace(url, "http", "ws", 1), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	ticks := 0
	readUntil := func(word string) {
		t.Helper()
		if err := conn.SetReadDeadline(time.Now().Add(2 * time.Minute)); err != nil {
			t.Fatal(err)
		}
		for got := ""; got != word; {
			_, message, err := conn.ReadMessage()
			if err != nil {
				t.Fatalf("no tick of %s: %v", word, err)
			}
			var number int
			if _, err := fmt.Sscan(string(message), &got, &number); err != nil || number != ticks+1 {
				t.Fatalf("%q follows tick %d", message, ticks)
			}
			ticks++
		}
	}
	readUntil("v0")
	for _, word := range []string{"v1", "second"} {
		began := time.Now()
		deploy(loopSource(word))
		readUntil(word)
		t.Logf("%s ticked %v after the change", word, time.Since(began))
	}
}

// The reload timeout is longer than the test waits, so a reload that waits for the loop fails it.
const longReloadTimeout = "--js-reload-timeout=5m"

func TestDeployReplacesRunningLoop(t *testing.T) {
	c := startCluster(t, 1, longReloadTimeout)
	dir := t.TempDir()
	deploy := func(source string) {
		writeProject(t, dir, source)
		c.must("deploy", dir)
	}
	deploy(loopSource("v0"))
	checkLoopIsReplaced(t, c.url(0), deploy)
}

func TestDevReplacesRunningLoop(t *testing.T) {
	if testing.Short() {
		t.Skip("runs a loop in real time")
	}
	dir := t.TempDir()
	writeProject(t, dir, loopSource("v0"))
	address, output := startDev(t, dir)
	expectLine(t, output, "clicks runs")
	checkLoopIsReplaced(t, address, func(source string) {
		writeProject(t, dir, source)
		expectLine(t, output, "clicks runs")
	})
}
