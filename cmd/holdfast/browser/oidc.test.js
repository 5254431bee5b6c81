import assert from "node:assert/strict"
import { execFileSync } from "node:child_process"
import { mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { test } from "node:test"
import { launchBrowser, newUser } from "./browser.js"
import { startCluster, until } from "./cluster.js"
import { startProviderAndApp } from "./oidc.js"

const audience = "urn:example:chat"

/** Returns the flags of nodes that serve TLS and give each user the chat room with the user's name. */
function nodeFlags(t, issuer, app) {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-oidc-"))
  t.after(() => rmSync(directory, { recursive: true }))
  const [cert, key, rules] = ["tls.crt", "tls.key", "rules.json"].map((name) => join(directory, name))
  const request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1 -subj /CN=127.0.0.1"
  execFileSync("openssl", [...request.split(" "), "-out", cert, "-keyout", key], { stdio: "pipe" })
  writeFileSync(rules, JSON.stringify({ rules: [{ class: "ChatRoom", name: "{sub}" }] }))
  return [
    "--http-cert", cert, "--http-key", key, "--origin", app, "--log-level", "debug", "--shards", "4",
    "--auth", "jwt", "--auth-issuer", issuer, "--auth-audience", audience, "--auth-rules", rules,
  ]
}

const roomURL = (node, room) => `${node.url.replace("http:", "https:")}/objects/ChatRoom/${room}`

test("a page on another origin signs in with OpenID Connect and uses a socket over TLS", async (t) => {
  const { issuer, app, rotateKey } = await startProviderAndApp(t, audience)
  const starting = startCluster({ flags: nodeFlags(t, issuer, app) })
  t.after(async () => (await starting).stop())
  const browser = await launchBrowser()
  t.after(() => browser.close())
  const page = await newUser(browser, { ignoreHTTPSErrors: true })

  await page.goto(app, { waitUntil: "commit" })
  await page.locator("[name=login]").fill("alice")
  await page.locator("[name=password]").fill("any")
  await page.getByRole("button", { name: "Sign-in" }).click()
  await page.getByRole("button", { name: "Continue" }).click()
  await page.getByText("Signed in").waitFor()
  const { nodes } = await starting

  const renewToken = () => page.evaluate(() => app.renewToken())
  const get = (node, room, token) => page.evaluate(([url, token]) => app.get(url, token), [`${roomURL(node, room)}/messages`, token])
  const open = (node, room) =>
    page.evaluate(([name, url]) => app.open(name, url), [`${node.name}/${room}`, roomURL(node, room).replace("https:", "wss:")])
  const send = (node, data) => page.evaluate(([name, data]) => app.sockets[name].socket.send(data), [`${node.name}/alice`, data])
  const stateOf = (node) => page.evaluate((name) => ({ ...app.sockets[name], socket: null }), `${node.name}/alice`)
  /** Sends a message under a false name, and checks that it comes back as alice's. */
  const chat = async (node, text) => {
    await send(node, JSON.stringify({ type: "chat", username: "mallory", text }))
    const { username, code } = await until(`"${text}" has arrived`, async () => {
      const { messages, closed } = await stateOf(node)
      return closed ?? messages.find((message) => message.text === text)
    })
    assert.deepEqual({ username, code }, { username: "alice", code: undefined })
  }
  const running = () => nodes.filter((node) => node.running)
  const tokens = [await renewToken()]

  await t.test("the user reaches her own room at every node", async () => {
    for (const node of nodes) {
      await until(`${node.name} accepts the socket`, () => open(node, "alice"))
      await chat(node, `hello from ${node.name}`)
    }
  })

  await t.test("another user's room is refused", async () => {
    const [forbidden, anonymous] = [await get(nodes[0], "bob"), await get(nodes[0], "alice", "")]
    assert.deepEqual([forbidden.status, forbidden.body.error.code], [403, "forbidden"])
    assert.deepEqual([anonymous.status, anonymous.body.error.code], [401, "unauthenticated"])
    assert.equal(await open(nodes[0], "bob"), false)
  })

  await t.test("the identity survives a failover", async () => {
    const owner = await until("the room has an owner", async () => {
      const location = await (await fetch(`${nodes[0].adminURL}/api/v1/object/location?missing=ok&class=ChatRoom&name=alice`)).json()
      return nodes.find((node) => node.name === location.owner)
    })
    await owner.kill()
    for (const node of running()) await chat(node, `${node.name} after the failover`)
  })

  await t.test("the identity survives a rotation of the signing key", async () => {
    const keyID = rotateKey()
    const token = await renewToken()
    tokens.push(token)
    assert.equal(JSON.parse(Buffer.from(token.split(".")[0], "base64url")).kid, keyID)
    for (const node of running()) {
      await until(`${node.name} has fetched the new key`, async () => (await get(node, "alice")).status === 200)
      assert.equal((await get(node, "alice", tokens[0])).body.error?.code, "token_invalid")
      await chat(node, `${node.name} with the old token`)
      await send(node, `holdfast.refresh.${token}`)
      await chat(node, `${node.name} with the new token`)
    }
  })

  await t.test("a revocation disconnects the user from every node", async () => {
    await until("the revocation is stored", async () => {
      const response = await fetch(`${running()[0].adminURL}/api/v1/revocations?subject=alice`, { method: "POST" })
      return response.ok
    })
    for (const node of running()) {
      const closed = await until(`${node.name} has closed the socket`, async () => (await stateOf(node)).closed)
      assert.deepEqual(closed, { code: 3000, reason: "token_revoked" })
      assert.equal((await get(node, "alice")).body.error?.code, "token_revoked")
      assert.equal(await open(node, "alice"), false)
    }
  })

  for (const node of nodes) {
    assert.ok(!tokens.some((token) => node.log.includes(token.split(".")[2])), `the log of ${node.name} has a token`)
  }
  assert.deepEqual(page.problems, [])
})
