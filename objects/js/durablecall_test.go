package js

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/actortest"
	"github.com/holdfast-dev/holdfast/objects/js/bundle"
)

const notarySource = `import { DurableObject } from "cloudflare:workers";
	let attempts = 0;
	export class Thing extends DurableObject {
		note(text) { this.ctx.storage.kv.put("notes", [...this.ctx.storage.kv.get("notes") ?? [], text]) }
		refuse() { throw Object.assign(new Error("no"), { code: "declined", retryable: false }) }
		async flaky(text) { await scheduler.wait(1); if (++attempts < 3) throw new Error("later"); this.note(text) }
		race() { return Promise.all([scheduler.wait(100).then(() => this.note("late")), scheduler.wait(1).then(this.refuse)]) }
		spoil(text) { this.note(text); throw new Error("spoiled") }
		failed({ method, argument, receiver, alarm, code, unknown }) { this.note([method, argument, receiver ?? alarm, code, unknown].join()) }
		async fetch(request) {
			const { ctx, env } = this, b = env.THING.getByName("b"), onFailure = "failed";
			const attempt = (f) => { try { f() } catch (error) { return error.name } };
			switch (new URL(request.url).pathname) {
			case "/calls":
				attempt(() => ctx.storage.transactionSync(() => { ctx.send(b, "note", "rolled back"); throw 1 }));
				for (const method of ["flaky", "refuse", "spoil", "note"]) ctx.send(b, method, method, { onFailure });
				ctx.send(b, "missing", 1, { onFailure, retryFor: 5000 });
				ctx.send(b, "refuse");
				return new Response();
			case "/race":
				return new Response(ctx.send(b, "race", 1, { onFailure }));
			case "/fill":
				this.note("intact");
				return new Response(attempt(() => { for (;;) ctx.send(b, "missing", "x".repeat(130000), { retryFor: 1 }) }));
			case "/go":
				ctx.send(env.GO.getByName("x"), "echo", { text: "from Go" });
				ctx.send(env.GO.getByName("x"), "echo", 1, { onFailure });
				return new Response();
			case "/alarms":
				for (const name of ["c", "b", "a"]) ctx.schedule(name, Date.now() + 2000, "note", name);
				ctx.schedule("a", new Date(Date.now() + 1000), "refuse", 7, { onFailure });
				return Response.json([ctx.unschedule("c"), ctx.unschedule("c"), ctx.schedules({ limit: 1 }).map((a) => ({ ...a, time: a.time - Date.now() }))]);
			case "/mistakes":
				return Response.json([
					() => ctx.send({}, "note"), () => ctx.send(b, this.note), () => ctx.send(b, "note", new Map()),
					() => ctx.send(b, "note", [NaN]), () => ctx.send(b, "note", new Error()),
					() => ctx.send(b, "note", 1, { onFailure: "faild" }), () => ctx.send(b, "note", 1, { onfailure: "failed" }),
					() => ctx.schedule("a", NaN, "note"), () => ctx.schedule("a", 1, "noet"), () => ctx.send(b, "note", "x".repeat(1 << 17)),
				].map(attempt));
			}
			return Response.json(ctx.storage.kv.get("notes") ?? []);
		}
	}`

func withNotaries(t *testing.T, test func(t *testing.T, a, b *actortest.Object)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		b := bundleOf(notarySource, "Thing")
		b.Objects = append(b.Objects, bundle.Binding{Name: "GO", Class: "Echo", Script: bundle.NativeScript})
		classes := loadBundle(t, Config{}, b).Classes()
		classes["Echo"] = actor.ClassOf(func(_ context.Context, s actor.State) (actor.Stub, error) { return s.Object("Thing", "b"), nil },
			actor.Method("echo", func(to actor.Stub, ctx context.Context, in struct{ Text json.RawMessage }) (int, error) {
				return 0, to.Send(ctx, actor.DurableCall{Method: "note", Argument: in.Text})
			}))
		node := actortest.NewNode(t, classes)
		test(t, node.Object("Thing", "a"), node.Object("Thing", "b"))
	})
}

func TestDurableCalls(t *testing.T) {
	withNotaries(t, func(t *testing.T, a, b *actortest.Object) {
		t.Helper()
		expectResponse(t, a, "/calls", "")
		time.Sleep(time.Minute)
		expectResponse(t, b, "/", `["flaky","spoil","note"]`)
		expectResponse(t, a, "/", `["refuse,refuse,b,declined,false","spoil,spoil,b,method_failed,true","missing,1,b,expired,false"]`)
		if dead := a.DeadLetters(); len(dead) != 1 || fmt.Sprint(dead[0].Code, dead[0].Message) != "declinedno" {
			t.Errorf("DeadLetters() = %v, want the refused call", dead)
		}
	})
}

func TestDurableCallsBetweenGoAndJavaScript(t *testing.T) {
	withNotaries(t, func(t *testing.T, a, b *actortest.Object) {
		t.Helper()
		expectResponse(t, a, "/go", "")
		time.Sleep(time.Second)
		expectResponse(t, b, "/", `["from Go"]`)
		expectResponse(t, a, "/", `["echo,1,x,bad_argument,false"]`)
	})
}

func TestNamedAlarms(t *testing.T) {
	withNotaries(t, func(t *testing.T, a, _ *actortest.Object) {
		t.Helper()
		expectResponse(t, a, "/alarms", `[true,false,[{"name":"a","time":1000,"method":"refuse","argument":7}]]`)
		a.Crash()
		time.Sleep(time.Minute)
		expectResponse(t, a, "/", `["refuse,7,a,declined,false","b"]`)
	})
}

func TestDurableCallMistakes(t *testing.T) {
	withNotaries(t, func(t *testing.T, a, _ *actortest.Object) {
		t.Helper()
		expectResponse(t, a, "/mistakes", "["+strings.Repeat(`"TypeError",`, 9)+`"RangeError"]`)
		if calls := a.Pending(); len(calls) > 0 {
			t.Errorf("Pending() = %v, want none", calls)
		}
	})
}

func TestRefusedCallCannotWriteLater(t *testing.T) {
	withNotaries(t, func(t *testing.T, a, b *actortest.Object) {
		t.Helper()
		expectResponse(t, a, "/race", "")
		time.Sleep(time.Second)
		expectResponse(t, a, "/", `["race,1,b,declined,false"]`)
		expectResponse(t, b, "/", `[]`)
	})
}

func TestSendBeyondTheBatchLimitKeepsEarlierWrites(t *testing.T) {
	if testing.Short() {
		t.Skip("sends 16 MiB")
	}
	withNotaries(t, func(t *testing.T, a, _ *actortest.Object) {
		t.Helper()
		expectResponse(t, a, "/fill", "RangeError")
		expectResponse(t, a, "/", `["intact"]`)
	})
}
