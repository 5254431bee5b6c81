// Operators use the admin console on three real nodes, and under holdfast dev. The tests share the
// cluster and run in order. Times are printed but not asserted, because they depend on the machine.

import assert from "node:assert/strict"
import { spawn } from "node:child_process"
import { once } from "node:events"
import { mkdtempSync, readFileSync, rmSync } from "node:fs"
import { get } from "node:http"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { after, before, test } from "node:test"
import { checkAccessibility, launchBrowser, newUser, screenshot } from "./browser.js"
import { binary, until } from "./cluster.js"
import { copyProject, signIn, startConsoleCluster, startTraffic, tokens } from "./console.js"

const markup = `"><img src=x onerror=pwned=1><script>pwned=1</script>`
// The name also has the syntax of URLs, and a character that would reverse the text after it.
const hostile = `${markup}/../?&name=x#%00\u202egpj.exe`
const shown = hostile.replace("\u202e", "\\u{202e}")
const viewport = { width: 1360, height: 1040 }

let cluster, browser, stopTraffic, alice, victor

const addItem = (url, cart, item) => until(`${cart} has the item`, async () =>
  (await fetch(`${url}/objects/Cart/${encodeURIComponent(cart)}/add`, { method: "POST", body: item })).ok)

before(async () => {
  await Promise.all([startConsoleCluster().then((c) => (cluster = c)), launchBrowser().then((b) => (browser = b))])
  await cluster.deploy(markup)
  for (const cart of ["ada", "grace", hostile]) await addItem(cluster.nodes[1].url, cart, markup)
  stopTraffic = startTraffic(cluster.nodes, { clients: 2, pause: 50 })
  alice = await newUser(browser, { colorScheme: "light", viewport })
  victor = await newUser(browser, { colorScheme: "dark", viewport })
})

after(() => Promise.all([stopTraffic?.(), browser?.close(), cluster?.stop()]))

const button = (page, name) => page.getByRole("button", { name, exact: true })
const visit = (page, name) => page.getByRole("navigation").getByRole("link", { name }).click()

/**
 * Waits until an element contains a string or matches a pattern. If the page reports a failed request
 * instead, as it can after an election on a slow machine, it calls retry.
 */
function shows(page, selector, want, retry) {
  return until(`${selector} shows ${want}`, async () => {
    const texts = await page.locator(selector).allTextContents()
    if (texts.some((text) => (want instanceof RegExp ? want.test(text) : text.includes(want)))) return true
    const failed = () => document.querySelector("#page .notice.bad") !== null && !/(Loading|Running)…/.test(document.body.textContent)
    if (retry && (await page.evaluate(failed))) await retry()
    throw new Error(`it shows ${JSON.stringify(texts)}`) // becomes the cause of a timeout
  })
}

/** Checks the page as it is now, and saves a screenshot. */
async function review(page, name) {
  await screenshot(page, `console-${name}`)
  await until("the page is accessible", () => checkAccessibility(page).then(() => true)) // an update during the check can confuse it
  assert.deepEqual(page.problems, [])
  assert.deepEqual(await page.evaluate(() => ({
    pwned: "pwned" in window,
    injected: document.querySelectorAll("#page img, #page script, dialog img").length,
    overflows: document.documentElement.scrollWidth > innerWidth,
  })), { pwned: false, injected: 0, overflows: false })
}

async function openCart(page, name) {
  const search = () => button(page, "Search").click()
  await visit(page, "Objects")
  await shows(page, "#class", "shop/Cart", () => page.reload())
  await page.getByLabel("Class").selectOption("shop/Cart")
  await shows(page, ".object-list a", "grace", search)
  await page.locator(".object-list").getByRole("link", { name, exact: true }).click()
  await shows(page, "#object .facts", /node-\d, shard \d/, () => button(page, "Refresh").click())
  await shows(page, "#object h2", name)
}

const status = async (name) => (await cluster.admin(cluster.nodes[0], `/object?${new URLSearchParams({ class: "shop/Cart", name })}`)).status

test("an operator signs in", async () => {
  await alice.goto(cluster.nodes[0].adminURL)
  await alice.getByLabel("Admin token").fill("not-a-token-of-anybody")
  await alice.keyboard.press("Enter")
  await shows(alice, "#login-error", "does not accept this token")
  await review(alice, "login")

  await signIn(alice, cluster.nodes[0], tokens.alice)
  await alice.reload()
  await shows(alice, ".account", "aliceread, operate, data")
  const state = JSON.stringify([alice.url(), await alice.context().storageState(), await alice.content()])
  assert.ok(!state.includes(tokens.alice), "the token is in the URL, a cookie, local storage or the document")
})

test("the overview shows the cluster, and works by keyboard", async () => {
  await shows(alice, "#health", "Healthy")
  await shows(alice, "#nodes tr", /node-3.*eu-cUp/)
  await shows(alice, ".figure", /Requests per second[1-9]/)
  await shows(alice, ".figure", /Latency, p99[\d.]+ m?s/)
  await shows(alice, ".figure", /Restorable until\d+ (s|min) ago/)
  await shows(alice, "#events", /Move.*handed/) // from the node that formed the cluster
  await shows(alice, "#hot", "front-page")

  await alice.getByRole("radio").first().focus()
  await alice.keyboard.press("ArrowRight")
  await shows(alice, "#shards", /Shard 1 .*owner/)
  await alice.waitForResponse(/\/cluster$/)
  await review(alice, "overview-light")
  assert.equal(await alice.evaluate(() => document.activeElement.value), "1", "an update took the focus away")
})

test("the overview shows what each node uses", async () => {
  const [first, second] = cluster.nodes
  const headers = { Connection: "Upgrade", Upgrade: "websocket", "Sec-WebSocket-Version": 13, "Sec-WebSocket-Key": btoa("sixteen bytes...") }
  const open = async (name) => (await once(get(`${second.url}/objects/ChatRoom/lobby?username=${name}`, { headers }), "upgrade"))[1]
  const sockets = await Promise.all(["ada", "grace", "linus"].map(open))
  const cell = (node, column) => `#nodes tr:has-text("${node.name}") td:nth-child(${column})`
  await shows(alice, cell(second, 7), /^3$/)
  await shows(alice, cell(first, 7), /^0$/)
  await shows(alice, cell(first, 8), /^\d+\.\d\d \/ \d+$/)
  await shows(alice, cell(first, 9), /^[\d.]+ [MG]iB/)
  await shows(alice, cell(first, 10), /^[\d.]+ [MGT]iB \/ [\d.]+ [MGT]iB$/)
  await until("an object ticks", async () => (await fetch(`${first.url}/objects/Cart/ada/tick`)).ok)
  await shows(alice, "#nodes td:nth-child(11)", /^[\d.]+ m?s$/)
  await shows(alice, "#ticks", /p99[\d.]+ m?s/)

  // A real verdict takes two minutes of load.
  await alice.route(/\/cluster$/, async (route) => {
    const json = await (await route.fetch()).json()
    await route.fulfill({ json: { ...json, busy: [{ node: first.name, ratio: 2.61, object: `shop/Cart/${markup}` }] } })
  })
  await shows(alice, "#nodes .notice", `node-1 has 2.6 times the mean load, and no handover can help: the object shop/Cart/${markup}`)
  await review(alice, "resources")
  await alice.unrouteAll({ behavior: "wait" })
  for (const socket of sockets) socket.destroy()
})

test("a read-only role sees no data and changes nothing", async () => {
  await signIn(victor, cluster.nodes[1], tokens.victor)
  await visit(victor, "Logs")
  await shows(victor, "#page", "needs a token with the role data")
  await openCart(victor, "ada")
  await shows(victor, ".inspector", "needs a token with the role data")
  assert.ok((await button(victor, "Delete").isDisabled()) && (await button(victor, "Evict").isDisabled()))
  await review(victor, "read-only")
  assert.doesNotMatch(readFileSync(cluster.auditLog, "utf8"), /victor/, "the console sent a request that the role does not allow")

  // The node enforces the role, whatever the page does.
  await button(victor, "Delete").evaluate((element) => (element.disabled = false))
  await button(victor, "Delete").click()
  await victor.getByRole("dialog").getByRole("button", { name: "Delete" }).click()
  await shows(victor, "#outcome", /was not deleted.*needs the role/)
  const logs = await fetch(`${cluster.nodes[1].adminURL}/api/v1/logs`, { headers: { Authorization: `Bearer ${tokens.victor}` } })
  assert.equal(logs.status, 403)
  await until("the object still exists", async () => (await status("ada")) === 200)

  await button(victor, "Sign out").click()
  await victor.getByLabel("Admin token").waitFor()
  assert.equal(await victor.evaluate(() => sessionStorage.length), 0)
})

test("an object with a hostile name and hostile data is inspected and deleted", async () => {
  await openCart(alice, shown)
  const refresh = () => button(alice, "Refresh").click()
  await shows(alice, "#keys bdi", markup, refresh)
  await shows(alice, "#keys pre", `"item": ${JSON.stringify(markup)}`, refresh)
  await shows(alice, "#sql .tables", "items", refresh)

  const query = async (statement) => {
    await alice.getByLabel("SQL statement").fill(statement)
    await alice.keyboard.press("Control+Enter")
  }
  await query("DELETE FROM items")
  await shows(alice, "#rows .notice", /read.?only|not authorized/i, () => query("DELETE FROM items"))
  const selectAll = () => alice.locator("#sql .tables button", { hasText: "items" }).click()
  await selectAll()
  await shows(alice, "#rows tr", `${markup}9007199254740993`, selectAll)
  await review(alice, "inspector")

  // Enter cancels, because Cancel has the focus.
  await button(alice, "Delete").click()
  await shows(alice, "dialog", shown)
  await review(alice, "delete")
  await alice.keyboard.press("Enter")
  await alice.locator("dialog").waitFor({ state: "detached" })
  await until("the object still exists", async () => (await status(hostile)) === 200)

  let outcomes = ""
  await until("the object is deleted", async () => {
    await button(alice, "Delete").click()
    await alice.getByRole("dialog").getByRole("button", { name: "Delete" }).click()
    await shows(alice, "#outcome", /was deleted|may or may not|was not deleted/)
    outcomes += await alice.locator("#outcome").textContent()
    return (await status(hostile)) === 404
  })
  assert.match(outcomes, /was deleted|may or may not/)
  const records = readFileSync(cluster.auditLog, "utf8").split("\n").slice(0, -1).map((line) => JSON.parse(line))
  assert.ok(records.some((r) => r.operator === "alice" && r.method === "DELETE" && new URLSearchParams(r.query).get("name") === hostile))
  await until("the other objects remain", async () => (await status("ada")) === 200)
})

test("a method is called", async () => {
  await openCart(alice, "grace")
  const invoke = (method, argument, want) => until(`${method} shows ${want}`, async () => {
    await alice.getByLabel("Method", { exact: true }).fill(method)
    await alice.getByLabel("Argument").fill(argument)
    await button(alice, "Call").click()
    await Promise.all([alice.waitForResponse(/\/invoke\?/), alice.getByRole("dialog").getByRole("button", { name: "Call" }).click()])
    await shows(alice, "#invoke .result", /^(?!Waiting)./)
    return (await alice.locator("#invoke .result").textContent()).includes(want)
  })
  await invoke("missing", "", "The method was not run.")
  await invoke("gift", '"socks"', "no gifts, such as socks")
  await invoke("label", JSON.stringify(markup), `"text": ${JSON.stringify(markup)}`)
  await shows(alice, "#keys bdi", /^label$/, () => button(alice, "Refresh").click())
  await review(alice, "invoke")
  await alice.setViewportSize({ width: 390, height: 844 })
  await review(alice, "invoke-phone")
  await alice.setViewportSize(viewport)
})

test("objects are searched by prefix, paged and evicted", async () => {
  const names = Array.from({ length: 51 }, (_, i) => `page-${100 + i}`)
  await Promise.all(names.map((name) =>
    until(`${name} exists`, async () => (await fetch(`${cluster.nodes[0].url}/objects/Counter/${name}/increment`, { method: "POST" })).ok)))
  await alice.getByLabel("Class").selectOption("Counter")
  await shows(alice, ".inspector", "Select an object")
  await alice.getByLabel("Name starts with").fill("page-")
  await until("the list has two pages", async () => {
    const pages = []
    for (const name of ["Search", "Next"]) {
      await button(alice, name).click()
      await shows(alice, ".object-list :is(a, .notice)", "")
      pages.push(await alice.locator(".object-list a").allTextContents())
      assert.deepEqual(pages, [names.slice(0, 50), names.slice(50)].slice(0, pages.length))
    }
    return true
  })
  await alice.locator(".object-list a").click()
  await until("the object is evicted", async () => {
    await button(alice, "Evict").click()
    await alice.getByRole("dialog").getByRole("button", { name: "Evict" }).click()
    await shows(alice, "#outcome", "evicted")
    return (await alice.locator("#outcome").textContent()) === "The object was evicted."
  })
  await shows(alice, "#object .facts", "On disk", () => button(alice, "Refresh").click())
})

test("a dead letter is retried and discarded", async () => {
  await until("ada has sent a gift", async () => (await fetch(`${cluster.nodes[0].url}/objects/Cart/ada/gift`, { method: "POST", body: markup })).ok)
  await visit(alice, "Calls")
  const dead = alice.locator("#dead")
  const reloadUntil = (text) => until(`the dead letters show ${text}`, async () => {
    await button(alice, "Reload dead letters").click()
    await dead.getByText(text).first().waitFor({ timeout: 1000 })
    return true
  })
  for (const [action, outcome] of [["Retry", "retried"], ["Discard", "discarded"]]) {
    await reloadUntil("no gifts")
    await review(alice, "calls")
    await dead.getByRole("button", { name: action }).first().click()
    await alice.getByRole("dialog").getByRole("button", { name: action }).click()
    await shows(alice, "#dead [role=status]", `The call was ${outcome}.`)
  }
  await reloadUntil("No call awaits an operator.")
})

test("deployments and the live logs of all nodes are shown", async () => {
  await alice.getByLabel("Theme").selectOption("dark")
  await visit(alice, "Deployments")
  await shows(alice, "#page tr", new RegExp(`Deployed.*${markup}`))
  await review(alice, "deployments")

  await visit(alice, "Logs")
  for (const { name } of cluster.nodes) await shows(alice, ".log p", new RegExp(`${name}(INFO|WARN)`))
  await addItem(cluster.nodes[2].url, "grace", `live ${markup}`)
  await shows(alice, ".log p", `added live ${markup}`)
  await review(alice, "logs")
  await alice.getByLabel("Filter").fill("added live")
  assert.ok((await alice.locator(".log p").allTextContents()).every((line) => line.includes("added live")))
})

test("the console stays truthful while nodes are killed", async (t) => {
  const [first, second, third] = cluster.nodes
  await visit(alice, "Overview")
  await cluster.healthy()
  await shows(alice, "#health", "Healthy")
  const elections = async () => `${await alice.locator("#events li", { hasText: "took over" }).allTextContents()}`
  const earlier = await elections()
  await shows(alice, "#shards .shard", third.name)
  await alice.waitForResponse(/\/cluster$/) // the worst moment for the kill: the next poll is furthest away
  const killed = performance.now()
  const elapsed = () => `${((performance.now() - killed) / 1000).toFixed(2)} s`
  await third.kill()
  await shows(alice, "#nodes tr", /node-3.*(Not responding|Down)/)
  t.diagnostic(`the kill was shown after ${elapsed()} (target: 2 s)`)
  await shows(alice, "#shards .shards", /^(\d+node-[12])+$/)
  t.diagnostic(`the new owners were shown after ${elapsed()}`)
  await shows(alice, "#events", /node-3 is (not responding|down)/)
  await until("the election is listed", async () => (await elections()) !== earlier)
  await shows(alice, "#rate", "Without node-3")
  await review(alice, "failover-dark")

  await alice.getByLabel("Theme").selectOption("light")
  await second.kill()
  await shows(alice, "#shards .shards", /^(\d+none)+$/)
  await shows(alice, "#banner", /node-1 finds no quorum for (\d+) of \1 shards/)
  await shows(alice, "#source", "node-1 · live")
  await review(alice, "no-quorum")

  await second.start()
  await shows(alice, "#nodes tr", /node-2up .*Up/)
  first.freeze() // harder to notice than a kill, because no request fails
  await shows(alice, "#health", "Stale")
  await shows(alice, "#banner", "No current data from node-1")
  await shows(alice, "#nodes tr", /node-1.*Was /)
  await review(alice, "stale")

  await first.kill()
  await first.start()
  await shows(alice, "#source", "node-1 · live")
  await shows(alice, "#events", /node-3 is (not responding|down)/) // the history survives without a reload
  await alice.setViewportSize({ width: 390, height: 800 })
  await review(alice, "phone")

  // A token that the node no longer accepts leads back to the login.
  await alice.evaluate(() => sessionStorage.setItem(sessionStorage.key(0), "a-token-that-was-removed"))
  await alice.getByLabel("Admin token").waitFor()
})

test("holdfast dev serves the console without a login, but not to other sites", async (t) => {
  await Promise.all([stopTraffic(), cluster.stop(), alice.close()])
  const directory = mkdtempSync(join(tmpdir(), "holdfast-console-dev-"))
  const dev = spawn(binary, ["dev", copyProject(directory), "--http", "127.0.0.1:0", "--admin", "127.0.0.1:0"], { stdio: ["ignore", "pipe", "ignore"] })
  const exited = once(dev, "exit")
  t.after(() => (dev.kill("SIGKILL"), exited.finally(() => rmSync(directory, { recursive: true, force: true }))))
  let output = ""
  dev.stdout.on("data", (text) => (output += text))
  const [, url, consoleURL] = await until("dev prints the console's URL", () => output.match(/(http:\S+) .* console (\S+) /))
  await addItem(url, "ada", "a book")

  const attacker = await newUser(browser)
  await attacker.route(`${url}/attack`, (route) => route.fulfill({ contentType: "text/html", body: "<title>Another site</title>" }))
  await attacker.goto(`${url}/attack`)
  const [forged] = await Promise.all([
    attacker.waitForResponse(/evict/),
    attacker.evaluate((action) => {
      document.body.appendChild(Object.assign(document.createElement("form"), { method: "POST", action })).submit()
    }, `${consoleURL}api/v1/object/evict?class=shop/Cart&name=ada`),
  ])
  assert.equal(forged.status(), 403)

  await victor.goto(`${consoleURL}#/objects?class=shop/Cart&name=ada`)
  await shows(victor, "#keys", "a book", () => button(victor, "Refresh").click())
  await button(victor, "Show value").click()
  await shows(victor, "#keys", "end of manual")
  await visit(victor, "Logs")
  await shows(victor, ".log p", "added a book")
  await visit(victor, "Deployments")
  await shows(victor, "#page", "takes no deployments")
  await visit(victor, "Overview")
  await shows(victor, "#health", "Healthy")
  await review(victor, "dev")
})

test("the history counts a second once, notices gaps and corrects clocks", async () => {
  const source = readFileSync(new URL("../../../transport/internal/console/static/history.js", import.meta.url), "base64")
  const history = new (await import(`data:text/javascript;base64,${source}`)).History()
  const at = (second) => new Date(second * 1000).toISOString()
  const report = (node, now, ...seconds) => ({
    node, started: at(0), time: at(now), backup: {}, resources: { cpu_seconds: now / 2 }, events: [{ number: 1, time: at(seconds[0]) }],
    traffic: seconds.map((second) => ({ second, requests: 10, errors: 1, messages: 0, latency: [5, 5], tick_delay: [0, 2] })),
  })
  const add = (seconds, ...nodes) => history.add({ time: nodes[0].time, latency_bounds: [1, 3], unreachable: [], nodes }, seconds)

  assert.ok(add(undefined, report("a", 1000, 999), report("b", 1060, 1059))) // the clock of b is a minute ahead
  assert.ok(add(4, report("a", 1001, 999, 1000)))
  assert.deepEqual(history.traffic(999, 1), { requests: 20, errors: 2, messages: 0, p50: 1, p99: 2.96, tickP50: 2, tickP99: 2.98 })
  assert.deepEqual([history.cpu("a"), history.cpu("b")], [0.5, null])
  assert.equal(history.traffic(history.last, 2, "b").requests, 5)
  assert.deepEqual(history.events().map(({ time }) => time), [999_000, 999_000])
  assert.equal(history.traffic(600, 1).requests, null)
  assert.ok(!add(4, report("a", 1003, 1002), report("b", 1064, 1063)), "b has not reported all seconds")
})
