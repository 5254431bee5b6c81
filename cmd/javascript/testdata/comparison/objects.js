// The behavior of durable objects: IDs, calls, storage and WebSockets.
import { DurableObject, RpcTarget } from "cloudflare:workers";
import { objectArguments, tagsOf } from "./arguments.js";
import { ofHandle } from "./members.js";
import { outcome, run, show } from "./observe.js";
import { storageProgram } from "./programs.js";
import { serve } from "./web.js";

export class Room extends DurableObject {
  #events = new TransformStream({}, {}, { highWaterMark: 10 });
  #writer = this.#events.writable.getWriter();
  #reader = this.#events.readable.getReader();

  fetch(request) {
    const { pathname, searchParams } = new URL(request.url);
    if (pathname !== "/socket") return serve(request);
    const [client, server] = Object.values(new WebSocketPair());
    this.ctx.acceptWebSocket(server, searchParams.getAll("tag"));
    server.serializeAttachment(searchParams.get("tag"));
    return new Response(null, { status: 101, webSocket: client });
  }

  #sockets(tag) {
    return this.ctx.getWebSockets(tag).map((socket) => [socket.deserializeAttachment(), socket.readyState]);
  }

  async webSocketMessage(socket, message) {
    if (message === "close") socket.close(4000, "done");
    this.#writer.write(await run({
      "message": () => message,
      "tags": () => this.ctx.getTags(socket),
      "sockets": () => this.#sockets(),
      "sockets by tag": () => [this.#sockets("admin"), this.#sockets("none"), this.#sockets("")],
      "identity": () => this.ctx.getWebSockets().includes(socket),
      "properties": () => [socket.readyState, socket.url, socket.protocol, socket.extensions],
    }));
  }

  async webSocketClose(socket, ...rest) {
    this.#writer.write(await run({
      "arguments": () => rest,
      "tags": () => this.ctx.getTags(socket),
      "attachment": () => socket.deserializeAttachment(),
      "sockets": () => this.#sockets(),
      "sockets by tag": () => [this.#sockets("zoe"), this.#sockets("bob")],
      "readyState": () => socket.readyState,
      "send": () => socket.send("late"),
      "close": () => socket.close(1000, "reply"),
      "sockets after close": () => this.#sockets(),
    }));
  }

  async alarm(info) {
    this.#writer.write({ ...ofHandle(info), "(values)": show([info.isRetry, info.retryCount]), "(getAlarm)": show(await this.ctx.storage.getAlarm()) });
  }

  // nextEvent returns the observations of the next handler.
  async nextEvent() {
    return (await this.#reader.read()).value;
  }

  storageProgram(seed) {
    return storageProgram(this.ctx, seed);
  }

  ring() {
    return this.ctx.storage.setAlarm(Date.now());
  }

  echo(value) {
    return value;
  }

  fail(error) {
    throw error;
  }

  target() {
    return new (class extends RpcTarget {})();
  }

  get ownName() {
    return this.ctx.id.name;
  }

  async observe() {
    const { ctx, ctx: { storage }, env } = this, cursor = storage.sql.exec("SELECT 1");
    const handles = { state: ctx, storage, "storage.sql": storage.sql, "storage.kv": storage.kv, cursor, "raw cursor": cursor.raw() };
    const seen = Object.fromEntries(Object.entries(handles).map(([name, value]) => [`the ${name}`, ofHandle(value)]));
    seen["the transaction"] = await storage.transaction(async (txn) => ofHandle(txn));
    for (const [name, probes] of Object.entries({ ...objectArguments(ctx), ...inObject(ctx) })) seen[name] = await run(probes);

    const room = env.ROOM.getByName("sockets"), clients = [];
    for (const query of ["tag=zoe&tag=admin", "tag=bob", "tag=eve&tag=admin"]) {
      clients.push((await room.fetch(`http://room/socket?${query}`, { headers: { Upgrade: "websocket" } })).webSocket);
      clients.at(-1).accept();
    }
    const events = {
      "in alarm": () => room.ring(),
      "in webSocketMessage": () => clients[0].send(new Uint8Array([1])),
      "in webSocketClose": () => clients[0].close(4001, "leaving"),
      "in webSocketClose without a code": () => clients[1].close(),
      "in webSocketMessage after close()": () => clients[2].send("close"),
      "in webSocketClose after close()": () => {},
    };
    for (const [name, cause] of Object.entries(events)) {
      await cause();
      seen[name] = await room.nextEvent();
    }
    return seen;
  }
}

function inObject(ctx, { storage, storage: { sql, kv } } = ctx) {
  const stored = (value) => storage.put("value", value).then(() => storage.get("value")).finally(() => storage.delete("value"));
  return {
    "storage": {
      "put": () => storage.put({ b: 1, a: 2, "é": 3, B: 4, 10: 5, 9: 6, "a/1": 7 }),
      "order of list": () => storage.list(),
      "order of get": () => storage.get(["b", "none", "a", "b"]),
      "ranges": () => Promise.all([{ reverse: true, limit: 2 }, { start: "a", end: "b" }, { startAfter: "a", prefix: "a" }, { start: "b", end: "a" }].map((o) => storage.list(o))),
      "delete": async () => [await storage.delete("b"), await storage.delete("b"), await storage.delete(["a", "a", "none"])],
      "kv": () => [kv.put("k", 1), kv.get("k"), [...kv.list({ prefix: "k" })], kv.delete("k"), kv.delete("k")],
      "200 keys": () => storage.get(Array.from({ length: 200 }, (_, i) => `n${i}`)),
      "values": () => stored([new Date(1), new Map([[1, 2]]), new Set([1]), 1n, -0, undefined, /a/, new Uint8Array(1), new (class { a = 1; })()]),
      "a function": () => stored({ f() {} }),
      "an ID": () => stored(ctx.id),
      "a URL": () => stored(new URL("http://a/")),
      "result of a transaction": () => storage.transaction(async (txn) => txn.put("t", 1).then(() => txn.get("t"))),
      "failed transaction": async () => [await outcome(() => storage.transaction((txn) => txn.put("t", 2).then(() => null.a))), await storage.get("t")],
      "get of an ended transaction": async () => { const txn = await storage.transaction((txn) => txn); return outcome(() => txn.get("t")); },
      "invalid list of an ended transaction": async () => { const txn = await storage.transaction((txn) => txn); return outcome(() => txn.list({ limit: 0 })); },
      "delete of an ended transaction": async () => { const txn = await storage.transaction((txn) => txn); return outcome(() => txn.delete("t")); },
      "alarm": async () => [await storage.setAlarm(new Date(4e12)), await storage.getAlarm(), await storage.deleteAll(), await storage.getAlarm()],
      "blockConcurrencyWhile": () => ctx.blockConcurrencyWhile(async () => 1),
    },
    "SQL": {
      "several statements": () => sql.exec("CREATE TABLE t (id INTEGER PRIMARY KEY, a UNIQUE); INSERT INTO t (a) VALUES (?) RETURNING *", "x").toArray(),
      "types": () => sql.exec("SELECT 1 a, 1.5 b, NULL c, x'01' d, 9007199254740993 e, true f").one(),
      "equal column names": () => [sql.exec("SELECT 1 a, 2 a").one(), sql.exec("SELECT 1 a, 2 a").columnNames],
      "number as text": () => sql.exec("SELECT ? || '' a, 7 / ? b", 1, 2).one(),
      "rows written": () => ["INSERT INTO t (a) VALUES ('y')", "UPDATE t SET a = a WHERE id = 9", "DELETE FROM t WHERE a = 'y'"].map((query) => sql.exec(query).rowsWritten),
      "next": () => { const cursor = sql.exec("SELECT 1 a"); return [cursor.next(), cursor.next().done]; },
      "raw().toArray()": () => sql.exec("SELECT 1").raw().toArray(),
      "too few bindings": () => sql.exec("SELECT ?"),
      "empty query": () => sql.exec(""),
      "BEGIN": () => sql.exec("BEGIN"),
      "messages": () => ["INSERT INTO t (a) VALUES ('x')", "SELECT * FROM none", "ALTER TABLE t ADD a"].map((query) => {
        try {
          return sql.exec(query);
        } catch (error) {
          return error.message;
        }
      }),
      "table_info": () => sql.exec("PRAGMA table_info(t)").toArray(),
      "foreign_keys": () => sql.exec("PRAGMA foreign_keys").one(),
    },
    "tags": {
      "order": () => tagsOf(ctx, ["zoe", "admin"]),
      "duplicates": () => tagsOf(ctx, ["b", "a", "b"]),
      "eleven": () => tagsOf(ctx, [..."abcdefghijk"]),
      "eleven equal": () => tagsOf(ctx, [..."aaaaaaaaaaa"]),
      "empty": () => [tagsOf(ctx, ["a", "", "b"]), ctx.getWebSockets("").length > 0],
      "not accepted": () => ctx.getTags(new WebSocketPair()[1]),
    },
  };
}

export function inWorker({ ROOM, SERVICE }, ctx) {
  const room = () => ROOM.getByName("callee");
  const calls = (callee) => ({
    "values": () => callee().echo([new Date(1), new Map([[1, 2]]), 1n, undefined, new Uint8Array(1)]),
    "keys of a result": async () => Reflect.ownKeys(await callee().echo({ a: 1 })),
    "instance of a class": () => callee().echo(new (class { a = 1; })()),
    "object without a prototype": () => callee().echo({ __proto__: null, a: 1 }),
    "headers": async () => [...await callee().echo(new Headers({ a: "1" }))],
    "response": async () => (await callee().echo(new Response("a"))).text(),
    "missing method": () => callee().none(),
    "call and apply": () => Reflect.apply(callee().echo, undefined, [1]),
    "text": () => `${callee()}`,
    "JSON": () => Object.keys(JSON.parse(JSON.stringify(callee()))),
  });
  return {
    "IDs": {
      "name": () => [ROOM.idFromName("a").name, ROOM.newUniqueId().name, ROOM.idFromString(`${ROOM.idFromName("a")}`).name, room().name],
      "name in the object": () => room().ownName,
      "equals": () => ROOM.idFromString(`${ROOM.idFromName("a")}`).equals(ROOM.idFromName("a")),
      "text": () => /^[0-9a-f]{64}$/.test(ROOM.newUniqueId()),
      "JSON": () => JSON.stringify(ROOM.idFromName("a")),
      "jurisdiction": () => ROOM.jurisdiction("eu"),
    },
    "object calls": {
      ...calls(room),
      "error": () => room().fail(Object.assign(new RangeError("a"), { code: 1 })).catch((error) => [error.name, error.message, error.code, error.remote]),
      "thrown text": () => room().fail("a").catch((error) => error),
      "target": async () => typeof (await room().target())[Symbol.dispose],
    },
    "service calls": calls(() => SERVICE),
    "context": { "props": () => ctx.props, "waitUntil of a value": () => ctx.waitUntil(1) },
  };
}
