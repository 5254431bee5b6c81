package js

import (
	"testing"
	"testing/synctest"
	"time"
)

// Programs rely on the close event to clean up, even after closing the socket themselves.
func TestServerCloseFiresCloseEvent(t *testing.T) {
	for kind, accept := range map[string]string{
		"hibernates": `this.ctx.acceptWebSocket(server)`,
		"listens": `server.accept();
			server.addEventListener("message", () => this.webSocketMessage(server));
			server.addEventListener("close", (e) => this.webSocketClose(server, e.code, e.reason, e.wasClean))`,
	} {
		t.Run(kind, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := startObject(t, Config{}, `export class Thing {
					constructor(ctx) { this.ctx = ctx }
					async fetch(request) {
						if (!request.headers.get("Upgrade")) return Response.json(await this.ctx.storage.get("closed") ?? []);
						const [client, server] = Object.values(new WebSocketPair());
						`+accept+`;
						return new Response(null, { status: 101, webSocket: client });
					}
					webSocketMessage(ws) { ws.close(4001, "enough") }
					async webSocketClose(ws, ...how) {
						ws.close(1000, "again"); // many programs do so; it changes nothing
						await new Promise((done) => setTimeout(done, 1000));
						await this.ctx.storage.put("closed", [...await this.ctx.storage.get("closed") ?? [], how]);
					}
				}`)
				if err := o.Dial("/").Send("x"); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Minute)
				expectResponse(t, o, "/", `[[4001,"enough",true]]`)
			})
		})
	}
}
