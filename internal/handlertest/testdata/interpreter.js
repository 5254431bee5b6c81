// Runs generated handlers on Holdfast and on workerd. program_test.go defines the steps, and
// interpreter_test.go the routes and the storage layout.
import { DurableObject, RpcTarget, WorkerEntrypoint } from "cloudflare:workers";

const manyKeys = 200;
const burstFrames = 3500;
const rollback = new Error("rollback");
const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

let globalTimer;

export class Recorder extends WorkerEntrypoint {
  record(peer, output) {
    return this.env.Interpreter.getByName(peer).record(output);
  }

  async recordFrom(peer, output) {
    return this.record(peer, await output());
  }

  async fetch(request) {
    const peer = new URL(request.url).hostname;
    if (!request.headers.has("Upgrade")) return new Response(await this.record(peer, await request.text()));
    const [client, server] = Object.values(new WebSocketPair());
    server.accept();
    server.onmessage = ({ data }) => this.record(peer, data).then(() => server.readyState === WebSocket.OPEN && server.send(data), () => server.close());
    return new Response(null, { status: 101, webSocket: client });
  }
}

class RecorderTarget extends RpcTarget {
  constructor(interpreter) {
    super();
    this.interpreter = interpreter;
  }

  record(output) {
    this.interpreter.record(output);
  }
}

export class Interpreter extends DurableObject {
  storage = this.ctx.storage;
  activation = crypto.randomUUID().slice(0, 8);
  runs = 0;
  busy = 0;
  effects = [];
  outbound = []; // WebSockets that carry calls

  async fetch(request) {
    switch (new URL(request.url).pathname) {
      case "/socket": {
        const [client, server] = Object.values(new WebSocketPair());
        this.ctx.acceptWebSocket(server);
        return new Response(null, { status: 101, webSocket: client });
      }
      case "/execute":
        return this.respond(await request.json());
      case "/schedule": {
        const job = await request.json();
        return new Response(this.schedule(job.id, job));
      }
      case "/call": {
        const job = await request.json();
        return new Response(this.ctx.send(this.env.Interpreter.get(this.ctx.id), "runJob", job, { retryFor: job.retryFor }));
      }
      case "/named": {
        const job = await request.json();
        return new Response(this.ctx.schedule(`${job.id}`, Date.now() + 10, "runJob", job, { retryFor: job.retryFor }));
      }
      case "/record":
        return new Response(this.record(await request.text()));
      case "/connect":
        await this.openOutbound(await request.json());
        return new Response();
      case "/busy": {
        const busy = this.busy + this.list("due/").length + (this.ctx.schedules?.().length ?? 0);
        if (busy === 0) for (const socket of this.outbound) socket.close(); // they keep the object in memory
        return Response.json(busy);
      }
      case "/state":
        return Response.json({ ...this.state(), ...await this.storedCalls(new URL(request.url).searchParams.get("via")) });
    }
  }

  async webSocketMessage(_, message) {
    await this.execute(JSON.parse(message));
  }

  webSocketClose() {}

  async alarm({ retryCount }) {
    for (const [key, job] of this.list("due/")) {
      await this.execute(job, { retry: retryCount > 0 });
      this.storage.kv.delete(key);
    }
  }

  async runJob(job) {
    await this.execute(job);
  }

  storePost(output) {
    this.storage.put(`post/${String(this.list("post/").length).padStart(4, "0")}`, output);
  }

  storeWrite(tag) {
    this.storage.put(`write/${tag}/${crypto.randomUUID()}`, 1);
  }

  async respond(job) {
    if (!job.steps.includes("stream")) return new Response(await this.execute(job));
    const start = (controller) => {
      const write = (text) => controller.enqueue(new TextEncoder().encode(text));
      this.execute(job, { write })
        .then((last) => {
          write(last);
          controller.close();
        })
        .catch((error) => controller.error(error));
    };
    return new Response(new ReadableStream({ start }));
  }

  async execute(job, { retry = false, write } = {}) {
    const run = `${job.id} ${Date.now()} ${this.activation} ${this.runs++} ${retry}`;
    this.busy++;
    try {
      for (const [index, step] of job.steps.entries()) {
        if (retry && index === job.failsAt) continue;
        const promise = this.step(step, `${run} ${index}`, job, write);
        if (promise) await promise;
      }
    } finally {
      this.busy--;
    }
    return this.output(`${run} ${job.steps.length}`);
  }

  // Returns a promise only if the handler is to await it.
  step(step, tag, job, write) {
    const { storage, ctx } = this;
    const key = (part = 0) => `write/${tag}/${part}`;
    const done = () => void this.effects.push(tag);
    const post = () => ctx.send(this.env.Interpreter.getByName(job.peer), "storePost", { tag, after: this.effects });
    const schedule = () => ctx.schedule(tag, Date.now() + 10, "storeWrite", tag);
    const doomed = () => job.durable && [post(), schedule()];
    switch (step) {
      case "post":
        post();
        return done();
      case "schedule":
        schedule();
        return done();
      case "put":
        storage.put(key(), 1);
        return done();
      case "await-put":
        return storage.put(key(), 1).then(done);
      case "put-many":
        storage.put(Object.fromEntries(Array.from({ length: manyKeys }, (_, part) => [key(part), 1])));
        return done();
      case "sql":
        this.insert(tag);
        return done();
      case "tx":
        storage.transactionSync(() => {
          storage.kv.put(key(), 1);
          this.insert(tag);
        });
        return done();
      case "await-tx":
        return storage.transaction(async (tx) => {
          await tx.put(key(), 1);
          this.insert(tag);
        }).then(done);
      case "timer-tx":
        return storage.transaction(async (tx) => {
          await tx.put(key(), 1);
          await sleep(5);
          this.insert(tag);
        }).then(done);
      case "async-tx":
        return storage.transactionSync(async () => {
          storage.kv.put(key(), 1);
          await null;
          this.insert(tag);
        }).then(done);
      case "rollback":
        try {
          storage.transactionSync(() => {
            storage.kv.put(key(), 1);
            this.insert(tag);
            doomed();
            throw rollback;
          });
        } catch (error) {
          if (error !== rollback) throw error;
        }
        return;
      case "timer-rollback":
        return storage.transaction(async (tx) => {
          await tx.put(key(), 1);
          await sleep(5);
          this.insert(tag);
          doomed();
          throw rollback;
        }).catch((error) => {
          if (error !== rollback) throw error;
        });
      case "abandon":
        return storage.transaction(() => {
          storage.kv.put(key(), 1);
          doomed();
          this.transmit(job, tag).catch(() => {});
          return new Promise(() => {});
        }).catch(() => {});
      case "alarm":
        storage.put(key(), 1);
        this.schedule(tag, { steps: [] });
        return done();
      case "section":
        return ctx.blockConcurrencyWhile(async () => {
          const counter = await storage.get("counter") ?? 0;
          await sleep(5);
          storage.put({ counter: counter + 1, [key()]: 1 });
          done();
        });

      case "send":
        for (const socket of ctx.getWebSockets()) socket.send(this.output(tag));
        return;
      case "burst":
        for (const socket of ctx.getWebSockets()) {
          for (let part = 0; part < burstFrames; part++) socket.send(`{"tag":"${tag}","part":${part}}`);
        }
        return;
      case "stream":
        return void write(this.output(tag));
      case "call":
      case "target":
      case "callback":
        return this.call(job, tag, step);
      case "notify":
        return void this.call(job, tag);
      case "tx-call":
        return storage.transactionSync(() => this.call(job, tag));
      case "tx-notify":
        return void storage.transactionSync(() => this.call(job, tag));

      case "tick":
        return sleep(1);
      case "timer":
        return sleep(40);
      case "sync":
        return storage.sync();
      case "shared":
        return this.sharedTimer ??= sleep(20).then(() => { this.sharedTimer = undefined; });
      case "global":
        // The shared timer never fires if the object that started it is reset.
        if (!(globalTimer?.until > Date.now())) globalTimer = { until: Date.now() + 20, promise: sleep(20) };
        return Promise.race([globalTimer.promise, sleep(50)]);

      case "throw":
        throw new Error("thrown by the program");
      case "abort":
        return ctx.abort("aborted by the program");
      case "foreign-key":
        return this.insert(tag, "missing");
      case "large-value":
        return void storage.put(key(), new ArrayBuffer(5 << 20));
      case "large-batch":
        for (let part = 0; part < 17; part++) storage.put(key(part), new ArrayBuffer(1 << 20));
        return;
      case "timeout":
        return ctx.blockConcurrencyWhile(() => sleep(31_000));
    }
    throw new Error(`unknown step ${step}`);
  }

  output(tag) {
    return JSON.stringify({ tag, after: this.effects });
  }

  insert(tag, parent = null) {
    this.storage.sql.exec(`CREATE TABLE IF NOT EXISTS writes (tag PRIMARY KEY, parent REFERENCES writes DEFERRABLE INITIALLY DEFERRED);
      INSERT INTO writes VALUES (?, ?)`, tag, parent);
  }

  schedule(name, job) {
    this.storage.put(`due/${name}`, job);
    this.storage.setAlarm(Date.now() + 10);
  }

  async call(job, tag, step) {
    this.busy++;
    try {
      if ((await this.transmit(job, tag, step))?.ok !== false) this.effects.push(tag);
    } catch {
      // The checker decides whether the call was allowed to fail.
    } finally {
      this.busy--;
    }
  }

  // Sends the output of a step. If the result is a response, it may report a failure.
  async transmit(job, tag, step) {
    const { KV, DB, SERVICE, Interpreter } = this.env;
    const peer = Interpreter.getByName(job.peer), body = this.output(tag), post = { method: "POST", body };
    switch (job.via) {
      case "kv":
        return KV.put(`${job.peer}/${crypto.randomUUID()}`, body);
      case "d1":
        return DB.prepare("INSERT INTO calls VALUES (?, ?)").bind(job.peer, body).run();
      case "service":
        if (step === "callback") return SERVICE.recordFrom(job.peer, () => this.output(tag));
        return job.rpc ? SERVICE.record(job.peer, body) : SERVICE.fetch(`http://${job.peer}/`, post);
      case "fetch":
        return fetch(`http://server/${job.peer}`, post);
      case "socket":
      case "service-socket": {
        const socket = this.outbound.find(({ readyState }) => readyState === WebSocket.OPEN) ?? await this.openOutbound(job);
        socket.send(body);
        return new Promise((resolve, reject) => {
          socket.addEventListener("message", ({ data }) => data === body && resolve());
          socket.addEventListener("close", reject);
        });
      }
    }
    if (step === "target") return peer.recorder().then((recorder) => recorder.record(body).finally(() => recorder[Symbol.dispose]()));
    if (step === "callback") return peer.recordFrom(() => this.output(tag));
    return job.rpc ? peer.record(body) : peer.fetch("http://peer/record", post);
  }

  async openOutbound({ via, peer }) {
    const upgrade = { headers: { Upgrade: "websocket" } };
    const { webSocket } = await (via === "socket" ? fetch(`http://server/${peer}`, upgrade) : this.env.SERVICE.fetch(`http://${peer}/`, upgrade));
    webSocket.accept();
    this.outbound.push(webSocket);
    return webSocket;
  }

  record(output) {
    this.storage.put(`call/${crypto.randomUUID()}`, output);
  }

  // Returns the calls that a binding has recorded in place of this object.
  async storedCalls(via) {
    const { KV, DB } = this.env, { name } = this.ctx.id;
    switch (via) {
      case "kv":
        return { calls: await Promise.all((await KV.list({ prefix: `${name}/` })).keys.map((key) => KV.get(key.name, "json"))) };
      case "d1":
        return { calls: (await DB.prepare("SELECT output FROM calls WHERE peer = ?").bind(name).raw()).map(([output]) => JSON.parse(output)) };
      case "fetch":
      case "socket":
        return { calls: await (await fetch(`http://server/${name}`)).json() };
    }
  }

  recorder() {
    return new RecorderTarget(this);
  }

  async recordFrom(output) {
    this.record(await output());
  }

  list(prefix) {
    return [...this.storage.kv.list({ prefix })];
  }

  state() {
    const { sql, kv } = this.storage;
    const rows = sql.exec("SELECT 1 FROM sqlite_master WHERE name = 'writes'").toArray().length ? [...sql.exec("SELECT tag FROM writes")] : [];
    return {
      writes: [...this.list("write/").map(([key]) => key.split("/")[1]), ...rows.map((row) => row.tag)],
      calls: this.list("call/").map(([, output]) => JSON.parse(output)),
      posts: this.list("post/").map(([, output]) => output),
      counter: kv.get("counter") ?? 0,
    };
  }
}
