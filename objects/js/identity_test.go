package js

import (
	"net/http/httptest"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/hosttest"
)

const identitySource = `
import { DurableObject } from "cloudflare:workers";
const name = (identity) => identity?.subject ?? "anonymous";
export class Thing extends DurableObject {
	constructor(ctx, env) {
		super(ctx, env);
		this.released = new Promise((resolve) => { this.release = resolve });
	}
	who() { return name(this.ctx.identity) }
	async fetch(request) {
		switch (new URL(request.url).pathname) {
		case "/wait": // continues in the turn of another client's request
			await this.released;
			return new Response(this.who() + " " + await this.env.THING.getByName("other").who());
		case "/release":
			this.release();
			return Response.json(this.ctx.identity);
		case "/timer":
			await scheduler.wait(10);
			return new Response(this.who());
		}
		const pair = new WebSocketPair();
		this.ctx.acceptWebSocket(pair[1]);
		pair[1].send("hello " + name(this.ctx.getIdentity(pair[1])));
		return new Response(null, { status: 101, webSocket: pair[0] });
	}
	webSocketMessage(socket, message) {
		const sockets = this.ctx.getWebSockets();
		socket.send(this.who() + " sees " + sockets.map((s) => name(this.ctx.getIdentity(s))).sort());
		if (message === "kick") sockets.find((s) => s !== socket).close(1000);
	}
	async webSocketClose() {
		await null;
		for (const socket of this.ctx.getWebSockets()) if (socket.readyState === WebSocket.OPEN) socket.send(this.who() + " left");
	}
}`

func TestIdentityFollowsContinuations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := hosttest.New(t, host.Config{Classes: load(t, Config{}, identitySource, "Thing").Classes()})
		start := func(id actor.Identity, path string) *hosttest.Call {
			ctx := actor.WithIdentity(t.Context(), id)
			defer synctest.Wait()
			return n.StartRequest(n.Target("Thing", "a"), httptest.NewRequestWithContext(ctx, "GET", path, nil))
		}
		for _, test := range []struct {
			call *hosttest.Call
			want string
		}{
			{start(actor.Identity{Subject: "alice"}, "/wait"), "alice alice"},
			{start(actor.Identity{}, "/wait"), "anonymous anonymous"},
			{start(actor.Identity{Subject: "dave"}, "/timer"), "dave"},
			{start(actor.Identity{Issuer: "i", Subject: "bob", Claims: `{"n":1}`}, "/release"), `{"issuer":"i","subject":"bob","claims":{"n":1}}`},
		} {
			if _, got, err := test.call.Wait(); got != test.want {
				t.Errorf("response %q, %v; want %q", got, err, test.want)
			}
		}
	})
}

func TestIdentityOfSockets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := startObject(t, Config{}, identitySource)
		o.SetIdentity(actor.Identity{Subject: "alice"})
		alice := o.Dial("/")
		o.SetIdentity(actor.Identity{Subject: "bob"})
		o.Dial("/")
		time.Sleep(10 * time.Minute) // the object hibernates
		if err := alice.Send("kick"); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if got, want := alice.Received(), []string{"hello alice", "alice sees alice,bob", "bob left"}; !slices.Equal(got, want) {
			t.Errorf("alice received %q, want %q", got, want)
		}
	})
}
