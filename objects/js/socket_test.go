package js

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/actortest"
)

// A hibernatable socket keeps its connection, tags and attachment when its object is evicted.
func TestHibernation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := startObject(t, Config{}, `export class Thing {
			constructor(ctx) { this.ctx = ctx; this.born = Math.random() }
			async fetch(request) {
				const [client, server] = Object.values(new WebSocketPair());
				this.ctx.acceptWebSocket(server, ["red", "red"]);
				server.serializeAttachment({ name: "ada", at: new Date(0) });
				server.send("early " + this.ctx.getWebSockets().includes(server));
				return new Response(null, { status: 101, webSocket: client });
			}
			async webSocketMessage(ws, message) {
				const { name, at } = ws.deserializeAttachment();
				const binary = message instanceof ArrayBuffer;
				await this.ctx.storage.put("last", message);
				ws.send(JSON.stringify([
					name, at.getTime(), binary ? message.byteLength : message, this.ctx.getTags(ws), this.ctx.getWebSockets("red")[0] === ws,
					this.ctx.getWebSockets("blue").length, ws.readyState,
				]));
				if (message === "bye") ws.close(4000, "bye");
			}
			async webSocketClose(ws, code, reason, clean) {
				await this.ctx.storage.put("closed", [code, reason, clean, this.ctx.getWebSockets().length]);
			}
		}`)
		socket := o.Dial("/")
		want := []string{"early true"}
		hears := func(messages ...string) {
			t.Helper()
			synctest.Wait()
			want = append(want, messages...)
			if got := strings.Join(socket.Received(), "|"); got != strings.Join(want, "|") {
				t.Fatalf("the client got %s, want %s", got, strings.Join(want, "|"))
			}
		}
		hears()
		for _, message := range []string{"one", "two"} {
			if err := socket.Send(message); err != nil {
				t.Fatal(err)
			}
			hears(`["ada",0,"` + message + `",["red"],true,0,1]`)
			time.Sleep(time.Hour) // long enough for the object to be evicted
		}
		if err := socket.SendMessage(actor.Message{Kind: actor.Binary, Data: []byte{1, 2, 3}}); err != nil {
			t.Fatal(err)
		}
		hears(`["ada",0,3,["red"],true,0,1]`)
		if err := socket.Send("bye"); err != nil {
			t.Fatal(err)
		}
		hears(`["ada",0,"bye",["red"],true,0,1]`)
		if info, ok := socket.Closed(); !ok || info.Code != 4000 || info.Reason != "bye" {
			t.Errorf("the socket is closed: %v, %v", info, ok)
		}
	})
}

// One client's edit is broadcast to the other.
func TestDocumentEditor(t *testing.T) {
	b := exampleBundle(t)
	synctest.Test(t, func(t *testing.T) {
		editor := actortest.NewObject(t, loadBundle(t, Config{}, b).Classes()["DocumentEditor"], nil)
		ada, bob := editor.Dial("/"), editor.Dial("/")
		synctest.Wait()
		operation := `{"type":"operation","operation":{"type":"insert","position":0,"content":"hi","version":0}}`
		if err := ada.Send(operation); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		got := bob.Received()
		if last := got[len(got)-1]; !strings.HasPrefix(last, `{"type":"operation","operation":{"type":"insert","position":0,"content":"hi","version":0},"version":1}`) {
			t.Errorf("the other editor got %s", last)
		}
		if _, got, err := editor.Call("GET", "/document", ""); err != nil || got != `{"content":"hi","version":1}` {
			t.Errorf("the document is %s, %v", got, err)
		}
	})
}

// A message that resets its object counts as handled. Otherwise it would be redelivered forever.
// Another client's waiting message is redelivered.
func TestAResetConsumesOnlyTheMessageThatCausedIt(t *testing.T) {
	for _, reset := range []string{`this.ctx.abort()`, `new ArrayBuffer(1 << 30)`} {
		synctest.Test(t, func(t *testing.T) {
			o := startObject(t, Config{}, echoRoom+`export class Thing extends Room {
				async webSocketMessage(ws, delay) { await scheduler.wait(Number(delay)); `+reset+` }
			}`)
			innocent, offender := o.Dial("/"), o.Dial("/")
			if err := errors.Join(innocent.Send("100"), offender.Send("1")); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
			for socket, want := range map[*actortest.Socket]bool{innocent: true, offender: false} {
				if _, lost := socket.Closed(); lost != want { // the test gateway closes the socket instead of redelivering
					t.Errorf("%s: a message is lost: %v, want %v", reset, lost, want)
				}
			}
		})
	}
}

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

func TestMessageWithoutAHandlerClosesTheSocket(t *testing.T) {
	for _, c := range []struct {
		name, accept, method string
		code                 int
	}{
		{"misspelled method", `this.ctx.acceptWebSocket(server)`, "websocketMessage", 1003},
		{"method without acceptWebSocket", `server.accept()`, "webSocketMessage", 1003},
		{"removed listener", `server.accept(); server.addEventListener("message", () => {}, { once: true })`, "unused", 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				socket := startObject(t, Config{}, `export class Thing {
					constructor(ctx) { this.ctx = ctx }
					fetch() {
						const [client, server] = Object.values(new WebSocketPair());
						`+c.accept+`;
						return new Response(null, { status: 101, webSocket: client });
					}
					`+c.method+`() {}
				}`).Dial("/")
				for range 2 {
					_ = socket.Send("hello") // fails once the socket is closed
					synctest.Wait()
				}
				if info, _ := socket.Closed(); info.Code != c.code {
					t.Errorf("the close code is %d, want %d", info.Code, c.code)
				}
			})
		})
	}
}
