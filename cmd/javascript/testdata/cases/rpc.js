import { DurableObject, RpcStub, RpcTarget } from "cloudflare:workers";

const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

class Counter extends RpcTarget {
  #value = 0;
  #disposed;
  secret = "own";

  constructor(disposed) {
    super();
    this.#disposed = disposed;
  }

  add(n) {
    return (this.#value += n);
  }

  get value() {
    return this.#value;
  }

  child() {
    return new Counter();
  }

  [Symbol.dispose]() {
    this.#disposed?.();
  }
}

class QuotaError extends Error {
  name = "QuotaError";
  status = 429;
  detail = { left: 0n, since: new Date(0) };
}

export class RpcRoom extends DurableObject {
  #notes = [];
  #noted;
  #kept;

  note(text) {
    this.#notes.push(text);
    this.#noted?.();
  }

  // notes waits until there are count notes.
  async notes(count) {
    while (this.#notes.length < count) await new Promise((resolve) => { this.#noted = resolve; setTimeout(resolve, 1000); });
    return this.#notes;
  }

  counter() {
    return new Counter(() => this.note("disposed"));
  }

  bundle() {
    return { double: (n) => 2 * n, list: [this.counter()], plain: 1 };
  }

  echo(value) {
    return value;
  }

  plain() {
    return { a: { b: 1 } };
  }

  async apply(f, ...args) {
    return await f(...args);
  }

  async addTwice(counter) {
    await counter.add(1);
    return counter.add(2);
  }

  async offer(f) {
    return await f(this.counter());
  }

  report(f) {
    for (const n of [1, 2, 3]) f(n);
  }

  keep(f, duplicate) {
    this.#kept = duplicate ? f.dup() : f;
  }

  async callKept(value) {
    await sleep(20);
    return this.#kept(value);
  }

  dropKept() {
    this.#kept[Symbol.dispose]();
  }

  fail(kind) {
    if (kind === "custom") throw new QuotaError("too many", { cause: new RangeError("inner") });
    throw Object.assign(new TypeError("bad"), { code: "E_BAD" });
  }

  async transact(fail) {
    const { storage } = this.ctx;
    storage.sql.exec("CREATE TABLE IF NOT EXISTS t (n)");
    await storage.put("before", 1);
    await storage.transaction(async (tx) => {
      const n = (await tx.get("n")) ?? 0;
      storage.sql.exec("INSERT INTO t VALUES (?)", n);
      await sleep(10);
      await tx.put("n", n + 1);
      await sleep(10);
      if (fail) throw new Error("rolled back");
    }).catch(() => {});
  }

  stored() {
    const { kv, sql } = this.ctx.storage;
    return [kv.get("before"), kv.get("n"), sql.exec("SELECT n FROM t").toArray().map((row) => row.n)];
  }
}

const failure = async (f) => {
  try {
    await f();
  } catch (error) {
    return error;
  }
};

export const cases = {
  "an RpcTarget as a result": [async ({ room }) => {
    const counter = await room.counter();
    return [counter instanceof RpcStub, await counter.add(2), await counter.add(3), await counter.value];
  }, [true, 2, 5, 5]],
  "calls on a target keep their order": [async ({ room }) => {
    const counter = await room.counter();
    return Promise.all([1, 1, 1, 1].map((n) => counter.add(n)));
  }, [1, 2, 3, 4]],
  "what a target hides": [async ({ room }) => {
    const counter = await room.counter();
    return Promise.all([() => counter.secret, () => counter.missing(), () => counter.__proto__.add(1), () => counter()]
      .map(async (f) => (await failure(f))?.name));
  }, Array(4).fill("TypeError")],
  "pipelining": [async ({ room }) => [await room.counter().add(4), await room.counter().child().add(1), await room.plain().a.b], [4, 1, 1]],
  "targets within a result": [async ({ room }) => {
    const bundle = await room.bundle(), results = [await bundle.double(4), await bundle.list[0].add(1), bundle.plain];
    bundle[Symbol.dispose]();
    return [results, await room.notes(1), typeof (await room.plain())[Symbol.dispose]];
  }, [[8, 1, 1], ["disposed"], "function"]],
  "disposal and dup": [async ({ room }) => {
    const counter = await room.counter(), copy = counter.dup();
    counter[Symbol.dispose]();
    const results = [(await failure(() => counter.add(1))).message, await copy.add(1), await room.notes(0)];
    copy[Symbol.dispose]();
    return [results, await room.notes(1)];
  }, [["RPC stub used after being disposed.", 1, []], ["disposed"]]],

  "a function as an argument": [({ room }) => room.apply(async (a, b) => new Map([[a, b]]), "k", 2).then((map) => [...map]), [["k", 2]]],
  "an RpcTarget as an argument is disposed after the call": [async ({ room }) => {
    const { promise, resolve } = Promise.withResolvers();
    return [await room.addTwice(new Counter(() => resolve("disposed"))), await promise];
  }, [3, "disposed"]],
  "a callback throws": [async ({ room }) => {
    const error = await failure(() => room.apply(() => { throw Object.assign(new RangeError("no"), { status: 7 }); }));
    return [error.name, error.message, error.status];
  }, ["RangeError", "no", 7]],
  "a callback gets a target": [({ room }) => room.offer((counter) => counter.add(9)), 9],
  "a callback returns a function": [async ({ room }) => (await room.apply(() => (n) => n + 1))(1), 2],
  "callbacks that are not awaited run in order, before disposal": [async ({ room }) => {
    const seen = [], { promise, resolve } = Promise.withResolvers();
    await room.report(Object.assign((n) => seen.push(n), { [Symbol.dispose]: resolve }));
    return promise.then(() => seen);
  }, [1, 2, 3]],
  "a callback is kept with dup": [async ({ room }) => {
    const { promise, resolve } = Promise.withResolvers();
    await room.keep(Object.assign((n) => n * 3, { [Symbol.dispose]: () => resolve("disposed") }), true);
    const result = await room.callKept(2);
    await room.dropKept();
    return [result, await promise];
  }, [6, "disposed"]],
  "a callback is not kept without dup": [async ({ room }) => {
    await room.keep(() => 1, false);
    return (await failure(() => room.callKept())).message;
  }, "RPC stub used after being disposed."],
  "a stub is passed on": [async ({ room }) => {
    const counter = await room.counter();
    return [await room.addTwice(counter), await (await room.echo(counter)).add(1), await counter.value];
  }, [3, 4, 4]],
  "a local stub": [async () => {
    let disposed = false;
    const stub = new RpcStub(new Counter(() => { disposed = true; })), result = await stub.add(1);
    stub[Symbol.dispose]();
    await sleep(20);
    return [result, disposed];
  }, [1, true]],

  "an error keeps its properties": [async ({ room }) => {
    const error = await failure(() => room.fail());
    return [error instanceof TypeError, error.message, error.code, error.remote];
  }, [true, "bad", "E_BAD", true]],
  "an error of a custom class": [async ({ room }) => {
    const error = await failure(() => room.fail("custom")), { name, message, status, detail, cause } = error;
    return [error instanceof DOMException, name, message, status, `${detail.left}`, detail.since.getTime(), `${cause}`];
  }, [false, "QuotaError", "too many", 429, "0", 0, "RangeError: inner"]],

  "transactions await timers": [async ({ room }) => {
    await Promise.all([room.transact(), room.transact(true), room.transact(), room.transact()]);
    return room.stored();
  }, [1, 3, [0, 1, 2]]],
};
