// Tests the socket against a scripted server, in virtual time. TestClientProtocol in cmd/holdfast
// tests it against real nodes.
import assert from "node:assert/strict"
import { once } from "node:events"
import { createServer } from "node:http"
import { test } from "node:test"

import { BufferFullError, Client, RefusedError, SessionEndedError } from "./client.js"

/** Connects a socket to fake WebSockets, and records its events. */
async function setup(t, clientOptions = {}, socketOptions = {}, guestSecret = undefined) {
  t.mock.timers.enable({ apis: ["setTimeout", "setInterval", "Date"] })
  const connections = []
  class FakeWebSocket {
    sent = []
    readyState = 0
    constructor(url, protocols) {
      Object.assign(this, { url, protocols })
      connections.push(this)
    }
    send(data) {
      this.sent.push(data)
    }
    close(code) {
      this.closedWith = code
    }
    receive(...messages) {
      for (const data of messages) this.onmessage({ data })
    }
    open() {
      this.readyState = 1
      this.onopen?.()
    }
    refuse(status, problem, message) {
      this.open()
      this.receive(`R${status} ${JSON.stringify({ problem, body: JSON.stringify({ error: { message } }) })}`)
    }
    hello(session, number = 0) {
      this.open()
      this.receive(`H${number} ${JSON.stringify({ session, windowMessages: 2, windowBytes: 100, gateway: "", owner: "" })}`)
    }
  }
  const client = new Client({ endpoints: ["http://a", "https://b"], WebSocket: FakeWebSocket, ...clientOptions })
  if (guestSecret) await client.signInAsGuest(guestSecret)
  const socket = client.object("Room", "r 1").connect("?x=1", socketOptions)
  const events = []
  const unlisten = {}
  for (const name of ["message", "state", "reset", "close"]) unlisten[name] = socket.on(name, (value) => events.push(value))
  const advance = async (ms) => {
    for (let passed = 0; passed <= ms; passed += 50) {
      await new Promise(setImmediate)
      if (passed < ms) t.mock.timers.tick(50)
    }
    return connections.at(-1)
  }
  return { client, socket, events, unlisten, advance, first: await advance(0) }
}

test("resends within the window, and drops replayed messages", async (t) => {
  const { socket, events, advance, first } = await setup(t)
  assert.equal(socket.send("lost", { volatile: true }), false)
  socket.send("a")
  first.hello("s", 1)
  assert.equal(socket.send("v", { volatile: true }), true)
  socket.send("b")
  assert.deepEqual(first.sent, ["M1 a", "M2 v"])
  first.receive("M5 five", "M0 tick", "C5 ")
  assert.equal(first.sent.at(-1), "C5 ")
  first.onclose({ code: 1012, reason: "" })
  first.receive("M6 stale")

  const second = await advance(100)
  assert.deepEqual([first.url, second.url], ["ws://a/objects/Room/r%201?x=1", "wss://b/objects/Room/r%201?x=1"])
  assert.deepEqual(second.protocols, first.protocols)
  second.hello("s", 7)
  assert.deepEqual(second.sent, ["M1 a", "M3 b"])
  const flushed = socket.flush()
  second.receive("M5 five", "M6 six", "Z1 unknown kind", "A3 ")
  await flushed
  assert.deepEqual(events, ["open", "five", "tick", "reconnecting", "open", "six"])
})

for (const [name, session, number] of [["expired", "other", 9], ["restored from a backup", "s", 3]]) {
  test(`reports a session that was ${name}`, async (t) => {
    const { socket, events, advance, first } = await setup(t)
    first.hello("s", 1)
    socket.send("confirmed")
    socket.send("doubtful")
    first.receive("M5 old", "A1 ")
    const flushed = assert.rejects(socket.flush(), SessionEndedError)
    first.onerror()
    const second = await advance(100)
    second.hello(session, number)
    second.receive("M4 new")
    await flushed
    assert.deepEqual(second.sent, [])
    assert.deepEqual(events, ["open", "old", "reconnecting", { unconfirmed: ["doubtful"] }, "open", "new"])
  })
}

test("limits the resend buffer", async (t) => {
  const { socket, first } = await setup(t, {}, { bufferMessages: 2, bufferBytes: 10 })
  socket.send("larger than the whole buffer")
  assert.throws(() => socket.send("a"), BufferFullError)
  const ready = socket.ready()
  first.hello("s")
  first.receive("A1 ")
  await ready
  socket.send("a")
  socket.send("b")
  assert.throws(() => socket.send("c"), BufferFullError)
})

test("does not reconnect after the object has closed the socket", async (t) => {
  const { socket, events, advance, first } = await setup(t)
  first.hello("s")
  socket.send("a")
  first.onclose({ code: 4000, reason: "bye" })
  assert.equal(await advance(20_000), first)
  assert.deepEqual(events, ["open", "closed", { code: 4000, reason: "bye", unconfirmed: ["a"] }])
  assert.throws(() => socket.send("b"), SessionEndedError)
})

test("reports refusals, and stops at a permanent one", async (t) => {
  const { socket, events, advance, first } = await setup(t)
  const errors = []
  socket.on("error", (error) => errors.push(error))
  socket.send("a")
  const flushed = assert.rejects(socket.flush(), /404 Unknown class/)
  first.refuse(503, "not_owner", "Try again.")
  const second = await advance(100)
  second.refuse(404, "unknown_class", "Unknown class.")
  assert.equal(await advance(20_000), second)
  await flushed
  const { code, error, unconfirmed } = events.at(-1)
  assert.ok(error instanceof RefusedError)
  assert.deepEqual([errors.map((e) => e.problem), code, error.problem, unconfirmed], [["not_owner"], 1008, "unknown_class", ["a"]])
})

test("tries one new token after status 401", async (t) => {
  const { socket, advance, first } = await setup(t, { token: () => `${Math.random()}` })
  first.refuse(401, "token_invalid", "")
  const second = await advance(100)
  assert.notEqual(second, first)
  second.refuse(401, "token_invalid", "")
  assert.equal(socket.state, "closed")
})

test("sends its Close frame when it is closed during the handshake", async (t) => {
  const { socket, events, advance, first } = await setup(t)
  socket.close(4000)
  assert.deepEqual([socket.state, first.closedWith], ["closed", undefined])
  first.hello("s")
  await advance(0)
  assert.deepEqual([first.closedWith, events.length], [4000, 2])
})

test("ends its session when it is closed between two connections", async (t) => {
  const { socket, advance, first } = await setup(t)
  first.hello("s")
  first.onerror()
  socket.close()
  const last = await advance(0)
  last.open()
  assert.equal(await advance(20_000), last)
  assert.deepEqual([last.protocols, last.closedWith], [[...first.protocols, "holdfast.resume"], 1000])
})

test("leaves a silent connection without ending the session", async (t) => {
  const { advance, first } = await setup(t, {}, { heartbeat: 1000 })
  first.hello("s")
  assert.equal(await advance(2900), first)
  assert.notEqual(await advance(300), first)
  assert.deepEqual([first.sent, first.closedWith], [["P0 ", "P0 "], 4012])
})

test("leaves a gateway that answers heartbeats but acknowledges nothing", async (t) => {
  const { socket, advance, first } = await setup(t, {}, { heartbeat: 1000 })
  first.hello("s")
  socket.send("a")
  let seconds = 0
  for (; first.closedWith === undefined && seconds < 60; seconds++) {
    first.receive(`P0 {"gateway":"g","owner":""}`)
    await advance(1000)
  }
  assert.deepEqual([seconds, socket.nodes], [11, { gateway: "g", owner: "" }])
})

test("replaces the token before it expires and before reconnecting", async (t) => {
  const issued = []
  const token = () => {
    issued.push(`h.${btoa(JSON.stringify({ exp: Date.now() / 1000 + 10 }))}.${issued.length}`)
    return issued.at(-1)
  }
  const { events, advance, first } = await setup(t, { token }, { heartbeat: 60_000 })
  first.hello("s")
  await advance(9000)
  assert.deepEqual([first.protocols.at(-1), first.sent], [`holdfast.bearer.${issued[0]}`, [`holdfast.refresh.${issued[1]}`]])
  first.onclose({ code: 3000, reason: "token_expired" })
  const second = await advance(100)
  assert.equal(second.protocols.at(-1), `holdfast.bearer.${issued[2]}`)
  second.hello("s")
  second.onclose({ code: 3000, reason: "token_revoked" })
  assert.equal(events.at(-1).reason, "token_revoked")
})

test("does not mistake the rejection of a redirect's target for its own", async (t) => {
  const paths = []
  const server = createServer((request, response) => {
    paths.push(request.url)
    if (request.url === "/missing") response.writeHead(404, { "Holdfast-Problem": "not_found" }).end()
    else response.writeHead(303, { Location: "/missing" }).end()
  })
  await once(server.listen(0, "127.0.0.1"), "listening")
  t.after(() => server.close().closeAllConnections())
  const client = new Client({ endpoints: [`http://127.0.0.1:${server.address().port}`] })
  await assert.rejects(client.object("Form", "a").call("submit"), (error) => error.status === 303 && error.outcome !== "rejected")
  assert.deepEqual(paths, ["/objects/Form/a/submit"])
})

test("a failed connection names the address and the reason", async (t) => {
  const cause = Object.assign(new Error("connect ECONNREFUSED 10.0.0.1:80"), { code: "ECONNREFUSED" })
  t.mock.method(globalThis, "fetch", () => Promise.reject(new TypeError("fetch failed", { cause })))
  const object = new Client({ endpoints: ["http://a"], timeout: 50 }).object("Form", "a")
  await assert.rejects(object.call("submit"), { outcome: "rejected", message: `TypeError: fetch failed: ${cause.message}` })
})

test("flush reports a reset that had no listener", async (t) => {
  const { socket, advance, first, unlisten } = await setup(t)
  unlisten.reset()
  first.hello("s", 1)
  socket.send("a")
  first.onclose({ code: 1006, reason: "" })
  const second = await advance(100)
  second.hello("other", 1)
  await assert.rejects(socket.flush(), /could not be resumed/)
  await socket.flush()
})

test("follows subscriptions across connections, and drops them with the session", async (t) => {
  const { socket, advance, first } = await setup(t)
  const seen = []
  for (const name of ["subscribed", "unsubscribed", "publication", "gap", "value", "presence"]) {
    socket.on(name, ({ channel, ...rest }) => seen.push([name, channel, ...Object.values(rest)].join(" ")))
  }
  const start = (name, id, offset, gap) => `S0 ${name}\n${JSON.stringify({ id, epoch: 7, offset, gap })}`
  first.hello("s")
  first.receive(start("chat", 1, 4), "U5 chat\nfive", "U0 chat\ntyping", "V1 chat\nworld", start("team", 2, 0), 'W1 team\n{"count":2}')
  first.receive("U7 chat\nan offset is missing")
  assert.equal(first.closedWith, 4012)

  const second = await advance(200)
  second.hello("s")
  assert.deepEqual(second.sent, ['O0 {"chat":{"id":1,"epoch":7,"offset":5},"team":{"id":2,"epoch":7,"offset":0}}'])
  second.receive(start("chat", 1, 8, true), "V9 chat\nworld", "U9 chat\nnine", 'E0 team\n{"expelled":true}', start("chat", 3, 0))
  assert.deepEqual(seen, [
    ...["subscribed chat", "publication chat 5 five", "publication chat 0 typing", "value chat world", "subscribed team", "presence team 2"],
    ...["gap chat 8", "publication chat 9 nine", "unsubscribed team true", "unsubscribed chat false", "subscribed chat"],
  ])

  second.onclose({ code: 1012, reason: "" })
  const third = await advance(500)
  third.hello("another")
  assert.deepEqual(third.sent, [])
  socket.close()
})

test("gives the listeners of a channel only its events, with parsed data", async (t) => {
  const { socket, first } = await setup(t)
  const seen = []
  const chat = socket.channel("chat")
  const unlisten = chat.on("publication", (line, { offset }) => seen.push([line, offset]))
  chat.on("value", (state) => seen.push(state))
  chat.on("presence", ({ count }) => seen.push(count))
  first.hello("s")
  first.receive('S0 chat\n{"id":1,"epoch":7,"offset":0}', 'S0 raw\n{"id":2,"epoch":7,"offset":0}', "U1 raw\nnot JSON")
  first.receive('U1 chat\n{"text":"hi"}', new TextEncoder().encode('V1 chat\n["é"]').buffer, 'W1 chat\n{"count":2}')
  unlisten()
  first.receive("U2 chat\n{}")
  assert.deepEqual(seen, [[{ text: "hi" }, 1], ["é"], 2])
  socket.close()
})

/** Replaces fetch with a node at which guests sign in. `answers` overrides the next responses. */
function fakeSignIn(t, answers = []) {
  const requests = []
  t.mock.method(globalThis, "fetch", async (url, { body, headers }) => {
    if (!url.endsWith("/holdfast/guest")) return Response.json(`${url} ${headers.get("Authorization")} ${headers.get("Idempotency-Key")}`)
    requests.push({ url, ...JSON.parse(body) })
    const [status, code] = answers.shift() ?? []
    if (status) return Response.json({ error: { code } }, { status, headers: { "Holdfast-Problem": code } })
    const iat = Math.floor(Date.now() / 1000)
    return Response.json({ subject: "guest:x", token: `${requests.length}.${btoa(JSON.stringify({ iat, exp: iat + 10 }))}.s` })
  })
  return requests
}

test("a guest keeps its secret, and retries at the next endpoint", async (t) => {
  const requests = fakeSignIn(t, [[429, "rate_limited"]])
  const client = new Client({ endpoints: ["http://a", "http://b"] })
  const stored = new Map()
  const storage = { getItem: (key) => stored.get(key) ?? null, setItem: (key, value) => stored.set(key, value) }
  Object.defineProperty(globalThis, "localStorage", { value: undefined, configurable: true })
  await assert.rejects(client.signInAsGuest(), /pass a secret/)
  Object.defineProperty(globalThis, "localStorage", { value: storage, configurable: true })
  assert.deepEqual(await client.signInAsGuest(), { subject: "guest:x" })
  assert.match(await (await client.fetch("/link", { method: "POST" })).json(), /^http:\/\/b\/link Bearer 2\.\S+ null$/)
  await client.signInAsGuest()
  assert.deepEqual(requests.map((r) => r.url[7] + r.secret), ["a", "b", "b"].map((node) => node + stored.get("holdfast.guest")))
  assert.match(requests[0].secret, /^[0-9a-f]{48}$/)
})

test("a guest's socket reuses and renews its token, and stops when the guest is revoked", async (t) => {
  const answers = []
  const requests = fakeSignIn(t, answers)
  const { client, events, advance, first } = await setup(t, {}, { heartbeat: 60_000 }, "secret")
  const tokenOf = (connection) => connection.protocols.at(-1).slice("holdfast.bearer.".length)
  first.hello("s")
  first.onclose({ code: 1012, reason: "" })
  const second = await advance(200)
  second.hello("s")
  assert.notEqual(second, first)
  assert.equal(tokenOf(second), tokenOf(first))
  await advance(8500)
  assert.match(second.sent.at(-1), /^holdfast\.refresh\.2\./)
  assert.equal(requests[1].token, tokenOf(first))
  answers.push([401, "token_revoked"], [401, "token_revoked"])
  second.onclose({ code: 3000, reason: "token_expired" })
  await advance(500)
  assert.equal(events.at(-1).error.problem, "token_revoked")
  await assert.rejects(client.object("A", "a").call("m"), { outcome: "rejected", code: "token_revoked" })
  assert.equal(requests.length, 4)
})
