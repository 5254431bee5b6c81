package js

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// echoRoom is a class that sends "hello" to each new socket, echoes messages, and closes the socket
// on "bye". The path /closed returns the code with which its last socket was closed.
const echoRoom = `export class Room {
	constructor(ctx) { this.ctx = ctx }
	async fetch(request) {
		if (request.url.endsWith("/closed")) return Response.json(await this.ctx.storage.get("closed") ?? null);
		const [client, server] = Object.values(new WebSocketPair());
		this.ctx.acceptWebSocket(server);
		server.send("hello");
		return new Response(null, { status: 101, webSocket: client });
	}
	webSocketMessage(ws, message) { message === "bye" ? ws.close(4000, "as you like") : ws.send(message) }
	webSocketClose(ws, code) { this.ctx.storage.put("closed", code) }
};`

func TestOutboundSocket(t *testing.T) {
	const heardAll = `await new Promise((done) => ws.onclose = (e) => done(heard.push(e.code, e.reason, ws.readyState)));`
	for program, want := range map[string]string{
		`ws.accept(); ws.send("a"); ws.send(new Uint8Array(3)); ws.send("bye");` + heardAll:                `["hello","a",3,4000,"as you like",3]`,
		`await ctx.blockConcurrencyWhile(async () => { ws.accept(); ws.send("bye");` + heardAll + `});`:    `["hello",4000,"as you like",3]`,
		`await scheduler.wait(1); ws.accept(); ws.close(4001, "x"); heard.push(ws.readyState);` + heardAll: `[2,"hello",4001,"x",3]`,
		`try { ws.send("a") } catch (e) { heard.push(e.name) }`:                                            `["TypeError"]`,
		`const r = await room.fetch("http://r/closed", upgrade); heard.push(r.status, r.webSocket);`:       `[200,null]`,
	} {
		synctest.Test(t, func(t *testing.T) {
			expectResponse(t, startObject(t, Config{}, echoRoom+classWithFetch(`
				const { ctx } = this, heard = [], room = this.env.ROOM.getByName("r"), upgrade = { headers: { Upgrade: "websocket" } };
				const { webSocket: ws } = await room.fetch("http://r/", upgrade);
				ws.binaryType = "arraybuffer";
				ws.onmessage = ({ data }) => heard.push(data.byteLength ?? data);
				`+program+` return Response.json(heard)`), "Room"), "/", want)
		})
	}
}

func TestProxiedSocket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lobby := startObject(t, Config{}, echoRoom+classWithFetch(`if (path === "/abort") this.ctx.abort();
			return this.env.ROOM.getByName("r").fetch(request)`), "Room")
		socket := lobby.Dial("/")
		for _, message := range []string{"a", "b", "bye"} {
			if err := socket.Send(message); err != nil {
				t.Fatal(err)
			}
		}
		synctest.Wait()
		if info, _ := socket.Closed(); info.Code != 4000 || !slices.Equal(socket.Received(), []string{"hello", "a", "b"}) {
			t.Errorf("the client got %q and %+v, want the room's messages and close frame", socket.Received(), info)
		}

		lobby.Dial("/").Close(actor.CloseInfo{Code: 4002, Clean: true}, nil)
		synctest.Wait()
		expectResponse(t, lobby, "/closed", "4002")

		socket = lobby.Dial("/")
		if _, _, err := lobby.Call("GET", "/abort", ""); err == nil {
			t.Error("the lobby did not abort")
		}
		synctest.Wait()
		if _, closed := socket.Closed(); !closed {
			t.Error("the client's socket is open, and leads nowhere")
		}
		expectResponse(t, lobby, "/closed", "1006")
	})
}

// A proxy stores nothing, so only the final receiver's acknowledgement says that a message is safe.
func TestProxyAcknowledgesOnlyHandledMessages(t *testing.T) {
	const members = `front() { return this.env.ROOM.getByName("middle").fetch("http://r/middle", upgrade) }
		middle() { return this.other.fetch("http://r/socket", upgrade) }
		async webSocketMessage(ws, message) { await scheduler.wait(100); message === "bye" ? ws.close(4000) : this.increment() }
		static { globalThis.upgrade = { headers: { Upgrade: "websocket" } } }`
	for name, then := range map[string]func(n *roomNode){
		"the receiver closes": func(*roomNode) { time.Sleep(time.Second) },
		"the owner fails":     (*roomNode).failover,
	} {
		t.Run(name, func(t *testing.T) {
			withRoom(t, members, func(n *roomNode) {
				sender := n.NewRemoteGateway(record.ObjectGateway(99))
				socket := sender.Dial(n.Target("Room", "a"), "/front")
				for _, message := range []string{"1", "2", "bye", "dropped"} {
					if err := socket.Send(message); err != nil {
						t.Fatal(err)
					}
				}
				time.Sleep(250 * time.Millisecond)
				then(n)
				synctest.Wait()
				n.expect("other", "/dump", "n=2")
				if _, closed := socket.Closed(); !closed || !slices.Equal(socket.Acked(), []uint64{1, 2}) {
					t.Errorf("closed = %v, acknowledged %v, want a close after 1 and 2", closed, socket.Acked())
				}
			})
		})
	}
}
