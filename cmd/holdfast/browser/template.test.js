// Follows the tutorial: generates the game template, runs it on three nodes, and lets three users play
// while the node that runs their match is killed and the program is upgraded.

import assert from "node:assert/strict"
import { execFile, spawn } from "node:child_process"
import { once } from "node:events"
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs"
import { connect, createServer } from "node:net"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { after, before, test } from "node:test"
import { setTimeout as sleep } from "node:timers/promises"
import { fileURLToPath } from "node:url"
import { promisify } from "node:util"
import { chaseGems, drawSlowly, watchGame } from "./arena.js"
import { checkAccessibility, launchBrowser, newUser, screenshot } from "./browser.js"
import { binary, freeDevPort, healthy, ownerOf, until } from "./cluster.js"

const root = fileURLToPath(new URL("../../..", import.meta.url))
const tutorial = readFileSync(join(root, "docs/getting-started/game.md"), "utf8")
const directory = mkdtempSync(join(tmpdir(), "holdfast-template-"))
const game = join(directory, "mygame")
const buildTimeout = 20 * 60_000 // the build cache may be empty

const run = (program, args, cwd = game) => promisify(execFile)(program, args, { cwd, timeout: buildTimeout })
const typeCheck = () => run(process.execPath, [fileURLToPath(new URL("node_modules/typescript/bin/tsc", import.meta.url))])
const read = (name) => readFileSync(join(game, name), "utf8")

function edit(name, ...replacements) {
  let text = read(name)
  for (const [from, to] of replacements) {
    assert.ok(text.includes(from), `${name} lacks ${from}`)
    text = text.replace(from, to)
  }
  writeFileSync(join(game, name), text)
}

let dev, nodes, browser, committedTypes
let output = "" // of dev
const users = []

/** Waits until dev has started the nodes with a new build for the nth time. */
async function built(n) {
  const failed = () => output.includes("waiting for a change") || dev.exitCode !== null
  await until(`build ${n} runs`, () => failed() || output.split("runs the latest build").length > n, buildTimeout)
  assert.ok(!failed(), output)
}

async function stopDev() {
  if (dev?.kill("SIGINT")) await once(dev, "exit")
}

/**
 * Stands in for a load balancer. It passes each connection on to the first of the nodes that accepts it.
 * While server.offline is set, it passes on none, and server.cut ends all connections.
 */
async function startBalancer(nodes) {
  const clients = new Set()
  const server = createServer({ noDelay: true }, async (client) => {
    clients.add(client.on("error", () => {}).on("close", () => clients.delete(client)))
    for (const { port } of server.offline ? [] : nodes) {
      const node = connect({ port, host: "127.0.0.1", noDelay: true }).on("error", () => {})
      if (!(await once(node, "connect").catch(() => false))) continue
      if (client.destroyed) return node.destroy()
      node.on("close", () => client.end())
      return client.on("close", () => node.destroy()).pipe(node).pipe(client)
    }
    client.destroy()
  })
  server.cut = () => clients.forEach((client) => client.destroy())
  await once(server.listen(0, "127.0.0.1"), "listening")
  return server
}

before(async () => {
  await run(binary, ["new", "--template", "game", "--source", root, "mygame"], directory)
  committedTypes = read("game/web/api.d.ts")
  const port = await freeDevPort()
  nodes = [0, 1, 2].map((i) => ({ name: `node-${i + 1}`, port: port + 100 * i, adminURL: `http://127.0.0.1:${port + 100 * i + 1}`, running: true }))
  dev = spawn(binary, ["dev", "--nodes", "3", "--http", `127.0.0.1:${port}`], { cwd: game })
  process.once("exit", () => dev.kill("SIGKILL"))
  for (const stream of [dev.stdout, dev.stderr]) stream.on("data", (text) => (output += text))
  browser = await launchBrowser()
  await built(1)
})

after(async () => {
  await Promise.all([browser?.close(), stopDev()])
  for (const { balancer } of users) balancer.close().cut()
  rmSync(directory, { recursive: true, force: true })
})

const everyone = (f) => Promise.all(users.map(f))
const texts = (page, selector) => page.locator(selector).allTextContents()
const inPhase = (page, phase) => page.locator(`#arena[data-phase="${phase}"]`).waitFor()
const seen = (page) => page.evaluate(() => window.seen)

/** Opens the page for a new user, whose first choice of node differs from that of the others. */
async function signIn(name, options) {
  const page = await newUser(browser, { reducedMotion: "reduce", ...options })
  page.name = name
  page.balancer = await startBalancer([...nodes.slice(users.length), ...nodes])
  users.push(page)
  await page.addInitScript(() => {
    // With window.forgetSession, the client presents a key that no node knows, as if its session had expired.
    const rekey = (protocol) => (window.forgetSession ? protocol.replace(/(?<=^holdfast\.session\.).*/, (key) => [...key].reverse().join("")) : protocol)
    window.WebSocket = class extends WebSocket {
      constructor(url, protocols) {
        super(url, protocols.map(rekey))
      }
    }
  })
  await page.goto(`http://127.0.0.1:${page.balancer.address().port}/`)
  await inPhase(page, "menu")
  await page.evaluate(drawSlowly)
  await page.evaluate(watchGame)
  await page.getByLabel("Name").fill(name)
  await page.keyboard.press("Enter")
  await until(`${name} has that name`, async () => (await profileOf(page)).name === name)
  return page
}

/** Reads the stored profile, with the tutorial's sign-in. */
function profileOf(page) {
  return page.evaluate(async () => {
    window.player ??= await import("/holdfast/client.js").then(async ({ Client }) => {
      const client = new Client({ timeout: 120_000 })
      return client.object("ArenaPlayer", (await client.signInAsGuest()).subject)
    })
    return window.player.call("profile")
  })
}

/** Checks what must hold at any time, and saves a screenshot. */
async function inspect(page, name) {
  await screenshot(page, `template-${name}`, { fullPage: false }) // a full page is captured without touch
  await checkAccessibility(page)
  assert.equal(await page.locator("img").count(), 0, "a user's text became markup")
  assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), "the page scrolls sideways")
  assert.deepEqual(page.problems, [])
}

/** Calls steer until the user's pawn is at x and y, and checks that all names are whole and inside the field. */
async function goTo(page, x, y, steer) {
  const clipped = await until(`${page.name} is at ${x}, ${y}`, async () => {
    await steer()
    return page.$eval(".pawn.own", ({ style }, want) => {
      if (`${style.getPropertyValue("--x")} ${style.getPropertyValue("--y")}` !== want) return false
      const field = document.querySelector("#field").getBoundingClientRect()
      const outside = ({ left, right, top, bottom }) => left < field.left || right > field.right || top < field.top || bottom > field.bottom
      return [...document.querySelectorAll(".tag, #scores bdi")]
        .filter((name) => name.scrollWidth > name.clientWidth || (name.matches(".tag") && outside(name.getBoundingClientRect())))
        .map((name) => name.textContent)
    }, `${x} ${y}`)
  })
  assert.deepEqual(clipped, [])
}

async function steerByKeyboard(page) {
  await goTo(page, 780, 20, () => Promise.all([page.keyboard.down("ArrowUp"), page.keyboard.down("d")]))
  await Promise.all([page.keyboard.up("ArrowUp"), page.keyboard.up("d")])
}

async function steerByStick(page) {
  const session = await page.context().newCDPSession(page)
  const touch = (type, ...touchPoints) => session.send("Input.dispatchTouchEvent", { type, touchPoints })
  const stick = await page.locator("#stick").boundingBox()
  const point = (part) => ({ x: stick.x + part * stick.width, y: stick.y + part * stick.height })
  await touch("touchStart", point(0.5))
  await goTo(page, 20, 20, () => touch("touchMove", point(0.2)))
  await goTo(page, 780, 580, () => touch("touchMove", point(0.8)))
  await touch("touchEnd")
}

async function goOffline(page, witness) {
  const note = witness.locator("#scores li", { hasText: page.name }).locator("small")
  page.balancer.offline = true
  page.balancer.cut()
  await page.locator("#status", { hasText: "Reconnecting" }).waitFor()
  await note.getByText("reconnecting…").waitFor()
  page.balancer.offline = false
  await note.getByText("player").waitFor()
}

function everyoneSeesPoints() {
  return everyone(async (page) => {
    const { points } = await seen(page)
    await until(`${page.name} sees new points`, async () => (await seen(page)).points > points + 1)
  })
}

async function killRoom(page) {
  const room = await until("there is a room", async () => (await profileOf(page)).place?.room)
  const victim = await ownerOf(nodes, `ArenaRoom/${room}`)
  process.kill(Number(read(`holdfast-cluster/${victim.name}/PID`)), "SIGKILL")
  await until("dev reports the exit", () => output.includes(`${victim.name} exited`))
  await everyoneSeesPoints()
  dev.stdin.write(`${nodes.indexOf(victim) + 1}\n`)
  await healthy(nodes)
}

/** Makes the tutorial's change, and waits until dev has restarted each node. */
async function upgrade() {
  const [field, statement] = [/^ {4}(Matches int .*)/m, /^ {4}(p\.me\.Matches.*)/m].map((pattern) => tutorial.match(pattern)[1])
  edit("game/player.go", ["type Profile struct {", `$&\n${field}`], ["p.me.Coins += result.Prize", `$&\n${statement}`])
  await built(2)
  for (const { name } of nodes) assert.ok(output.includes(`restarting ${name}`), `${name} was not restarted in turn:\n${output}`)
}

/** Says a line every two seconds until stop is true, and returns the lines. */
async function chat(page, stop) {
  const lines = []
  while (!stop()) {
    const text = `<img src=x> ${lines.length + 1}`
    lines.push(`${page.name} ${text}`)
    await page.$eval("#say", (form, text) => ((form.elements.line.value = text), form.requestSubmit()), text)
    await until(`${page.name} sees "${text}"`, async () => (await seen(page)).lines.includes(lines.at(-1)))
    await sleep(2000) // the game allows one line per second
  }
  return lines
}

test("the page passes the type check", async () => {
  assert.equal(read("game/web/api.d.ts"), committedTypes) // dev has generated it again
  await typeCheck()
})

test("three users play through a kill and a rolling upgrade", async (t) => {
  t.after(() => t.passed || t.diagnostic(output))
  await healthy(nodes)
  const ada = await signIn("Ada")
  const bob = await signIn("<img src=x onerror=f()>")
  const cyd = await signIn("W".repeat(24), { viewport: { width: 375, height: 740 }, hasTouch: true })
  await everyone((page) => page.locator("#online", { hasText: "3 online" }).waitFor())
  await Promise.all([inspect(ada, "menu-desktop"), inspect(cyd, "menu-phone")])

  let upgraded = false
  const causeFaults = async () => {
    await everyone((page) => page.locator("#scores .seat-2:not(.bot)").waitFor()) // all are seated
    await Promise.all([steerByKeyboard(ada), steerByStick(cyd), goOffline(bob, ada)])
    await everyone((page) => page.evaluate(chaseGems))
    await everyoneSeesPoints()
    await killRoom(ada)
    await Promise.all([upgrade(), inspect(ada, "match-desktop"), inspect(cyd, "match-phone")])
    upgraded = true
  }
  // One match is enough unless the machine is slow. The last one must be paid out by the new code.
  const playMatches = async () => {
    for (let last = false; !last; ) {
      const startedUpgraded = upgraded
      const before = await everyone(profileOf)
      assert.equal(before.reduce((sum, { coins }) => sum + coins, 0), 300)
      await everyone((page) => page.locator("#play").focus())
      await everyone((page) => page.keyboard.press("Enter")) // together, so that all get the same room
      await everyone((page) => inPhase(page, "match"))
      await everyone((page) => inPhase(page, "menu"))
      const endedUpgraded = upgraded
      const profiles = await everyone(profileOf)
      assert.deepEqual(profiles.map(({ coins }, i) => coins - before[i].coins).sort((a, b) => a - b), [-10, -10, 20])
      await everyone(async (page, i) => {
        const { coins, last: { prize, winner } } = profiles[i]
        assert.deepEqual(await texts(page, "#coins, #headline"), [`${coins}`, prize ? "You win 30 coins!" : `${winner.name} wins`])
        await page.locator("#leaders li", { hasText: `${winner.name}${winner.score}` }).first().waitFor()
      })
      last = endedUpgraded && profiles.every(({ matches }) => matches > 0)
      assert.ok(last || !startedUpgraded, `the new field is missing from ${JSON.stringify(profiles)}`)
    }
  }
  const [said] = await Promise.all([everyone((page) => chat(page, () => upgraded)), causeFaults(), playMatches()])

  await everyone((page) => until(`${page.name} has all lines`, async () => (await seen(page)).lines.length >= said.flat().length))
  const { lines } = await seen(ada)
  assert.deepEqual(users.map(({ name }) => lines.filter((line) => line.startsWith(name))), said)
  await everyone(async (page) => {
    const got = await seen(page)
    assert.deepEqual({ lines: got.lines, wrong: got.wrong }, { lines, wrong: [] })
  })
  await Promise.all([inspect(ada, "result-desktop"), inspect(cyd, "result-phone")])

  await t.test("a reset session gets everything again", async () => {
    await ada.evaluate(() => (window.forgetSession = true))
    ada.balancer.cut()
    await ada.getByRole("alert").getByText("You were offline").waitFor()
    const history = lines.slice(-100)
    await until("the history has arrived", async () => (await seen(ada)).lines.length >= lines.length + history.length)
    assert.deepEqual(await texts(ada, "#lines p"), history)
  })

  await t.test("a second window takes over", async () => {
    const second = await cyd.context().newPage()
    await second.goto(cyd.url())
    await cyd.getByRole("alert").getByText("another window").waitFor()
    await inPhase(second, "menu")
    assert.deepEqual(await texts(second, "#coins"), await texts(cyd, "#coins"))
    await inspect(cyd, "replaced-phone")
    await cyd.getByRole("button", { name: "Play here" }).tap()
    await inPhase(second, "closed")
  })
})

test("the tutorial's scripts work", async () => {
  const page = await newUser(browser)
  await page.goto(`http://127.0.0.1:${nodes[0].port}/style.css`) // any document of the game's origin
  const scripts = [...tutorial.matchAll(/```js\n(.*?)```/gs)].map((match) => match[1])
  const listeners = "const showProfile = (me) => (window.me = me), appendLine = () => {}, draw = (world) => (window.world = world)"
  await page.addScriptTag({ type: "module", content: [listeners, ...scripts, 'await player.call("play")'].join("\n") })
  await page.waitForFunction(() => window.me?.name === "Ada" && window.world?.pawns[0].name === "Ada")
})

test("a renamed field fails the type check", async () => {
  await Promise.all([browser.close(), stopDev()])
  edit("game/world.go", ['json:"pot"', 'json:"jackpot"'])
  await run("go", ["run", ".", "types", "--output", "game/web/api.d.ts", "--client", ".holdfast/client"])
  await assert.rejects(typeCheck(), { stdout: /field\.js.*Property 'pot' does not exist/ })
})
