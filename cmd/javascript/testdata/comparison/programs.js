// Generates programs from seeds, so that both runtimes run the same ones. A program is a group, and each
// of its statements is an observation. Programs avoid the differences that differences.toml lists.
import { outcome, show } from "./observe.js";

const programsOfEachKind = 25;

// Program chooses statements, and records their outcomes.
class Program {
  seen = {};
  #state;
  #statements = 0;

  constructor(seed) {
    this.#state = seed;
  }

  // below returns a number of a Lehmer generator, with the constants of C++'s minstd_rand.
  below(n) {
    this.#state = (this.#state * 48271) % 2147483647;
    return this.#state % n;
  }

  pick(...choices) {
    return choices[this.below(choices.length)];
  }

  times(most, f) {
    return Array.from({ length: 1 + this.below(most) }, f);
  }

  // some returns an object with a random subset of the fields.
  some(fields) {
    return Object.fromEntries(Object.entries(fields).filter(() => this.below(3) === 0));
  }

  #number(text) {
    return `${++this.#statements}: ${text}`;
  }

  async run(text, f) {
    this.seen[this.#number(text)] = await outcome(f);
  }

  runSync(text, f) {
    const name = this.#number(text);
    try {
      this.seen[name] = show(f());
    } catch (error) {
      this.seen[name] = `throws ${error.name}`;
    }
  }
}

const callText = (method, args) => `${method}(${args.map(show).join(", ")})`;

// UTF-8 and UTF-16 order the last two differently.
const textKey = (p) => p.pick("a", "a/1", "b", "B", "10", "é", "ｚ", "😀");
const key = (p) => p.pick(textKey(p), textKey(p), textKey(p), 9, 10, null);
const value = (p) => p.pick(1, 2, "x", null, [1], { b: 1, a: 2 }, undefined, () => {});
const range = (p) => p.some({ start: textKey(p), startAfter: textKey(p), end: textKey(p), prefix: p.pick("a", "", 1), reverse: p.pick(true, 1, false), limit: p.pick(1, 2, "2", 0) });

function asyncStatement(p, name, target) {
  const [method, ...args] = p.pick(
    ["put", key(p), value(p)], ["put", key(p), value(p)], ["put", Object.fromEntries(p.times(4, () => [textKey(p), p.pick(1, 2, undefined)]))],
    ["get", key(p)], ["get", p.times(4, () => key(p))], ["delete", key(p)], ["delete", p.times(3, () => key(p))],
    ["list"], ["list", range(p)], p.pick(["setAlarm", 4e12 + p.below(9)], ["getAlarm"], ["getAlarm"], ["deleteAlarm"]),
  );
  return p.run(callText(`${name}.${method}`, args), () => target[method](...args));
}

function syncStatement(p, { kv, sql }) {
  const [method, ...args] = p.pick(
    ["put", key(p), value(p)], ["get", key(p)], ["delete", key(p)], ["list", range(p)],
    ["exec", "INSERT INTO t VALUES (?) RETURNING a", key(p)], ["exec", "SELECT a FROM t ORDER BY a"],
  );
  p.runSync(callText(method, args), () => {
    if (method === "exec") return [...sql.exec(...args).raw()];
    return method === "list" ? [...kv.list(...args)] : kv[method](...args);
  });
}

function fail() {
  throw new RangeError("thrown by the program");
}

function transactionSync(p, storage, nested) {
  const end = p.pick(() => 1, fail);
  p.runSync("transactionSync", () => storage.transactionSync(() => {
    p.times(3, () => (nested || p.below(4) ? syncStatement(p, storage) : transactionSync(p, storage, true)));
    return end();
  }));
}

function transaction(p, storage) {
  const end = p.pick(() => 1, fail, (txn) => txn.rollback());
  return p.run("transaction", () => storage.transaction(async (txn) => {
    for (let n = 1 + p.below(4); n > 0; n--) {
      await p.pick(() => asyncStatement(p, "txn", txn), () => asyncStatement(p, "storage", storage), () => syncStatement(p, storage))();
    }
    return end(txn);
  }));
}

// storageProgram runs in an object of its own. It reads and writes inside and outside of callbacks.
export async function storageProgram(ctx, seed) {
  const p = new Program(seed), { storage } = ctx;
  const plain = () => asyncStatement(p, "storage", storage);
  const statement = () => p.pick(plain, plain, () => syncStatement(p, storage), () => transaction(p, storage), () => transactionSync(p, storage))();
  storage.sql.exec("CREATE TABLE t (a UNIQUE)");
  await storage.put({ a: 0, b: 0, "é": 0, "ｚ": 0, "😀": 0 });
  for (let i = 0; i < 10; i++) await (p.below(8) ? statement() : p.run("blockConcurrencyWhile", () => ctx.blockConcurrencyWhile(async () => statement())));
  await p.run("at the end", async () => [await storage.list(), await storage.getAlarm(), storage.sql.exec("SELECT a FROM t ORDER BY a").toArray()]);
  await storage.deleteAll();
  return p.seen;
}

// socketProgram opens and closes sockets, and records what the handlers of objects.js see.
async function socketProgram({ ROOM }, seed) {
  const p = new Program(seed), room = ROOM.getByName(`sockets ${seed}`), open = [];
  const event = (text) => p.run(text, async () => {
    const seen = await room.nextEvent();
    return [seen.arguments, seen.tags, seen.sockets, seen["sockets by tag"]].join(" ").replaceAll("'", "");
  });
  for (let i = 0; i < 10; i++) {
    if (open.length < 2 || p.below(3) === 0) {
      const query = [`s${i}`, ...p.times(3, () => p.pick("zoe", "admin", "bob", ""))].map((tag) => `tag=${tag}`).join("&");
      const { webSocket } = await room.fetch(`http://room/socket?${query}`, { headers: { Upgrade: "websocket" } });
      webSocket.accept();
      open.push([`s${i}`, webSocket]);
      continue;
    }
    const at = p.below(open.length), [name, client] = open[at];
    const [method, ...args] = p.pick(["send", "text"], ["send", "close"], ["close"], ["close", 1000], ["close", 4001, "é"]);
    client[method](...args);
    await event(callText(`${name}.${method}`, args));
    if (args[0] === "close") await event(`close event of ${name}`);
    if (args[0] !== "text") open.splice(at, 1);
  }
  for (const [, client] of open) client.close();
  return p.seen;
}

// redirectProgram sends requests through chains of redirects, with each kind of fetch.
async function redirectProgram({ ROOM, SERVICE }, origin, seed) {
  const p = new Program(seed);
  const bodies = { none: () => undefined, text: () => "a", bytes: () => new Uint8Array([98]), form: () => new URLSearchParams("c=1"), blob: () => new Blob(["d"]) };
  for (const [name, target] of Object.entries({ global: globalThis, stub: ROOM.getByName("server"), service: SERVICE })) {
    const hops = p.times(3, () => [p.pick(301, 302, 303, 307, 308, 307, 308, 300), name === "global" ? "" : p.pick("", "", "http://other")]);
    const path = hops.reduceRight((next, [status, host]) => `/redirect?${new URLSearchParams({ status, to: host + next })}`, "/details");
    const method = p.pick("GET", "HEAD", "POST", "POST", "PUT", "DELETE"), body = method === "GET" || method === "HEAD" ? "none" : p.pick(...Object.keys(bodies));
    const init = { method, body: bodies[body](), headers: { Authorization: "a", Cookie: "c" } };
    const args = p.pick([origin + path, init], [new Request(origin + path, init)]);
    await p.run(`${name} ${method} of ${body} through ${hops.map((hop) => hop.join(" ").trim()).join(", ")}`, async () => {
      const response = await target.fetch(...args), { hostname, pathname } = new URL(response.url);
      return [response.status, response.redirected, hostname + pathname, (await response.text()).replaceAll('"', "")];
    });
  }
  return p.seen;
}

export async function runPrograms(env, origin) {
  const groups = {};
  for (let i = 1; i <= programsOfEachKind; i++) {
    groups[`storage program ${i}`] = await env.ROOM.getByName(`storage ${i}`).storageProgram(i);
    groups[`socket program ${i}`] = await socketProgram(env, i);
    groups[`redirect program ${i}`] = await redirectProgram(env, origin, i);
  }
  return groups;
}
