// The Holdfast client for browsers and Node. It has no dependencies.
//
// docs/guides/clients.md is the guide, and docs/reference/client-protocol.md specifies the protocol.
// After a change, regenerate client.js with `go test ./transport/client/js -update`.

/** Returns a current access token. It is called before the last one expires and before every reconnect. */
export type TokenSource = () => string | Promise<string>

export interface ClientOptions {
  /** Base URLs of nodes or load balancers. After a failure, the client tries the next. Default: the page's origin. */
  endpoints?: readonly string[]
  /** A JWT or API key, or a function that returns one. For a guest, omit it and call `signInAsGuest`. */
  token?: string | TokenSource
  /** Milliseconds after which a call gives up, including its retries. Default 30,000. */
  timeout?: number
  /** Milliseconds after which one attempt of a call, or a socket's handshake, is abandoned. Default 10,000. */
  attemptTimeout?: number
  /** Replaces the global WebSocket, which Node has only from version 22. */
  WebSocket?: typeof WebSocket
}

export interface CallOptions {
  /** Default: POST for `call`, GET for `fetch`. */
  method?: string
  headers?: HeadersInit
  /**
   * The key that makes retries safe. The default is a generated key, except for GET, HEAD and OPTIONS.
   * With `false`, the request has no key and is retried only after a rejection.
   */
  idempotencyKey?: string | false
  /** Overrides the client's timeout. */
  timeout?: number
  signal?: AbortSignal
}

export interface FetchOptions extends CallOptions {
  /** Streams are not supported, because a retry must send the same bytes. */
  body?: string | Blob | BufferSource
}

/**
 * - `rejected`: the call certainly had no effect.
 * - `unknown`: it may have had one. Repeating it with the error's `idempotencyKey` is safe, unless
 *   that is a key of your own and a Worker handles the call.
 * - `failed`: the object or Worker handled the call and responded with an error status.
 */
export type Outcome = "rejected" | "unknown" | "failed"

/** The error of a call. */
export class CallError extends Error {
  override readonly name = "CallError"
  /** The HTTP status, or 0 if there was no response. */
  readonly status: number
  /** The `error.code` of the response, such as "overloaded", or "". */
  readonly code: string
  readonly body: string
  /** The key that the call used, if any. */
  idempotencyKey: string | undefined

  constructor(
    public outcome: Outcome,
    response: { status: number; body: string } | { cause: unknown },
  ) {
    const { status, body } = "status" in response ? response : { status: 0, body: "" }
    const { code, message } = parseError(body)
    super("cause" in response ? describe(response.cause) : `${status} ${message || body.slice(0, 200)}`.trim(), response as ErrorOptions)
    this.status = status
    this.code = code
    this.body = body
  }
}

/** Node's fetch says only "fetch failed", and has the address and the reason in its cause. */
function describe(error: unknown): string {
  const cause = (error as { cause?: { message?: string; code?: string } } | undefined)?.cause
  const reason = cause?.message || cause?.code
  return reason ? `${String(error)}: ${reason}` : String(error)
}

function parseError(body: string): { code: string; message: string } {
  try {
    const { code, message } = JSON.parse(body).error
    return { code: typeof code === "string" ? code : "", message: typeof message === "string" ? message : "" }
  } catch {
    return { code: "", message: "" }
  }
}

/**
 * A client of one cluster. It holds no resources besides its open sockets. `Classes` is the type of that
 * name which the `types` command of a Go program generates.
 */
export class Client<Classes extends AnyClasses = AnyClasses> {
  readonly #cluster: Cluster

  constructor(options: ClientOptions = {}) {
    this.#cluster = new Cluster(options)
  }

  /**
   * Signs in as the guest that `secret` stands for, and returns the guest's subject. The nodes need `--auth guests`.
   * The client then renews its tokens by itself. Call it before anything else; it throws a CallError.
   *
   * By default the secret is generated once and kept in localStorage. A secret of your own must have at least
   * 128 random bits, as 26 to 128 visible ASCII characters. Whoever has the secret is the guest.
   */
  async signInAsGuest(secret: string = deviceSecret()): Promise<{ subject: string }> {
    const cluster = this.#cluster
    const { subject, token } = await signIn(cluster, secret, "")
    let last = token
    let pending: Promise<string> | undefined
    const renew = () =>
      (pending ??= signIn(cluster, secret, last)
        .then((result) => (last = result.token))
        .finally(() => (pending = undefined)))
    cluster.tokens = new TokenCache(renew, token)
    return { subject }
  }

  /**
   * Like an object's `fetch`, for a path of the node, such as a route of a Go program or a Worker. Idempotency keys
   * do not apply there, so a write whose outcome is unknown is reported and not repeated.
   */
  fetch(path: string, options: FetchOptions = {}): Promise<Response> {
    return send(this.#cluster, join("", path), { idempotencyKey: false, ...options })
  }

  /**
   * Returns the object with a name. It sends nothing. Without generated types, `Methods` can describe the class:
   *
   *     client.object<{ increment(input: { by: number }): { value: number } }>("Counter", "clicks")
   */
  object<Methods = never, Name extends Key<Classes> = Key<Classes>>(className: Name, name: string): ObjectOf<Classes[Name], Methods> {
    if (name === "" || name === "." || name === "..") {
      throw new RangeError(`holdfast: the object name "${name}" cannot be part of a URL`)
    }
    return new DurableObject(this.#cluster, `/objects/${encodeURIComponent(className)}/${encodeURIComponent(name)}`)
  }

  /** Returns the object with an ID. It sends nothing. */
  objectById<Methods = never, Name extends Key<Classes> = Key<Classes>>(className: Name, id: string): ObjectOf<Classes[Name], Methods> {
    return new DurableObject(this.#cluster, `/ids/${encodeURIComponent(className)}/${encodeURIComponent(id)}`)
  }
}

type AnyMethods = Record<string, (input?: any) => any>
type AnyChannels = Record<string, any>
type AnyClasses = Record<string, { methods: AnyMethods; channels: AnyChannels }>
type Key<T> = keyof T & string
type ObjectOf<Class extends AnyClasses[string], Methods> = DurableObject<[Methods] extends [never] ? Class["methods"] : Methods, Class["channels"]>
type Input<Method> = Method extends (...input: infer I) => unknown ? (I extends [] ? [input?: undefined] : I) : never
type Result<Method> = Method extends (...input: never) => infer R ? Awaited<R> : never

/** A reference to one object. */
export class DurableObject<Methods = AnyMethods, Channels = AnyChannels> {
  readonly #cluster: Cluster
  readonly #path: string

  /** @internal */
  constructor(cluster: Cluster, path: string) {
    this.#cluster = cluster
    this.#path = path
  }

  /** Sends `input` as JSON to a method or path, and returns the decoded result. It throws a CallError. */
  async call<Name extends Key<Methods>>(
    method: Name,
    ...rest: [...Input<Methods[Name]>, options?: CallOptions]
  ): Promise<Result<Methods[Name]>> {
    const [input, options = {}] = rest as unknown as [unknown, CallOptions?]
    const headers = new Headers(options.headers)
    if (input !== undefined) headers.set("Content-Type", "application/json")
    const response = await this.fetch(method, { method: "POST", ...options, headers, body: JSON.stringify(input) })
    const body = await response.text()
    if (!response.ok) throw new CallError("failed", { status: response.status, body })
    return body === "" ? (undefined as never) : JSON.parse(body)
  }

  /**
   * Sends a request and returns the object's response, whatever its status. The body has been read
   * in full. If there is no such response, it throws a CallError whose outcome is rejected or unknown.
   */
  fetch(path: string, options: FetchOptions = {}): Promise<Response> {
    return send(this.#cluster, join(this.#path, path), options)
  }

  /** Opens a socket in the background. `path` is relative to the object and may have a query. */
  connect(path = "", options: SocketOptions = {}): Socket<Channels> {
    return new Socket(this.#cluster, join(this.#path, path), options)
  }
}

function join(object: string, path: string): string {
  return path === "" || path.startsWith("/") || path.startsWith("?") ? object + path : `${object}/${path}`
}

/** The state that a client's calls and sockets share. */
class Cluster {
  readonly timeout: number
  readonly attemptTimeout: number
  readonly WebSocket: typeof WebSocket | undefined
  tokens: TokenCache
  /** Milliseconds to add to the local time in generated keys. */
  clockOffset = 0
  readonly #endpoints: string[]
  #current = 0

  constructor(options: ClientOptions) {
    const endpoints = options.endpoints ?? (globalThis.location ? [location.origin] : [])
    if (endpoints.length === 0 || !endpoints.every((url) => /^https?:\/\/[^?#]+$/.test(url))) {
      throw new TypeError(`holdfast: endpoints is ${JSON.stringify(endpoints)}: want at least one URL such as "http://127.0.0.1:8080"`)
    }
    this.#endpoints = endpoints.map((url) => url.replace(/\/$/, ""))
    this.timeout = options.timeout ?? 30_000
    this.attemptTimeout = options.attemptTimeout ?? 10_000
    this.WebSocket = options.WebSocket ?? globalThis.WebSocket
    this.tokens = new TokenCache(options.token)
  }

  get endpoint(): string {
    return this.#endpoints[this.#current]!
  }

  /** Moves on to the next endpoint, unless another failure has already done so. */
  failed(endpoint: string): void {
    if (endpoint === this.endpoint) this.#current = (this.#current + 1) % this.#endpoints.length
  }
}

class TokenCache {
  readonly #source: string | TokenSource | undefined
  #token: Promise<string> | undefined
  #staleAt = Infinity
  /** A guest's socket reconnects with the cached token, so that a restart causes no surge of sign-ins. */
  readonly guest: boolean

  constructor(source: string | TokenSource | undefined, guestToken?: string) {
    this.#source = source
    this.guest = guestToken !== undefined
    if (guestToken === undefined) return
    this.#token = Promise.resolve(guestToken)
    this.#staleAt = Date.now() + refreshDelay(guestToken)
  }

  get renewable(): boolean {
    return typeof this.#source === "function"
  }

  /** Returns the token, or "" if there is none. `fresh` bypasses the cache. */
  get(fresh: boolean): Promise<string> {
    const source = this.#source
    if (typeof source !== "function") return Promise.resolve(source ?? "")
    if (fresh || !this.#token || Date.now() >= this.#staleAt) {
      const token = (async () => source())()
      this.#token = token
      this.#staleAt = Date.now() + 10_000 // a source that hangs is asked again
      token.then(
        (value) => this.#token === token && (this.#staleAt = Date.now() + refreshDelay(value)),
        () => this.#token === token && (this.#token = undefined),
      )
    }
    return this.#token
  }
}

const secretItem = "holdfast.guest"

/** Returns the guest's secret that this browser keeps for the page's origin, and creates it if there is none. */
export function deviceSecret(): string {
  try {
    if (!localStorage.getItem(secretItem)) localStorage.setItem(secretItem, randomKey())
    return localStorage.getItem(secretItem)!
  } catch (cause) {
    throw new TypeError("holdfast: localStorage is not available: pass a secret to signInAsGuest, and keep it yourself", { cause })
  }
}

/** Exchanges a secret for a token. With the guest's last token, the request does not count as a new guest of its address. */
async function signIn(cluster: Cluster, secret: string, last: string): Promise<{ subject: string; token: string }> {
  const response = await send(cluster, "/holdfast/guest", { method: "POST", body: JSON.stringify({ secret, token: last }) }, true)
  const body = await response.text()
  try {
    const { subject, token } = JSON.parse(body)
    if (typeof subject === "string" && typeof token === "string") return { subject, token }
  } catch {
    // A Worker or a proxy has responded.
  }
  throw new CallError("rejected", { status: response.status, body })
}

/** Reports whether the cluster has refused to renew a guest's token, and would do so again. */
function isSignInRefusal(cluster: Cluster, error: unknown): error is CallError {
  return cluster.tokens.guest && error instanceof CallError && ["token_revoked", "guests_disabled"].includes(error.code)
}

/** Returns 80 % of a JWT's remaining lifetime in milliseconds, and Infinity for other tokens. */
function refreshDelay(token: string): number {
  try {
    const { exp, iat } = JSON.parse(atob(token.split(".")[1]!.replaceAll("-", "+").replaceAll("_", "/")))
    if (typeof exp !== "number") return Infinity
    let left = exp - Date.now() / 1000
    if (typeof iat === "number" && (left <= 0 || left > exp - iat)) left = exp - iat // the local clock is wrong
    return Math.max(1000, left * 800)
  } catch {
    return Infinity
  }
}

/** Returns a random delay in milliseconds. Its upper limit doubles from 100 ms to 5 s. */
function backoff(failures: number): number {
  return Math.random() * Math.min(5000, 100 * 2 ** failures)
}

function randomKey(): string {
  // Unlike randomUUID, getRandomValues also exists on pages that are not served over HTTPS.
  return Array.from(crypto.getRandomValues(new Uint8Array(24)), (b) => b.toString(16).padStart(2, "0")).join("")
}

/** Like `promise`, but rejects as soon as `signal` aborts. */
function abortable<T>(promise: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const abort = () => reject(signal.reason)
    if (signal.aborted) abort()
    signal.addEventListener("abort", abort)
    promise.then(resolve, reject).finally(() => signal.removeEventListener("abort", abort))
  })
}

/** Calls `f` with a signal that aborts when `parent` does, or after `ms`. */
async function withTimeout<T>(parent: AbortSignal | undefined, ms: number, f: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const controller = new AbortController()
  const abort = () => controller.abort(parent?.reason)
  const timer = setTimeout(() => controller.abort(new Error(`timed out after ${ms} ms`)), Math.min(ms, maxDelay))
  if (parent?.aborted) abort()
  parent?.addEventListener("abort", abort)
  try {
    return await f(controller.signal)
  } finally {
    clearTimeout(timer)
    parent?.removeEventListener("abort", abort)
  }
}

/** The longest delay that setTimeout supports. */
const maxDelay = 2 ** 31 - 1

function sleep(ms: number, signal: AbortSignal): Promise<void> {
  return withTimeout(signal, ms, (done) => abortable(new Promise<void>(() => {}), done)).catch(() => {})
}

interface Failure {
  error: CallError
  /** A later attempt may have another result. */
  temporary: boolean
  /** The delay in milliseconds that the server asked for. */
  retryAfter?: number
  /** In Unix milliseconds, if the server has refused the time in a key. */
  serverTime?: number
  /** The cluster has refused to issue a token. */
  noToken?: boolean
}

/** Follows a key once an attempt has an unknown outcome. */
const retryParam = ";retry"

function send(cluster: Cluster, path: string, options: FetchOptions, signingIn = false): Promise<Response> {
  return withTimeout(options.signal, options.timeout ?? cluster.timeout, async (signal) => {
    const method = (options.method ?? "GET").toUpperCase()
    const safe = signingIn || ["GET", "HEAD", "OPTIONS"].includes(method)
    const headers = new Headers(options.headers)
    const keyed = !safe && options.idempotencyKey !== false
    const chosen = (keyed && (options.idempotencyKey || headers.get("Idempotency-Key"))) || undefined
    let unsure = chosen?.endsWith(retryParam) ?? false // an attempt has an unknown outcome
    let key = unsure ? chosen!.slice(0, -retryParam.length) : chosen
    if (!safe) headers.delete("Idempotency-Key")
    if (key) headers.set("Idempotency-Key", key)
    new Request(cluster.endpoint + path, { method, headers, body: options.body }) // throws for invalid arguments, which no retry would fix

    let reported: CallError | undefined
    let renewed = signingIn
    for (let failures = 0; ; failures++) {
      if (keyed) {
        key ??= `${randomKey()};t=${Date.now() + cluster.clockOffset}`
        headers.set("Idempotency-Key", unsure ? key + retryParam : key)
      }
      const endpoint = cluster.endpoint
      const result = await withTimeout(signal, cluster.attemptTimeout, (signal) =>
        attempt(cluster, endpoint + path, { method, headers, body: options.body, signal }, safe, unsure, signingIn),
      )
      if (result instanceof Response) return result
      const { error } = result
      if (signingIn) error.outcome = "rejected" // a sign-in has no effect
      if (!unsure || !reported || error.outcome === "unknown") reported = error // a rejection says nothing about earlier attempts
      unsure ||= error.outcome === "unknown"
      if (unsure) reported.outcome = "unknown"
      reported.idempotencyKey = unsure && key?.includes(";t=") ? key + retryParam : key
      if (error.status === 401 && cluster.tokens.renewable && !renewed && !result.noToken) {
        renewed = true
        cluster.tokens.get(true).catch(() => {}) // the next attempt waits for the token
        continue
      }
      if (result.serverTime && !chosen && !unsure) {
        cluster.clockOffset = result.serverTime - Date.now()
        key = undefined
      } else if (result.temporary && (!unsure || safe || keyed)) {
        cluster.failed(endpoint)
      } else {
        throw reported
      }
      await sleep(backoff(failures) + (failures > 0 ? (result.retryAfter ?? 0) : 0), signal)
      if (signal.aborted) throw reported
    }
  })
}

async function attempt(
  cluster: Cluster,
  url: string,
  init: RequestInit & { headers: Headers; signal: AbortSignal },
  safe: boolean,
  unsure: boolean,
  signingIn: boolean,
): Promise<Response | Failure> {
  try {
    const token = signingIn ? "" : await abortable(cluster.tokens.get(false), init.signal)
    if (token) init.headers.set("Authorization", `Bearer ${token}`)
  } catch (cause) {
    if (isSignInRefusal(cluster, cause)) {
      return { error: new CallError("rejected", { status: cause.status, body: cause.body }), temporary: false, noToken: true }
    }
    return { error: new CallError("rejected", { cause }), temporary: true }
  }
  let response: Response
  let body: string
  try {
    // The outcome of a request to a redirect's target would say nothing about this call.
    response = await fetch(url, { ...init, redirect: "manual" })
    body = await response.clone().text()
  } catch (cause) {
    // Node says when it could not connect. Browsers do not say whether they sent anything.
    const refused = (cause as { cause?: { code?: string } }).cause?.code === "ECONNREFUSED"
    return { error: new CallError(refused ? "rejected" : "unknown", { cause }), temporary: true }
  }
  const { status } = response
  const problem = response.headers.get("Holdfast-Problem")
  const failure = (outcome: Outcome, temporary: boolean): Failure => ({
    error: new CallError(outcome, { status, body }),
    temporary,
    retryAfter: 1000 * (Number(response.headers.get("Retry-After")) || 0),
    serverTime: Number(response.headers.get("Holdfast-Time")),
  })
  const temporary = [408, 429, 503].includes(status)
  if (response.headers.get("Holdfast-Source") === "object" && (status !== 503 || response.headers.has("Idempotency-Replayed"))) return response
  if (problem === null) {
    if ([502, 503, 504].includes(status)) return failure("unknown", true)
    if (safe || (status < 500 && !unsure)) return response
    return failure("unknown", temporary) // a Worker or a proxy has failed, or has answered without knowing of the earlier attempt
  }
  if (status === 504 || problem === "idempotency_in_progress") return failure("unknown", true)
  const ranBefore = ["partially_applied", "already_completed", "idempotency_key_expired", "idempotency_key_reused"].includes(problem)
  return status === 500 || ranBefore ? failure("unknown", false) : failure("rejected", temporary)
}

export type SocketState = "connecting" | "open" | "reconnecting" | "closed"

/** A text or binary message. */
export type Data = string | Uint8Array

/** The names of the nodes that serve a socket. A name is "" if it is unknown or not disclosed. */
export interface Nodes {
  gateway: string
  owner: string
}

export interface SocketOptions {
  /** Subprotocols to offer to the class. */
  protocols?: readonly string[]
  /** Milliseconds between heartbeats. Three silent intervals end a connection. Default 5,000. */
  heartbeat?: number
  /** Limits the number of unconfirmed messages. Default 1,024. */
  bufferMessages?: number
  /** Limits their total size, unless there is only one. Default 4 MiB. */
  bufferBytes?: number
}

export interface SocketEvents {
  /** A message from the object. */
  message: Data
  state: SocketState
  /** A connection is established. Unless `resumed`, it begins a new session. */
  open: { resumed: boolean }
  /**
   * The session could not be resumed, and a new one follows. Messages from the object may have been
   * missed. The object may or may not have handled the unconfirmed messages; they are not resent.
   */
  reset: { unconfirmed: Data[] }
  /** A connection or an attempt to connect has failed, and the socket will try again. May be a RefusedError. */
  error: Error
  /** The socket is closed and does not reconnect. If a handshake was refused, the code is 1008 and `error` is set. */
  close: { code: number; reason: string; unconfirmed: Data[]; error?: RefusedError }
  nodes: Nodes
  /** The object has subscribed the socket to a channel. Subscriptions end with their session. */
  subscribed: { channel: string }
  /** If `expelled`, the publisher has done so, and the subscription starts anew if the client is readmitted. */
  unsubscribed: { channel: string; expelled: boolean }
  /** With a history, `offset` is that of the previous publication plus 1, unless a gap lies between them. Otherwise it is 0. */
  publication: { channel: string; offset: number; data: Data }
  /** Publications were missed, because the history was too short, deleted or restored. They continue after `offset`. */
  gap: { channel: string; offset: number }
  /** The whole state of a channel: when the subscription starts, and after each change. */
  value: { channel: string; data: Data }
  presence: { channel: string } & Presence
}

type ChannelEvent = "subscribed" | "unsubscribed" | "publication" | "gap" | "value" | "presence"

/** The events of one subscription, whose publications and states are JSON values of type `T`. */
export interface Channel<T = any> {
  /**
   * Adds a listener, and returns a function that removes it. For a publication or a value, the listener
   * gets the parsed data and then the socket's event. For the others, it gets the socket's event.
   */
  on<Name extends ChannelEvent>(
    name: Name,
    listener: (value: Name extends "publication" | "value" ? T : SocketEvents[Name], event: SocketEvents[Name]) => void,
  ): () => void
}

/** The type of a channel "hand" is also that of "hand/ada". */
type ChannelName<Channels> = Key<Channels> | `${Key<Channels>}/${string}`
type Payload<Channels, Name> = Name extends keyof Channels
  ? Channels[Name]
  : { [Prefix in Key<Channels>]: Name extends `${Prefix}/${string}` ? Channels[Prefix] : never }[Key<Channels>]

/** The connected subscribers of a channel. */
export interface Presence<Info = any> {
  /** The number of subscriptions, whether they are listed or not. */
  count: number
  /** The first 500 listed members by ID. */
  members: { id: string; info: Info }[]
  /** There are further listed members. */
  more?: boolean
}

/** The response to a socket's handshake that the cluster or the application has refused. */
export class RefusedError extends Error {
  override readonly name = "RefusedError"

  constructor(
    /** The HTTP status. */
    readonly status: number,
    /** The runtime's error code, such as "token_invalid", or "" if the application has refused. */
    readonly problem: string,
    /** Up to 4 KiB of the response. An application's body is withheld from origins that the nodes do not trust. */
    readonly body: string,
  ) {
    super(`${status} ${parseError(body).message || body.slice(0, 200)}`.trim())
  }
}

/** Thrown by `send` when the resend buffer is full. The message was not accepted. */
export class BufferFullError extends Error {
  override readonly name = "BufferFullError"
}

const notResumed = "holdfast: the session could not be resumed"

/** Thrown by `send`, `ready` and `flush` on a closed socket, and by a `flush` whose session is reset. */
export class SessionEndedError extends Error {
  override readonly name = "SessionEndedError"
}

interface Outgoing {
  number: number
  data: Data
  bytes: number
  volatile: boolean
}

interface Greeting extends Nodes {
  session: string
  windowMessages: number
  windowBytes: number
  cursors?: boolean
}

/** What a session has received of a subscription. */
interface Subscription {
  cursor: { id: number; epoch: number; offset: number }
  state?: SyncedValue
  presence?: SyncedValue
}

interface SyncedValue {
  /** Valid for one connection. */
  number: number
  data: Data
  /** The bytes of a text, once a delta has needed them. */
  bytes?: Uint8Array
}

/** The state of one connection of a socket. */
interface Connection {
  endpoint: string
  ws?: WebSocket
  greeting?: Greeting
  /** The messages at the front of the buffer that were sent on this connection, and their size. */
  sent: number
  sentBytes: number
  /** Heartbeat intervals without any message, and without an acknowledgement that is due. */
  silent: number
  stalled: number
  timer?: ReturnType<typeof setTimeout>
  refreshTimer?: ReturnType<typeof setTimeout>
}

/** The close code with which a client leaves a connection but keeps its session. */
const closeResuming = 4012
const closeUnauthorized = 3000
const closeRefused = 1008
/** The readyState of a WebSocket during its handshake. */
const handshaking = 0
const temporaryCloses = [1001, 1006, 1011, 1012, 1013, 1014]
const maxHeaderBytes = 18

/**
 * A WebSocket session that outlives its connections. Messages whose handlers write are handled
 * exactly once and in order, and so are the messages that those handlers send.
 */
export class Socket<Channels = AnyChannels> {
  readonly #cluster: Cluster
  readonly #path: string
  readonly #options: Required<SocketOptions>
  readonly #key = randomKey()
  readonly #listeners = new Map<keyof SocketEvents, Set<(value: never) => void>>()

  #state: SocketState = "connecting"
  #nodes: Nodes = { gateway: "", owner: "" }
  #connection: Connection | undefined
  #retryTimer: ReturnType<typeof setTimeout> | undefined
  #failures = 0
  /** An attempt that has ended may have left a session at the object. */
  #reached = false
  /** The last attempt got status 401. */
  #unauthorized = false
  /** The last connection was closed because of its token. */
  #tokenEnded = false
  #closedMessage = "holdfast: the socket is closed"
  /** Multiplies the timeouts. It doubles at each timeout, so that a large message crosses a slow link in the end. */
  #patience = 1

  #session: string | undefined
  #lastReceived = 0
  readonly #subscriptions = new Map<string, Subscription>()
  #lastNumber = 0
  #buffer: Outgoing[] = []
  #bufferBytes = 0
  #unreportedReset = false
  #waiters: { done: () => boolean; flush: boolean; resolve: () => void; reject: (error: Error) => void }[] = []

  /** @internal */
  constructor(cluster: Cluster, path: string, options: SocketOptions) {
    if (!cluster.WebSocket) {
      throw new TypeError("holdfast: there is no global WebSocket: use Node 22 or later, or set the client's WebSocket option")
    }
    this.#cluster = cluster
    this.#path = path
    this.#options = {
      protocols: options.protocols ?? [],
      heartbeat: options.heartbeat ?? 5000,
      bufferMessages: options.bufferMessages ?? 1024,
      bufferBytes: options.bufferBytes ?? 4 << 20,
    }
    void this.#connect(false)
  }

  get state(): SocketState {
    return this.#state
  }

  get nodes(): Nodes {
    return this.#nodes
  }

  /** The base URL of the current connection, or of the next attempt. */
  get endpoint(): string {
    return this.#connection?.endpoint ?? this.#cluster.endpoint
  }

  /** The number of messages that the object has not acknowledged, not counting volatile ones. */
  get unconfirmed(): number {
    return this.#buffer.filter((m) => !m.volatile).length
  }

  /** Adds a listener, and returns a function that removes it. */
  on<Name extends keyof SocketEvents>(name: Name, listener: (value: SocketEvents[Name]) => void): () => void {
    const listeners = this.#listeners.get(name) ?? new Set()
    this.#listeners.set(name, listeners.add(listener))
    return () => void listeners.delete(listener)
  }

  /** Selects the events of the subscription with that name, now and in the future. Only the object can subscribe the socket. */
  channel<Name extends ChannelName<Channels>>(channel: Name): Channel<Payload<Channels, Name>> {
    const parse = (data: Data) => JSON.parse(typeof data === "string" ? data : decoder.decode(data))
    return {
      on: (name, listener) =>
        this.on(name, (event) => event.channel === channel && listener("data" in event ? parse(event.data) : event, event)),
    }
  }

  /**
   * Sends a message, and keeps it until the object acknowledges it. It throws a BufferFullError if
   * too many messages are unconfirmed.
   *
   * A volatile message is never resent. It is dropped, and the result is false, unless it can be
   * sent at once.
   */
  send(message: string | ArrayBuffer | ArrayBufferView, { volatile = false } = {}): boolean {
    if (this.#state === "closed") {
      if (volatile) return false
      throw new SessionEndedError(this.#closedMessage)
    }
    const data = typeof message === "string" ? message : copyBytes(message)
    const bytes = typeof data === "string" ? encoder.encode(data).length : data.length
    const c = this.#connection
    if (volatile && !(c && c.sent === this.#buffer.length && fitsWindow(c, bytes) && this.#hasRoom(bytes))) return false
    if (!this.#hasRoom(bytes)) {
      throw new BufferFullError(`holdfast: ${this.#buffer.length} messages are unconfirmed: wait for ready() before sending more`)
    }
    this.#buffer.push({ number: ++this.#lastNumber, data, bytes, volatile })
    this.#bufferBytes += bytes
    this.#transmit()
    return true
  }

  /** Resolves when the resend buffer has room for a message of the given size. */
  ready(bytes = 1): Promise<void> {
    return this.#wait(() => this.#hasRoom(bytes), false)
  }

  /**
   * Resolves when the object has acknowledged all messages sent so far. It rejects if the session ends
   * first, or if an earlier reset has discarded messages and no listener or `flush` has reported it.
   */
  flush(): Promise<void> {
    if (this.#unreportedReset) {
      this.#unreportedReset = false
      return Promise.reject(new SessionEndedError(notResumed))
    }
    const last = this.#lastNumber
    return this.#wait(() => !this.#buffer.some((m) => !m.volatile && m.number <= last), true)
  }

  /**
   * Ends the session. To be sure that all messages are handled, wait for `flush` first. A socket that has
   * no connection makes one in the background to tell the object.
   */
  close(code = 1000, reason = ""): void {
    if (this.#state === "closed") return
    if ((code !== 1000 && (code < 3000 || code > 4999 || code === closeResuming)) || encoder.encode(reason).length > 123) {
      throw new RangeError("holdfast: want close code 1000 or 3000 to 4999 except 4012, and a reason of at most 123 bytes")
    }
    void this.#leave(this.#connection?.ws, code, reason)
    this.#finish(code, reason)
  }

  /** Sends the Close frame. Closing a WebSocket during its handshake would send none, and leave the session to expire. */
  async #leave(ws: WebSocket | undefined, code: number, reason: string): Promise<void> {
    if (ws && ws.readyState !== handshaking) return ws.close(code, reason)
    if (!ws && !this.#reached) return
    await withTimeout(undefined, this.#cluster.attemptTimeout, async (signal) => {
      ws ??= this.#dial(this.#cluster.endpoint, await abortable(this.#cluster.tokens.get(false), signal), "holdfast.resume")
      await abortable(new Promise((resolve) => (ws!.onopen = ws!.onerror = ws!.onclose = resolve)), signal)
    }).catch(() => {}) // the session then expires
    ws?.close(code, reason)
  }

  #hasRoom(bytes: number): boolean {
    const { length } = this.#buffer
    return length === 0 || (length < this.#options.bufferMessages && this.#bufferBytes + bytes <= this.#options.bufferBytes)
  }

  #wait(done: () => boolean, flush: boolean): Promise<void> {
    if (this.#state === "closed") return Promise.reject(new SessionEndedError(this.#closedMessage))
    return done() ? Promise.resolve() : new Promise((resolve, reject) => this.#waiters.push({ done, flush, resolve, reject }))
  }

  #wake(): void {
    this.#waiters = this.#waiters.filter((w) => !w.done() || void w.resolve())
  }

  #emit<Name extends keyof SocketEvents>(name: Name, value: SocketEvents[Name]): void {
    for (const listener of [...(this.#listeners.get(name) ?? [])]) {
      try {
        listener(value as never)
      } catch (error) {
        queueMicrotask(() => {
          throw error // reported as uncaught, without leaving the socket in an inconsistent state
        })
      }
    }
  }

  #setState(state: SocketState): void {
    if (state === this.#state || this.#state === "closed") return
    this.#state = state
    this.#emit("state", state)
  }

  async #connect(again: boolean): Promise<void> {
    const cluster = this.#cluster
    const c: Connection = { endpoint: cluster.endpoint, sent: 0, sentBytes: 0, silent: 0, stalled: 0 }
    this.#connection = c
    c.timer = setTimeout(() => this.#lost(c, "the handshake timed out"), cluster.attemptTimeout)
    try {
      const token = await cluster.tokens.get(again && (!cluster.tokens.guest || this.#unauthorized || this.#tokenEnded))
      if (c !== this.#connection) return
      this.#tokenEnded = false
      const ws = (c.ws = this.#dial(c.endpoint, token))
      ws.binaryType = "arraybuffer"
      ws.onmessage = (event) => c === this.#connection && this.#receive(c, event.data)
      ws.onclose = (event) => this.#closed(c, event.code, event.reason)
      ws.onerror = () => this.#lost(c, "the connection failed") // Node does not always fire close afterwards
      this.#refreshLater(c, refreshDelay(token))
    } catch (cause) {
      if (c !== this.#connection) return
      if (cause instanceof InvalidHandshake) return this.#finish(closeRefused, cause.message)
      if (isSignInRefusal(cluster, cause)) {
        return this.#finish(closeRefused, cause.message, new RefusedError(cause.status, cause.code, cause.body))
      }
      this.#lost(c, `cannot get a token: ${String(cause)}`, cause)
    }
  }

  #dial(endpoint: string, token: string, ...more: string[]): WebSocket {
    const protocols = [...this.#options.protocols, "holdfast.v2", `holdfast.session.${this.#key}`, "holdfast.refusal", ...more]
    if (token) protocols.push(`holdfast.bearer.${token}`)
    try {
      return new this.#cluster.WebSocket!(endpoint.replace(/^http/, "ws") + this.#path, protocols)
    } catch (error) {
      // For example, a token has a space, or a secure page uses an insecure endpoint. The message may quote the token.
      throw new InvalidHandshake(token ? String(error).replaceAll(token, "(token)") : String(error))
    }
  }

  #refused(c: Connection, status: number, { problem, body }: { problem: string; body: string }): void {
    const error = new RefusedError(status, problem, body)
    const nextToken = status === 401 && this.#cluster.tokens.renewable && !this.#unauthorized && problem !== "token_revoked"
    this.#unauthorized = status === 401
    if (nextToken || status >= 500 || status === 408 || status === 429) return this.#lost(c, error)
    c.ws!.close()
    this.#finish(closeRefused, error.message, error)
  }

  #refreshLater(c: Connection, delay: number): void {
    if (c !== this.#connection || !this.#cluster.tokens.renewable || delay === Infinity) return
    c.refreshTimer = setTimeout(
      async () => {
        try {
          const token = await this.#cluster.tokens.get(true)
          if (c === this.#connection) c.ws!.send(`holdfast.refresh.${token}`) // throws during the handshake
          this.#refreshLater(c, refreshDelay(token))
        } catch {
          this.#refreshLater(c, 1000)
        }
      },
      Math.min(delay, maxDelay),
    )
  }

  #receive(c: Connection, raw: string | ArrayBuffer): void {
    const message = decode(raw)
    if (message?.kind === "R" && !c.greeting) return this.#refused(c, message.number, JSON.parse(message.data as string))
    if (!message || (message.kind === "H") === (c.greeting !== undefined)) {
      c.ws!.close(1000)
      return this.#finish(1002, "the server does not speak holdfast.v2")
    }
    c.silent = 0
    const { kind, number, data } = message
    switch (kind) {
      case "H":
        return this.#opened(c, number, JSON.parse(data as string))
      case "M":
        if (number !== 0 && number <= this.#lastReceived) return // replayed after a resume
        if (number !== 0) this.#lastReceived = number
        this.#patience = 1
        return this.#emit("message", data)
      case "A":
        return this.#acknowledged(c, number)
      case "C":
        return c.ws!.send(`C${number} `)
      case "P":
        this.#failures = 0
        return this.#setNodes(JSON.parse(data as string))
    }
    if (!"SEUVDWX".includes(kind)) return
    this.#patience = 1
    try {
      this.#receiveChannel(c, kind, number, ...splitName(data))
    } catch (cause) {
      this.#lost(c, `invalid message about a channel: ${String(cause)}`, cause) // the next connection gets whole values
    }
  }

  #receiveChannel(c: Connection, kind: string, number: number, channel: string, data: Data): void {
    let s = this.#subscriptions.get(channel)
    // Any listener may close the socket.
    const emit: <Name extends keyof SocketEvents>(name: Name, value: SocketEvents[Name]) => void = (name, value) => {
      if (c === this.#connection) this.#emit(name, value)
    }
    if (kind === "S") {
      const { id, epoch, offset, gap } = JSON.parse(data as string)
      const old = s?.cursor.id
      if (!s || old !== id) this.#subscriptions.set(channel, (s = { cursor: { id, epoch, offset } }))
      s.cursor = { id, epoch, offset }
      if (old !== undefined && old !== id) emit("unsubscribed", { channel, expelled: false })
      if (old !== id) emit("subscribed", { channel })
      if (gap) emit("gap", { channel, offset })
    } else if (kind === "E") {
      const { expelled = false } = JSON.parse(data as string)
      if (this.#subscriptions.delete(channel) || expelled) emit("unsubscribed", { channel, expelled })
    } else if (!s) {
      throw new Error(`there is no subscription "${channel}"`)
    } else if (kind === "U") {
      if (number !== 0 && number !== s.cursor.offset + 1) throw new Error(`offset ${number} of "${channel}" follows ${s.cursor.offset}`)
      s.cursor.offset = Math.max(s.cursor.offset, number)
      emit("publication", { channel, offset: number, data })
    } else {
      const part = kind === "V" || kind === "D" ? "state" : "presence"
      const last = s[part]
      const next = (s[part] = kind === "V" || kind === "W" ? { number, data } : patch(last, number, data as Uint8Array))
      if (last && sameData(last.data, next.data)) return // as after a reconnect
      if (part === "presence") emit("presence", { ...JSON.parse(next.data as string), channel })
      else emit("value", { channel, data: next.data.slice() }) // a listener must not change the base of the next delta
    }
  }

  #sendCursors(c: Connection): void {
    const cursors = [...this.#subscriptions].map(([name, s]) => {
      for (const value of [s.state, s.presence]) if (value) value.number = 0
      return [name, s.cursor]
    })
    c.ws!.send(`O0 ${JSON.stringify(Object.fromEntries(cursors))}`)
  }

  #opened(c: Connection, number: number, greeting: Greeting): void {
    // A number that was already used means that the cluster was restored to an earlier state.
    const resumed = greeting.session === this.#session && (number === 0 || number > this.#lastReceived)
    const reset = !resumed && this.#session !== undefined
    this.#session = greeting.session
    this.#unauthorized = false
    if (!resumed) {
      this.#lastReceived = 0
      this.#subscriptions.clear()
    }
    if (greeting.cursors || this.#subscriptions.size > 0) this.#sendCursors(c)
    const reported = this.#listeners.get("reset")?.size || this.#waiters.some((w) => w.flush)
    const unconfirmed = reset ? this.#discard(notResumed) : undefined
    if (unconfirmed?.length && !reported) this.#unreportedReset = true
    c.greeting = greeting
    clearTimeout(c.timer)
    c.timer = setInterval(() => this.#heartbeat(c), this.#options.heartbeat)
    this.#transmit()
    // Any listener may close the socket.
    if (unconfirmed) this.#emit("reset", { unconfirmed })
    if (c === this.#connection) this.#setNodes(greeting)
    this.#setState("open")
    if (c === this.#connection) this.#emit("open", { resumed })
  }

  #setNodes({ gateway, owner }: Nodes): void {
    if (gateway === this.#nodes.gateway && owner === this.#nodes.owner) return
    this.#nodes = { gateway, owner }
    this.#emit("nodes", this.#nodes)
  }

  /** Counts intervals rather than time, because browsers delay the timers of hidden pages. */
  #heartbeat(c: Connection): void {
    c.stalled = c.sent > 0 ? c.stalled + 1 : 0
    const silent = ++c.silent > 2 * this.#patience
    if (silent || (c.stalled - 1) * this.#options.heartbeat >= this.#cluster.attemptTimeout * this.#patience) {
      this.#patience = Math.min(2 * this.#patience, 32)
      return this.#lost(c, silent ? "no reply to heartbeats" : "no acknowledgement of messages")
    }
    c.ws!.send("P0 ")
  }

  /** Sends buffered messages while the gateway's window has room, so that heartbeats never wait behind them. */
  #transmit(): void {
    const c = this.#connection
    for (let m; c && (m = this.#buffer[c.sent]) && fitsWindow(c, m.bytes); c.sent++) {
      c.sentBytes += m.bytes
      c.ws!.send(encode(m))
    }
  }

  #acknowledged(c: Connection, number: number): void {
    for (; c.sent > 0 && this.#buffer[0]!.number <= number; c.sent--) {
      const { bytes } = this.#buffer.shift()!
      c.sentBytes -= bytes
      this.#bufferBytes -= bytes
    }
    c.stalled = this.#failures = 0
    this.#patience = 1
    this.#transmit()
    this.#wake()
  }

  #closed(c: Connection, code: number, reason: string): void {
    if (c !== this.#connection) return
    this.#tokenEnded = code === closeUnauthorized
    const expired = code === closeUnauthorized && reason !== "token_revoked" && (this.#cluster.tokens.renewable || reason !== "token_expired")
    if (expired || temporaryCloses.includes(code)) return this.#lost(c, `closed with ${code} ${reason}`.trim())
    this.#finish(code, reason)
  }

  /** Abandons a connection and schedules the next attempt. */
  #lost(c: Connection, why: string | RefusedError, cause?: unknown): void {
    if (c !== this.#connection) return
    this.#detach()
    c.ws?.close(closeResuming)
    this.#reached ||= c.ws !== undefined
    this.#cluster.failed(c.endpoint)
    this.#buffer = this.#buffer.filter((m) => !m.volatile)
    this.#bufferBytes = this.#buffer.reduce((sum, m) => sum + m.bytes, 0)
    this.#retryTimer = setTimeout(() => this.#connect(true), backoff(this.#failures++))
    this.#wake()
    this.#emit("error", why instanceof RefusedError ? why : new Error(`holdfast: ${c.endpoint}: ${why}`, { cause }))
    if (this.#session !== undefined) this.#setState("reconnecting")
  }

  #detach(): void {
    clearTimeout(this.#connection?.timer)
    clearTimeout(this.#connection?.refreshTimer)
    clearTimeout(this.#retryTimer)
    this.#connection = undefined
  }

  /** Empties the resend buffer and returns its messages. */
  #discard(why: string): Data[] {
    const unconfirmed = this.#buffer.filter((m) => !m.volatile).map((m) => m.data)
    this.#buffer = []
    this.#bufferBytes = 0
    for (const w of this.#waiters.splice(0)) {
      if (w.flush || this.#state === "closed") w.reject(new SessionEndedError(why))
      else w.resolve()
    }
    return unconfirmed
  }

  /** Closes the socket for good. It sends nothing. */
  #finish(code: number, reason: string, error?: RefusedError): void {
    this.#detach()
    if (reason) this.#closedMessage += `: ${reason}`
    this.#setState("closed")
    this.#emit("close", { code, reason, unconfirmed: this.#discard(this.#closedMessage), ...(error && { error }) })
  }
}

/** The WebSocket constructor has thrown, as it would in every attempt. */
class InvalidHandshake extends Error {}

function fitsWindow(c: Connection, bytes: number): boolean {
  const limits = c.greeting
  return limits !== undefined && (c.sent === 0 || (c.sent < limits.windowMessages && c.sentBytes + bytes <= limits.windowBytes))
}

const encoder = new TextEncoder()

function copyBytes(data: ArrayBuffer | ArrayBufferView): Uint8Array {
  return (ArrayBuffer.isView(data) ? new Uint8Array(data.buffer, data.byteOffset, data.byteLength) : new Uint8Array(data)).slice()
}

function encode({ number, data }: Outgoing): string | Uint8Array {
  const header = `M${number} `
  if (typeof data === "string") return header + data
  const bytes = new Uint8Array(header.length + data.length)
  encoder.encodeInto(header, bytes)
  bytes.set(data, header.length)
  return bytes
}

function decode(raw: string | ArrayBuffer): { kind: string; number: number; data: Data } | undefined {
  const message = typeof raw === "string" ? raw : new Uint8Array(raw)
  const start = message.slice(0, maxHeaderBytes)
  const header = /^([A-Z])(\d+) /.exec(typeof start === "string" ? start : String.fromCharCode(...start))
  return header ? { kind: header[1]!, number: Number(header[2]), data: message.slice(header[0].length) } : undefined
}

/** It keeps a leading byte order mark, as a WebSocket does. */
const decoder = new TextDecoder("utf-8", { ignoreBOM: true })

/** Splits the payload of a message about a subscription into its name and the rest. */
function splitName(data: Data): [string, Data] {
  const end = typeof data === "string" ? data.indexOf("\n") : data.indexOf(10)
  if (end < 0) throw new Error("the name of the subscription is missing")
  return [typeof data === "string" ? data.slice(0, end) : decoder.decode(data.subarray(0, end)), data.slice(end + 1)]
}

function sameData(a: Data, b: Data): boolean {
  if (typeof a === "string" || typeof b === "string") return a === b
  return a.length === b.length && a.every((byte, i) => byte === b[i])
}

function patch(base: SyncedValue | undefined, number: number, delta: Uint8Array): SyncedValue {
  if (!base?.number || number !== base.number + 1) throw new Error(`delta ${number} does not follow value ${base?.number ?? 0}`)
  if (typeof base.data !== "string") return { number, data: applyDelta(base.data, delta) }
  const bytes = applyDelta(base.bytes ?? encoder.encode(base.data), delta)
  return { number, data: decoder.decode(bytes), bytes }
}

const deltaDigits = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ_abcdefghijklmnopqrstuvwxyz~"
const maxValueBytes = 8 << 20

/**
 * Applies a delta in the Fossil format: https://fossil-scm.org/home/doc/tip/www/delta_format.wiki.
 * It throws if the delta is malformed, or if the result does not have its checksum.
 * @internal
 */
export function applyDelta(base: Uint8Array, delta: Uint8Array): Uint8Array {
  let at = 0
  // Reads a number in base 64, and the character that follows it.
  const next = (): [number, string] => {
    for (let value = 0, first = at; at < delta.length; ) {
      const character = String.fromCharCode(delta[at++]!)
      const digit = deltaDigits.indexOf(character)
      if (digit < 0 && at - 1 > first) return [value, character]
      if (digit < 0 || (value = value * 64 + digit) > 0xffffffff) break
    }
    throw new Error("malformed number in a delta")
  }
  const [size, newline] = next()
  if (newline !== "\n" || size > maxValueBytes) throw new Error("malformed header of a delta")
  const result = new Uint8Array(size)
  for (let filled = 0; ; ) {
    const [count, command] = next()
    if (command === ";") {
      if (filled !== size || count !== checksum(result)) throw new Error("a delta does not match its base")
      return result
    }
    const [from, comma] = command === "@" ? next() : [at, ","]
    const part = (command === "@" ? base : delta).subarray(from, from + count)
    if (!"@:".includes(command) || comma !== "," || part.length < count || filled + count > size) throw new Error("malformed command in a delta")
    if (command === ":") at += count
    result.set(part, filled)
    filled += count
  }
}

/** The sum of the big-endian 32-bit words, the last padded with zeros. */
function checksum(bytes: Uint8Array): number {
  let sum = 0
  for (let i = 0; i < bytes.length; i++) sum = (sum + (bytes[i]! << (24 - 8 * (i & 3)))) | 0
  return sum >>> 0
}
