// Code generated from client.ts by `go test ./transport/client/js -update`. DO NOT EDIT.
export class CallError extends Error {
  constructor(outcome, response) {
    const { status, body } = "status" in response ? response : { status: 0, body: "" };
    const { code, message } = parseError(body);
    super("cause" in response ? describe(response.cause) : `${status} ${message || body.slice(0, 200)}`.trim(), response);
    this.outcome = outcome;
    this.status = status;
    this.code = code;
    this.body = body;
  }
  outcome;
  name = "CallError";
  /** The HTTP status, or 0 if there was no response. */
  status;
  /** The `error.code` of the response, such as "overloaded", or "". */
  code;
  body;
  /** The key that the call used, if any. */
  idempotencyKey;
}
function describe(error) {
  const cause = error?.cause;
  const reason = cause?.message || cause?.code;
  return reason ? `${String(error)}: ${reason}` : String(error);
}
function parseError(body) {
  try {
    const { code, message } = JSON.parse(body).error;
    return { code: typeof code === "string" ? code : "", message: typeof message === "string" ? message : "" };
  } catch {
    return { code: "", message: "" };
  }
}
export class Client {
  #cluster;
  constructor(options = {}) {
    this.#cluster = new Cluster(options);
  }
  /**
   * Signs in as the guest that `secret` stands for, and returns the guest's subject. The nodes need `--auth guests`.
   * The client then renews its tokens by itself. Call it before anything else; it throws a CallError.
   *
   * By default the secret is generated once and kept in localStorage. A secret of your own must have at least
   * 128 random bits, as 26 to 128 visible ASCII characters. Whoever has the secret is the guest.
   */
  async signInAsGuest(secret = deviceSecret()) {
    const cluster = this.#cluster;
    const { subject, token } = await signIn(cluster, secret, "");
    let last = token;
    let pending;
    const renew = () => pending ??= signIn(cluster, secret, last).then((result) => last = result.token).finally(() => pending = void 0);
    cluster.tokens = new TokenCache(renew, token);
    return { subject };
  }
  /**
   * Like an object's `fetch`, for a path of the node, such as a route of a Go program or a Worker. Idempotency keys
   * do not apply there, so a write whose outcome is unknown is reported and not repeated.
   */
  fetch(path, options = {}) {
    return send(this.#cluster, join("", path), { idempotencyKey: false, ...options });
  }
  /**
   * Returns the object with a name. It sends nothing. Without generated types, `Methods` can describe the class:
   *
   *     client.object<{ increment(input: { by: number }): { value: number } }>("Counter", "clicks")
   */
  object(className, name) {
    if (name === "" || name === "." || name === "..") {
      throw new RangeError(`holdfast: the object name "${name}" cannot be part of a URL`);
    }
    return new DurableObject(this.#cluster, `/objects/${encodeURIComponent(className)}/${encodeURIComponent(name)}`);
  }
  /** Returns the object with an ID. It sends nothing. */
  objectById(className, id) {
    return new DurableObject(this.#cluster, `/ids/${encodeURIComponent(className)}/${encodeURIComponent(id)}`);
  }
}
export class DurableObject {
  #cluster;
  #path;
  /** @internal */
  constructor(cluster, path) {
    this.#cluster = cluster;
    this.#path = path;
  }
  /** Sends `input` as JSON to a method or path, and returns the decoded result. It throws a CallError. */
  async call(method, ...rest) {
    const [input, options = {}] = rest;
    const headers = new Headers(options.headers);
    if (input !== void 0) headers.set("Content-Type", "application/json");
    const response = await this.fetch(method, { method: "POST", ...options, headers, body: JSON.stringify(input) });
    const body = await response.text();
    if (!response.ok) throw new CallError("failed", { status: response.status, body });
    return body === "" ? void 0 : JSON.parse(body);
  }
  /**
   * Sends a request and returns the object's response, whatever its status. The body has been read
   * in full. If there is no such response, it throws a CallError whose outcome is rejected or unknown.
   */
  fetch(path, options = {}) {
    return send(this.#cluster, join(this.#path, path), options);
  }
  /** Opens a socket in the background. `path` is relative to the object and may have a query. */
  connect(path = "", options = {}) {
    return new Socket(this.#cluster, join(this.#path, path), options);
  }
}
function join(object, path) {
  return path === "" || path.startsWith("/") || path.startsWith("?") ? object + path : `${object}/${path}`;
}
class Cluster {
  timeout;
  attemptTimeout;
  WebSocket;
  tokens;
  /** Milliseconds to add to the local time in generated keys. */
  clockOffset = 0;
  #endpoints;
  #current = 0;
  constructor(options) {
    const endpoints = options.endpoints ?? (globalThis.location ? [location.origin] : []);
    if (endpoints.length === 0 || !endpoints.every((url) => /^https?:\/\/[^?#]+$/.test(url))) {
      throw new TypeError(`holdfast: endpoints is ${JSON.stringify(endpoints)}: want at least one URL such as "http://127.0.0.1:8080"`);
    }
    this.#endpoints = endpoints.map((url) => url.replace(/\/$/, ""));
    this.timeout = options.timeout ?? 3e4;
    this.attemptTimeout = options.attemptTimeout ?? 1e4;
    this.WebSocket = options.WebSocket ?? globalThis.WebSocket;
    this.tokens = new TokenCache(options.token);
  }
  get endpoint() {
    return this.#endpoints[this.#current];
  }
  /** Moves on to the next endpoint, unless another failure has already done so. */
  failed(endpoint) {
    if (endpoint === this.endpoint) this.#current = (this.#current + 1) % this.#endpoints.length;
  }
}
class TokenCache {
  #source;
  #token;
  #staleAt = Infinity;
  /** A guest's socket reconnects with the cached token, so that a restart causes no surge of sign-ins. */
  guest;
  constructor(source, guestToken) {
    this.#source = source;
    this.guest = guestToken !== void 0;
    if (guestToken === void 0) return;
    this.#token = Promise.resolve(guestToken);
    this.#staleAt = Date.now() + refreshDelay(guestToken);
  }
  get renewable() {
    return typeof this.#source === "function";
  }
  /** Returns the token, or "" if there is none. `fresh` bypasses the cache. */
  get(fresh) {
    const source = this.#source;
    if (typeof source !== "function") return Promise.resolve(source ?? "");
    if (fresh || !this.#token || Date.now() >= this.#staleAt) {
      const token = (async () => source())();
      this.#token = token;
      this.#staleAt = Date.now() + 1e4;
      token.then(
        (value) => this.#token === token && (this.#staleAt = Date.now() + refreshDelay(value)),
        () => this.#token === token && (this.#token = void 0)
      );
    }
    return this.#token;
  }
}
const secretItem = "holdfast.guest";
export function deviceSecret() {
  try {
    if (!localStorage.getItem(secretItem)) localStorage.setItem(secretItem, randomKey());
    return localStorage.getItem(secretItem);
  } catch (cause) {
    throw new TypeError("holdfast: localStorage is not available: pass a secret to signInAsGuest, and keep it yourself", { cause });
  }
}
async function signIn(cluster, secret, last) {
  const response = await send(cluster, "/holdfast/guest", { method: "POST", body: JSON.stringify({ secret, token: last }) }, true);
  const body = await response.text();
  try {
    const { subject, token } = JSON.parse(body);
    if (typeof subject === "string" && typeof token === "string") return { subject, token };
  } catch {
  }
  throw new CallError("rejected", { status: response.status, body });
}
function isSignInRefusal(cluster, error) {
  return cluster.tokens.guest && error instanceof CallError && ["token_revoked", "guests_disabled"].includes(error.code);
}
function refreshDelay(token) {
  try {
    const { exp, iat } = JSON.parse(atob(token.split(".")[1].replaceAll("-", "+").replaceAll("_", "/")));
    if (typeof exp !== "number") return Infinity;
    let left = exp - Date.now() / 1e3;
    if (typeof iat === "number" && (left <= 0 || left > exp - iat)) left = exp - iat;
    return Math.max(1e3, left * 800);
  } catch {
    return Infinity;
  }
}
function backoff(failures) {
  return Math.random() * Math.min(5e3, 100 * 2 ** failures);
}
function randomKey() {
  return Array.from(crypto.getRandomValues(new Uint8Array(24)), (b) => b.toString(16).padStart(2, "0")).join("");
}
function abortable(promise, signal) {
  return new Promise((resolve, reject) => {
    const abort = () => reject(signal.reason);
    if (signal.aborted) abort();
    signal.addEventListener("abort", abort);
    promise.then(resolve, reject).finally(() => signal.removeEventListener("abort", abort));
  });
}
async function withTimeout(parent, ms, f) {
  const controller = new AbortController();
  const abort = () => controller.abort(parent?.reason);
  const timer = setTimeout(() => controller.abort(new Error(`timed out after ${ms} ms`)), Math.min(ms, maxDelay));
  if (parent?.aborted) abort();
  parent?.addEventListener("abort", abort);
  try {
    return await f(controller.signal);
  } finally {
    clearTimeout(timer);
    parent?.removeEventListener("abort", abort);
  }
}
const maxDelay = 2 ** 31 - 1;
function sleep(ms, signal) {
  return withTimeout(signal, ms, (done) => abortable(new Promise(() => {
  }), done)).catch(() => {
  });
}
const retryParam = ";retry";
function send(cluster, path, options, signingIn = false) {
  return withTimeout(options.signal, options.timeout ?? cluster.timeout, async (signal) => {
    const method = (options.method ?? "GET").toUpperCase();
    const safe = signingIn || ["GET", "HEAD", "OPTIONS"].includes(method);
    const headers = new Headers(options.headers);
    const keyed = !safe && options.idempotencyKey !== false;
    const chosen = keyed && (options.idempotencyKey || headers.get("Idempotency-Key")) || void 0;
    let unsure = chosen?.endsWith(retryParam) ?? false;
    let key = unsure ? chosen.slice(0, -retryParam.length) : chosen;
    if (!safe) headers.delete("Idempotency-Key");
    if (key) headers.set("Idempotency-Key", key);
    new Request(cluster.endpoint + path, { method, headers, body: options.body });
    let reported;
    let renewed = signingIn;
    for (let failures = 0; ; failures++) {
      if (keyed) {
        key ??= `${randomKey()};t=${Date.now() + cluster.clockOffset}`;
        headers.set("Idempotency-Key", unsure ? key + retryParam : key);
      }
      const endpoint = cluster.endpoint;
      const result = await withTimeout(
        signal,
        cluster.attemptTimeout,
        (signal2) => attempt(cluster, endpoint + path, { method, headers, body: options.body, signal: signal2 }, safe, unsure, signingIn)
      );
      if (result instanceof Response) return result;
      const { error } = result;
      if (signingIn) error.outcome = "rejected";
      if (!unsure || !reported || error.outcome === "unknown") reported = error;
      unsure ||= error.outcome === "unknown";
      if (unsure) reported.outcome = "unknown";
      reported.idempotencyKey = unsure && key?.includes(";t=") ? key + retryParam : key;
      if (error.status === 401 && cluster.tokens.renewable && !renewed && !result.noToken) {
        renewed = true;
        cluster.tokens.get(true).catch(() => {
        });
        continue;
      }
      if (result.serverTime && !chosen && !unsure) {
        cluster.clockOffset = result.serverTime - Date.now();
        key = void 0;
      } else if (result.temporary && (!unsure || safe || keyed)) {
        cluster.failed(endpoint);
      } else {
        throw reported;
      }
      await sleep(backoff(failures) + (failures > 0 ? result.retryAfter ?? 0 : 0), signal);
      if (signal.aborted) throw reported;
    }
  });
}
async function attempt(cluster, url, init, safe, unsure, signingIn) {
  try {
    const token = signingIn ? "" : await abortable(cluster.tokens.get(false), init.signal);
    if (token) init.headers.set("Authorization", `Bearer ${token}`);
  } catch (cause) {
    if (isSignInRefusal(cluster, cause)) {
      return { error: new CallError("rejected", { status: cause.status, body: cause.body }), temporary: false, noToken: true };
    }
    return { error: new CallError("rejected", { cause }), temporary: true };
  }
  let response;
  let body;
  try {
    response = await fetch(url, { ...init, redirect: "manual" });
    body = await response.clone().text();
  } catch (cause) {
    const refused = cause.cause?.code === "ECONNREFUSED";
    return { error: new CallError(refused ? "rejected" : "unknown", { cause }), temporary: true };
  }
  const { status } = response;
  const problem = response.headers.get("Holdfast-Problem");
  const failure = (outcome, temporary2) => ({
    error: new CallError(outcome, { status, body }),
    temporary: temporary2,
    retryAfter: 1e3 * (Number(response.headers.get("Retry-After")) || 0),
    serverTime: Number(response.headers.get("Holdfast-Time"))
  });
  const temporary = [408, 429, 503].includes(status);
  if (response.headers.get("Holdfast-Source") === "object" && (status !== 503 || response.headers.has("Idempotency-Replayed"))) return response;
  if (problem === null) {
    if ([502, 503, 504].includes(status)) return failure("unknown", true);
    if (safe || status < 500 && !unsure) return response;
    return failure("unknown", temporary);
  }
  if (status === 504 || problem === "idempotency_in_progress") return failure("unknown", true);
  const ranBefore = ["partially_applied", "already_completed", "idempotency_key_expired", "idempotency_key_reused"].includes(problem);
  return status === 500 || ranBefore ? failure("unknown", false) : failure("rejected", temporary);
}
export class RefusedError extends Error {
  constructor(status, problem, body) {
    super(`${status} ${parseError(body).message || body.slice(0, 200)}`.trim());
    this.status = status;
    this.problem = problem;
    this.body = body;
  }
  status;
  problem;
  body;
  name = "RefusedError";
}
export class BufferFullError extends Error {
  name = "BufferFullError";
}
const notResumed = "holdfast: the session could not be resumed";
export class SessionEndedError extends Error {
  name = "SessionEndedError";
}
const closeResuming = 4012;
const closeUnauthorized = 3e3;
const closeRefused = 1008;
const handshaking = 0;
const temporaryCloses = [1001, 1006, 1011, 1012, 1013, 1014];
const maxHeaderBytes = 18;
export class Socket {
  #cluster;
  #path;
  #options;
  #key = randomKey();
  #listeners = /* @__PURE__ */ new Map();
  #state = "connecting";
  #nodes = { gateway: "", owner: "" };
  #connection;
  #retryTimer;
  #failures = 0;
  /** An attempt that has ended may have left a session at the object. */
  #reached = false;
  /** The last attempt got status 401. */
  #unauthorized = false;
  /** The last connection was closed because of its token. */
  #tokenEnded = false;
  #closedMessage = "holdfast: the socket is closed";
  /** Multiplies the timeouts. It doubles at each timeout, so that a large message crosses a slow link in the end. */
  #patience = 1;
  #session;
  #lastReceived = 0;
  #subscriptions = /* @__PURE__ */ new Map();
  #lastNumber = 0;
  #buffer = [];
  #bufferBytes = 0;
  #unreportedReset = false;
  #waiters = [];
  /** @internal */
  constructor(cluster, path, options) {
    if (!cluster.WebSocket) {
      throw new TypeError("holdfast: there is no global WebSocket: use Node 22 or later, or set the client's WebSocket option");
    }
    this.#cluster = cluster;
    this.#path = path;
    this.#options = {
      protocols: options.protocols ?? [],
      heartbeat: options.heartbeat ?? 5e3,
      bufferMessages: options.bufferMessages ?? 1024,
      bufferBytes: options.bufferBytes ?? 4 << 20
    };
    void this.#connect(false);
  }
  get state() {
    return this.#state;
  }
  get nodes() {
    return this.#nodes;
  }
  /** The base URL of the current connection, or of the next attempt. */
  get endpoint() {
    return this.#connection?.endpoint ?? this.#cluster.endpoint;
  }
  /** The number of messages that the object has not acknowledged, not counting volatile ones. */
  get unconfirmed() {
    return this.#buffer.filter((m) => !m.volatile).length;
  }
  /** Adds a listener, and returns a function that removes it. */
  on(name, listener) {
    const listeners = this.#listeners.get(name) ?? /* @__PURE__ */ new Set();
    this.#listeners.set(name, listeners.add(listener));
    return () => void listeners.delete(listener);
  }
  /** Selects the events of the subscription with that name, now and in the future. Only the object can subscribe the socket. */
  channel(channel) {
    const parse = (data) => JSON.parse(typeof data === "string" ? data : decoder.decode(data));
    return {
      on: (name, listener) => this.on(name, (event) => event.channel === channel && listener("data" in event ? parse(event.data) : event, event))
    };
  }
  /**
   * Sends a message, and keeps it until the object acknowledges it. It throws a BufferFullError if
   * too many messages are unconfirmed.
   *
   * A volatile message is never resent. It is dropped, and the result is false, unless it can be
   * sent at once.
   */
  send(message, { volatile = false } = {}) {
    if (this.#state === "closed") {
      if (volatile) return false;
      throw new SessionEndedError(this.#closedMessage);
    }
    const data = typeof message === "string" ? message : copyBytes(message);
    const bytes = typeof data === "string" ? encoder.encode(data).length : data.length;
    const c = this.#connection;
    if (volatile && !(c && c.sent === this.#buffer.length && fitsWindow(c, bytes) && this.#hasRoom(bytes))) return false;
    if (!this.#hasRoom(bytes)) {
      throw new BufferFullError(`holdfast: ${this.#buffer.length} messages are unconfirmed: wait for ready() before sending more`);
    }
    this.#buffer.push({ number: ++this.#lastNumber, data, bytes, volatile });
    this.#bufferBytes += bytes;
    this.#transmit();
    return true;
  }
  /** Resolves when the resend buffer has room for a message of the given size. */
  ready(bytes = 1) {
    return this.#wait(() => this.#hasRoom(bytes), false);
  }
  /**
   * Resolves when the object has acknowledged all messages sent so far. It rejects if the session ends
   * first, or if an earlier reset has discarded messages and no listener or `flush` has reported it.
   */
  flush() {
    if (this.#unreportedReset) {
      this.#unreportedReset = false;
      return Promise.reject(new SessionEndedError(notResumed));
    }
    const last = this.#lastNumber;
    return this.#wait(() => !this.#buffer.some((m) => !m.volatile && m.number <= last), true);
  }
  /**
   * Ends the session. To be sure that all messages are handled, wait for `flush` first. A socket that has
   * no connection makes one in the background to tell the object.
   */
  close(code = 1e3, reason = "") {
    if (this.#state === "closed") return;
    if (code !== 1e3 && (code < 3e3 || code > 4999 || code === closeResuming) || encoder.encode(reason).length > 123) {
      throw new RangeError("holdfast: want close code 1000 or 3000 to 4999 except 4012, and a reason of at most 123 bytes");
    }
    void this.#leave(this.#connection?.ws, code, reason);
    this.#finish(code, reason);
  }
  /** Sends the Close frame. Closing a WebSocket during its handshake would send none, and leave the session to expire. */
  async #leave(ws, code, reason) {
    if (ws && ws.readyState !== handshaking) return ws.close(code, reason);
    if (!ws && !this.#reached) return;
    await withTimeout(void 0, this.#cluster.attemptTimeout, async (signal) => {
      ws ??= this.#dial(this.#cluster.endpoint, await abortable(this.#cluster.tokens.get(false), signal), "holdfast.resume");
      await abortable(new Promise((resolve) => ws.onopen = ws.onerror = ws.onclose = resolve), signal);
    }).catch(() => {
    });
    ws?.close(code, reason);
  }
  #hasRoom(bytes) {
    const { length } = this.#buffer;
    return length === 0 || length < this.#options.bufferMessages && this.#bufferBytes + bytes <= this.#options.bufferBytes;
  }
  #wait(done, flush) {
    if (this.#state === "closed") return Promise.reject(new SessionEndedError(this.#closedMessage));
    return done() ? Promise.resolve() : new Promise((resolve, reject) => this.#waiters.push({ done, flush, resolve, reject }));
  }
  #wake() {
    this.#waiters = this.#waiters.filter((w) => !w.done() || void w.resolve());
  }
  #emit(name, value) {
    for (const listener of [...this.#listeners.get(name) ?? []]) {
      try {
        listener(value);
      } catch (error) {
        queueMicrotask(() => {
          throw error;
        });
      }
    }
  }
  #setState(state) {
    if (state === this.#state || this.#state === "closed") return;
    this.#state = state;
    this.#emit("state", state);
  }
  async #connect(again) {
    const cluster = this.#cluster;
    const c = { endpoint: cluster.endpoint, sent: 0, sentBytes: 0, silent: 0, stalled: 0 };
    this.#connection = c;
    c.timer = setTimeout(() => this.#lost(c, "the handshake timed out"), cluster.attemptTimeout);
    try {
      const token = await cluster.tokens.get(again && (!cluster.tokens.guest || this.#unauthorized || this.#tokenEnded));
      if (c !== this.#connection) return;
      this.#tokenEnded = false;
      const ws = c.ws = this.#dial(c.endpoint, token);
      ws.binaryType = "arraybuffer";
      ws.onmessage = (event) => c === this.#connection && this.#receive(c, event.data);
      ws.onclose = (event) => this.#closed(c, event.code, event.reason);
      ws.onerror = () => this.#lost(c, "the connection failed");
      this.#refreshLater(c, refreshDelay(token));
    } catch (cause) {
      if (c !== this.#connection) return;
      if (cause instanceof InvalidHandshake) return this.#finish(closeRefused, cause.message);
      if (isSignInRefusal(cluster, cause)) {
        return this.#finish(closeRefused, cause.message, new RefusedError(cause.status, cause.code, cause.body));
      }
      this.#lost(c, `cannot get a token: ${String(cause)}`, cause);
    }
  }
  #dial(endpoint, token, ...more) {
    const protocols = [...this.#options.protocols, "holdfast.v2", `holdfast.session.${this.#key}`, "holdfast.refusal", ...more];
    if (token) protocols.push(`holdfast.bearer.${token}`);
    try {
      return new this.#cluster.WebSocket(endpoint.replace(/^http/, "ws") + this.#path, protocols);
    } catch (error) {
      throw new InvalidHandshake(token ? String(error).replaceAll(token, "(token)") : String(error));
    }
  }
  #refused(c, status, { problem, body }) {
    const error = new RefusedError(status, problem, body);
    const nextToken = status === 401 && this.#cluster.tokens.renewable && !this.#unauthorized && problem !== "token_revoked";
    this.#unauthorized = status === 401;
    if (nextToken || status >= 500 || status === 408 || status === 429) return this.#lost(c, error);
    c.ws.close();
    this.#finish(closeRefused, error.message, error);
  }
  #refreshLater(c, delay) {
    if (c !== this.#connection || !this.#cluster.tokens.renewable || delay === Infinity) return;
    c.refreshTimer = setTimeout(
      async () => {
        try {
          const token = await this.#cluster.tokens.get(true);
          if (c === this.#connection) c.ws.send(`holdfast.refresh.${token}`);
          this.#refreshLater(c, refreshDelay(token));
        } catch {
          this.#refreshLater(c, 1e3);
        }
      },
      Math.min(delay, maxDelay)
    );
  }
  #receive(c, raw) {
    const message = decode(raw);
    if (message?.kind === "R" && !c.greeting) return this.#refused(c, message.number, JSON.parse(message.data));
    if (!message || message.kind === "H" === (c.greeting !== void 0)) {
      c.ws.close(1e3);
      return this.#finish(1002, "the server does not speak holdfast.v2");
    }
    c.silent = 0;
    const { kind, number, data } = message;
    switch (kind) {
      case "H":
        return this.#opened(c, number, JSON.parse(data));
      case "M":
        if (number !== 0 && number <= this.#lastReceived) return;
        if (number !== 0) this.#lastReceived = number;
        this.#patience = 1;
        return this.#emit("message", data);
      case "A":
        return this.#acknowledged(c, number);
      case "C":
        return c.ws.send(`C${number} `);
      case "P":
        this.#failures = 0;
        return this.#setNodes(JSON.parse(data));
    }
    if (!"SEUVDWX".includes(kind)) return;
    this.#patience = 1;
    try {
      this.#receiveChannel(c, kind, number, ...splitName(data));
    } catch (cause) {
      this.#lost(c, `invalid message about a channel: ${String(cause)}`, cause);
    }
  }
  #receiveChannel(c, kind, number, channel, data) {
    let s = this.#subscriptions.get(channel);
    const emit = (name, value) => {
      if (c === this.#connection) this.#emit(name, value);
    };
    if (kind === "S") {
      const { id, epoch, offset, gap } = JSON.parse(data);
      const old = s?.cursor.id;
      if (!s || old !== id) this.#subscriptions.set(channel, s = { cursor: { id, epoch, offset } });
      s.cursor = { id, epoch, offset };
      if (old !== void 0 && old !== id) emit("unsubscribed", { channel, expelled: false });
      if (old !== id) emit("subscribed", { channel });
      if (gap) emit("gap", { channel, offset });
    } else if (kind === "E") {
      const { expelled = false } = JSON.parse(data);
      if (this.#subscriptions.delete(channel) || expelled) emit("unsubscribed", { channel, expelled });
    } else if (!s) {
      throw new Error(`there is no subscription "${channel}"`);
    } else if (kind === "U") {
      if (number !== 0 && number !== s.cursor.offset + 1) throw new Error(`offset ${number} of "${channel}" follows ${s.cursor.offset}`);
      s.cursor.offset = Math.max(s.cursor.offset, number);
      emit("publication", { channel, offset: number, data });
    } else {
      const part = kind === "V" || kind === "D" ? "state" : "presence";
      const last = s[part];
      const next = s[part] = kind === "V" || kind === "W" ? { number, data } : patch(last, number, data);
      if (last && sameData(last.data, next.data)) return;
      if (part === "presence") emit("presence", { ...JSON.parse(next.data), channel });
      else emit("value", { channel, data: next.data.slice() });
    }
  }
  #sendCursors(c) {
    const cursors = [...this.#subscriptions].map(([name, s]) => {
      for (const value of [s.state, s.presence]) if (value) value.number = 0;
      return [name, s.cursor];
    });
    c.ws.send(`O0 ${JSON.stringify(Object.fromEntries(cursors))}`);
  }
  #opened(c, number, greeting) {
    const resumed = greeting.session === this.#session && (number === 0 || number > this.#lastReceived);
    const reset = !resumed && this.#session !== void 0;
    this.#session = greeting.session;
    this.#unauthorized = false;
    if (!resumed) {
      this.#lastReceived = 0;
      this.#subscriptions.clear();
    }
    if (greeting.cursors || this.#subscriptions.size > 0) this.#sendCursors(c);
    const reported = this.#listeners.get("reset")?.size || this.#waiters.some((w) => w.flush);
    const unconfirmed = reset ? this.#discard(notResumed) : void 0;
    if (unconfirmed?.length && !reported) this.#unreportedReset = true;
    c.greeting = greeting;
    clearTimeout(c.timer);
    c.timer = setInterval(() => this.#heartbeat(c), this.#options.heartbeat);
    this.#transmit();
    if (unconfirmed) this.#emit("reset", { unconfirmed });
    if (c === this.#connection) this.#setNodes(greeting);
    this.#setState("open");
    if (c === this.#connection) this.#emit("open", { resumed });
  }
  #setNodes({ gateway, owner }) {
    if (gateway === this.#nodes.gateway && owner === this.#nodes.owner) return;
    this.#nodes = { gateway, owner };
    this.#emit("nodes", this.#nodes);
  }
  /** Counts intervals rather than time, because browsers delay the timers of hidden pages. */
  #heartbeat(c) {
    c.stalled = c.sent > 0 ? c.stalled + 1 : 0;
    const silent = ++c.silent > 2 * this.#patience;
    if (silent || (c.stalled - 1) * this.#options.heartbeat >= this.#cluster.attemptTimeout * this.#patience) {
      this.#patience = Math.min(2 * this.#patience, 32);
      return this.#lost(c, silent ? "no reply to heartbeats" : "no acknowledgement of messages");
    }
    c.ws.send("P0 ");
  }
  /** Sends buffered messages while the gateway's window has room, so that heartbeats never wait behind them. */
  #transmit() {
    const c = this.#connection;
    for (let m; c && (m = this.#buffer[c.sent]) && fitsWindow(c, m.bytes); c.sent++) {
      c.sentBytes += m.bytes;
      c.ws.send(encode(m));
    }
  }
  #acknowledged(c, number) {
    for (; c.sent > 0 && this.#buffer[0].number <= number; c.sent--) {
      const { bytes } = this.#buffer.shift();
      c.sentBytes -= bytes;
      this.#bufferBytes -= bytes;
    }
    c.stalled = this.#failures = 0;
    this.#patience = 1;
    this.#transmit();
    this.#wake();
  }
  #closed(c, code, reason) {
    if (c !== this.#connection) return;
    this.#tokenEnded = code === closeUnauthorized;
    const expired = code === closeUnauthorized && reason !== "token_revoked" && (this.#cluster.tokens.renewable || reason !== "token_expired");
    if (expired || temporaryCloses.includes(code)) return this.#lost(c, `closed with ${code} ${reason}`.trim());
    this.#finish(code, reason);
  }
  /** Abandons a connection and schedules the next attempt. */
  #lost(c, why, cause) {
    if (c !== this.#connection) return;
    this.#detach();
    c.ws?.close(closeResuming);
    this.#reached ||= c.ws !== void 0;
    this.#cluster.failed(c.endpoint);
    this.#buffer = this.#buffer.filter((m) => !m.volatile);
    this.#bufferBytes = this.#buffer.reduce((sum, m) => sum + m.bytes, 0);
    this.#retryTimer = setTimeout(() => this.#connect(true), backoff(this.#failures++));
    this.#wake();
    this.#emit("error", why instanceof RefusedError ? why : new Error(`holdfast: ${c.endpoint}: ${why}`, { cause }));
    if (this.#session !== void 0) this.#setState("reconnecting");
  }
  #detach() {
    clearTimeout(this.#connection?.timer);
    clearTimeout(this.#connection?.refreshTimer);
    clearTimeout(this.#retryTimer);
    this.#connection = void 0;
  }
  /** Empties the resend buffer and returns its messages. */
  #discard(why) {
    const unconfirmed = this.#buffer.filter((m) => !m.volatile).map((m) => m.data);
    this.#buffer = [];
    this.#bufferBytes = 0;
    for (const w of this.#waiters.splice(0)) {
      if (w.flush || this.#state === "closed") w.reject(new SessionEndedError(why));
      else w.resolve();
    }
    return unconfirmed;
  }
  /** Closes the socket for good. It sends nothing. */
  #finish(code, reason, error) {
    this.#detach();
    if (reason) this.#closedMessage += `: ${reason}`;
    this.#setState("closed");
    this.#emit("close", { code, reason, unconfirmed: this.#discard(this.#closedMessage), ...error && { error } });
  }
}
class InvalidHandshake extends Error {
}
function fitsWindow(c, bytes) {
  const limits = c.greeting;
  return limits !== void 0 && (c.sent === 0 || c.sent < limits.windowMessages && c.sentBytes + bytes <= limits.windowBytes);
}
const encoder = new TextEncoder();
function copyBytes(data) {
  return (ArrayBuffer.isView(data) ? new Uint8Array(data.buffer, data.byteOffset, data.byteLength) : new Uint8Array(data)).slice();
}
function encode({ number, data }) {
  const header = `M${number} `;
  if (typeof data === "string") return header + data;
  const bytes = new Uint8Array(header.length + data.length);
  encoder.encodeInto(header, bytes);
  bytes.set(data, header.length);
  return bytes;
}
function decode(raw) {
  const message = typeof raw === "string" ? raw : new Uint8Array(raw);
  const start = message.slice(0, maxHeaderBytes);
  const header = /^([A-Z])(\d+) /.exec(typeof start === "string" ? start : String.fromCharCode(...start));
  return header ? { kind: header[1], number: Number(header[2]), data: message.slice(header[0].length) } : void 0;
}
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
function splitName(data) {
  const end = typeof data === "string" ? data.indexOf("\n") : data.indexOf(10);
  if (end < 0) throw new Error("the name of the subscription is missing");
  return [typeof data === "string" ? data.slice(0, end) : decoder.decode(data.subarray(0, end)), data.slice(end + 1)];
}
function sameData(a, b) {
  if (typeof a === "string" || typeof b === "string") return a === b;
  return a.length === b.length && a.every((byte, i) => byte === b[i]);
}
function patch(base, number, delta) {
  if (!base?.number || number !== base.number + 1) throw new Error(`delta ${number} does not follow value ${base?.number ?? 0}`);
  if (typeof base.data !== "string") return { number, data: applyDelta(base.data, delta) };
  const bytes = applyDelta(base.bytes ?? encoder.encode(base.data), delta);
  return { number, data: decoder.decode(bytes), bytes };
}
const deltaDigits = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ_abcdefghijklmnopqrstuvwxyz~";
const maxValueBytes = 8 << 20;
export function applyDelta(base, delta) {
  let at = 0;
  const next = () => {
    for (let value = 0, first = at; at < delta.length; ) {
      const character = String.fromCharCode(delta[at++]);
      const digit = deltaDigits.indexOf(character);
      if (digit < 0 && at - 1 > first) return [value, character];
      if (digit < 0 || (value = value * 64 + digit) > 4294967295) break;
    }
    throw new Error("malformed number in a delta");
  };
  const [size, newline] = next();
  if (newline !== "\n" || size > maxValueBytes) throw new Error("malformed header of a delta");
  const result = new Uint8Array(size);
  for (let filled = 0; ; ) {
    const [count, command] = next();
    if (command === ";") {
      if (filled !== size || count !== checksum(result)) throw new Error("a delta does not match its base");
      return result;
    }
    const [from, comma] = command === "@" ? next() : [at, ","];
    const part = (command === "@" ? base : delta).subarray(from, from + count);
    if (!"@:".includes(command) || comma !== "," || part.length < count || filled + count > size) throw new Error("malformed command in a delta");
    if (command === ":") at += count;
    result.set(part, filled);
    filled += count;
  }
}
function checksum(bytes) {
  let sum = 0;
  for (let i = 0; i < bytes.length; i++) sum = sum + (bytes[i] << 24 - 8 * (i & 3)) | 0;
  return sum >>> 0;
}
