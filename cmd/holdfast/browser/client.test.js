// The client library against a real node, for what only a browser shows.

import assert from "node:assert/strict"
import { execFileSync } from "node:child_process"
import { createHmac, randomBytes } from "node:crypto"
import { mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { test } from "node:test"
import { fileURLToPath } from "node:url"
import { launchBrowser, newUser } from "./browser.js"
import { binary, startCluster, until } from "./cluster.js"

const issuer = "https://login.test"

function sign(secret, sub) {
  const claims = { iss: issuer, aud: "rooms", sub, exp: Math.floor(Date.now() / 1000) + 3600 }
  const text = [{ alg: "HS256", typ: "JWT" }, claims].map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".")
  return `${text}.${createHmac("sha256", secret).update(text).digest("base64url")}`
}

test("the client library in a browser", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-client-"))
  t.after(() => rmSync(directory, { recursive: true }))
  const [bundle, secretFile, rules] = ["rooms.bundle", "secret", "rules.json"].map((name) => join(directory, name))
  const secret = randomBytes(32).toString("hex")
  writeFileSync(secretFile, secret, { mode: 0o600 })
  writeFileSync(rules, JSON.stringify({ rules: [{ class: "*", name: "{sub}" }] }), { mode: 0o600 })
  execFileSync(binary, ["build", fileURLToPath(new URL("client-project", import.meta.url)), "--output", bundle], { stdio: "pipe" })
  const { nodes: [node], stop } = await startCluster({
    size: 1,
    flags: ["--script", bundle, "--auth", "jwt", "--auth-issuer", issuer, "--auth-audience", "rooms", "--auth-secret-file", secretFile, "--auth-rules", rules],
  })
  t.after(stop)
  const browser = await launchBrowser()
  t.after(() => browser.close())
  const page = await newUser(browser)
  await page.goto(`${node.url}/holdfast/client.js`)
  await page.evaluate(async () => {
    window.holdfast = await import("/holdfast/client.js")
    // The sockets of the page, so that a test can count them and break them.
    window.sockets = []
    window.WebSocket = class extends WebSocket {
      constructor(...args) {
        super(...args)
        sockets.push(this)
      }
    }
  })

  const ann = sign(secret, "ann")
  for (const [what, token, object, want] of [
    ["a bad token", sign("x".repeat(64), "ann"), "Room/ann/", { status: 401, problem: "token_invalid", attempts: 2 }],
    ["no permission", ann, "Room/bob/", { status: 403, problem: "forbidden", attempts: 1 }],
    ["a misspelled class", ann, "Rooom/ann/", { status: 404, problem: "unknown_class", attempts: 1 }],
    ["the object's refusal", ann, "Room/ann/full", { status: 409, problem: "", attempts: 1, reason: /The room is full/ }],
    ["a token that is no subprotocol", `Bearer ${ann}`, "Room/ann/", { attempts: 0, reason: /SyntaxError.*\(token\)/ }],
  ]) {
    await t.test(`a socket stops at ${what}`, async () => {
      const got = await page.evaluate(([token, [className, name, path]]) => new Promise((resolve) => {
        sockets.length = 0
        const socket = new holdfast.Client({ token: () => token }).object(className, name).connect(path)
        let errors = 0
        socket.on("error", () => ++errors > 2 && socket.close(1000, "it keeps trying"))
        socket.on("close", ({ reason, error }) => resolve({ reason, status: error?.status, problem: error?.problem, attempts: sockets.length }))
      }), [token, object.split("/")])
      assert.match(got.reason, want.reason ?? new RegExp(`^${want.status} \\w`))
      assert.deepEqual([got.status, got.problem, got.attempts], [want.status, want.problem, want.attempts])
    })
  }

  await t.test("a socket reports a temporary failure and tries again", async () => {
    const problems = await page.evaluate((token) => new Promise((resolve) => {
      const socket = new holdfast.Client({ token }).object("Room", "ann").connect("throw")
      const problems = []
      socket.on("error", ({ problem }) => problems.push(problem) === 2 && socket.close())
      socket.on("close", () => resolve(problems))
    }), ann)
    assert.deepEqual(problems, ["uncaught_exception", "uncaught_exception"])
  })

  await t.test("a call tells the application's refusal from an error of the runtime", async () => {
    const outcomes = await page.evaluate((token) => {
      const room = new holdfast.Client({ token }).object("Room", "ann")
      return Promise.all(["full", "throw"].map((path) => room.call(path).catch((error) => error.outcome)))
    }, ann)
    assert.deepEqual(outcomes, ["failed", "unknown"])
  })

  // A session that expires instead is closed with 1006.
  for (const when of ["connecting", "reconnecting"]) {
    await t.test(`close() while ${when} ends the session`, async () => {
      const token = sign(secret, when)
      await page.evaluate(async ([token, when]) => {
        sockets.length = 0
        const socket = new holdfast.Client({ token }).object("Room", when).connect()
        if (when === "reconnecting") {
          socket.on("open", () => sockets[0].onerror())
          socket.on("error", () => socket.close())
          return
        }
        while (sockets.length === 0) await null
        // A synchronous request keeps the page from seeing that the object has accepted the socket.
        for (const request = new XMLHttpRequest(); !request.responseText.includes("open"); request.send()) {
          request.open("GET", `/objects/Room/${when}/events`, false)
          request.setRequestHeader("Authorization", `Bearer ${token}`)
        }
        if (sockets[0].readyState !== WebSocket.CONNECTING) throw new Error("the handshake has finished")
        socket.close()
      }, [token, when])
      const events = await until("the socket has closed", async () => {
        const events = await (await fetch(`${node.url}/objects/Room/${when}/events`, { headers: { Authorization: `Bearer ${token}` } })).json()
        return events.length > 1 && events
      })
      assert.deepEqual(events, ["open", 1000])
    })
  }

  await t.test("a message without a handler closes the socket and stays unconfirmed", async () => {
    const closed = await page.evaluate((token) => new Promise((resolve) => {
      const socket = new holdfast.Client({ token }).object("Room", "ann").connect()
      socket.on("close", resolve)
      socket.send("hello")
      socket.flush().then(() => socket.close(), () => {})
    }), ann)
    assert.deepEqual([closed.code, closed.unconfirmed], [1003, ["hello"]])
  })
  assert.deepEqual(page.problems, [])
})
