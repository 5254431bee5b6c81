package js

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/holdfast-dev/holdfast/actor/actortest"
)

// These tests cover common bugs of JavaScript hosts.

func TestSendAndCloseBeforeTheUpgrade(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		socket := startObject(t, Config{}, classWithFetch(`const [client, server] = Object.values(new WebSocketPair());
			server.accept(); server.send("one"); server.send("two"); server.close(4001, "full");
			return new Response(null, { status: 101, webSocket: client });`)).Dial("/")
		synctest.Wait()
		if info, _ := socket.Closed(); info.Code != 4001 || !slices.Equal(socket.Received(), []string{"one", "two"}) {
			t.Errorf("the client got %q and then %+v, want both messages and then 4001", socket.Received(), info)
		}
	})
}

func TestValuesKeepTheirMeaning(t *testing.T) {
	expectResult(t, `
		class Point { x = 1 }
		await storage.put({ lone: "\ud800x", point: new Point(), bytes: new ArrayBuffer(1) });
		return [
			env.THING.idFromName(null).equals(env.THING.idFromName("null")), await storage.get("lone") === "\ud800x",
			Object.getPrototypeOf(await storage.get("point")) === Object.prototype, await storage.get("bytes") instanceof ArrayBuffer,
			new Headers({ ["__proto__"]: "a", constructor: "b" }).get("__proto__"), await Array.fromAsync([Promise.resolve(1)]),
			new RangeError("far").stack.split("\n")[0],
		]`, `[true,true,true,true,"a",[1],"RangeError: far"]`)
}

func TestCompatibilityFlags(t *testing.T) {
	for want, flags := range map[string][]string{
		`[true,"arraybuffer"]`: nil, `[false,"blob"]`: {"delete_all_deletes_alarm", "websocket_standard_binary_type"},
	} {
		b := bundleOf(classWithFetch(`await this.storage.setAlarm(Date.now() + 1e9); await this.storage.deleteAll();
			return Response.json([await this.storage.getAlarm() !== null, new WebSocketPair()[1].binaryType]);
			} alarm() {`), "Thing")
		b.Flags = flags
		expectResponse(t, actortest.NewObject(t, loadBundle(t, Config{}, b).Classes()["Thing"], nil), "/", want)
	}
}

// Microtasks left over from an aborted turn must not run in another object's turn.
func TestJobsOfAnEndedTurnAreDropped(t *testing.T) {
	expectCallResult(t, `end() { queueMicrotask(() => { globalThis.ran = true }); this.ctx.abort() }`,
		`await stub.end().catch(() => {}); return globalThis.ran ?? false`, `false`)
}
