// Two users on different nodes play each demo, while first the object's owner and then the first
// user's gateway is killed.

import assert from "node:assert/strict"
import { after, before, test } from "node:test"
import { drawSlowly, watchGame } from "./arena.js"
import { checkAccessibility, launchBrowser, newUser, screenshot } from "./browser.js"
import { healthy, ownerOf, startCluster, until } from "./cluster.js"

const hostile = "<img src=x onerror=f()>" // short enough for a name

let cluster, browser, ada, bob

before(async () => {
  const flags = (_, nodes) => ["--demo-endpoints", nodes.map((node) => node.url).join()]
  ;[cluster, browser] = await Promise.all([startCluster({ flags }).then((c) => (cluster = c)), launchBrowser().then((b) => (browser = b))])
  // Ada has a desktop in light mode, and Bob a phone in dark mode and a hostile name.
  ada = await newUser(browser, { colorScheme: "light", reducedMotion: "reduce" })
  bob = await newUser(browser, { colorScheme: "dark", reducedMotion: "reduce", viewport: { width: 375, height: 740 }, hasTouch: true })
  await ada.addInitScript((name) => sessionStorage.setItem("name", name), "Ada")
  await bob.addInitScript((name) => sessionStorage.setItem("name", name), hostile)
})

after(() => Promise.all([browser?.close(), cluster?.stop()]))

const both = (f) => Promise.all([ada, bob].map(f))
const text = (page, selector) => page.locator(selector).textContent()
const texts = (page, selector) => page.locator(selector).allTextContents()

/** Waits until read returns the wanted value. */
function eventually(description, read, want) {
  return until(description, async () => {
    const got = await read()
    assert.deepEqual(got, want) // becomes the cause of a timeout
    return true
  })
}

const shows = (page, selector, want) => eventually(`${selector} shows ${want}`, () => texts(page, selector), [want].flat())

/** Opens a page for Ada and then for Bob, on the two nodes that do not own the object. */
async function open(path, object, opened = async () => {}) {
  await healthy(cluster.nodes)
  const owner = await ownerOf(cluster.nodes, object)
  const gateways = cluster.nodes.filter((node) => node !== owner)
  for (const [i, page] of [ada, bob].entries()) {
    await page.goto(gateways[i].url + path)
    await shows(page, "#state", "Connected")
    await opened(page)
  }
}

/**
 * Kills the owner of the object that Ada's page names, and then her gateway. For each, with round 0 and 1, it calls:
 *
 *   during  while the node is frozen just before the kill, so that messages are certainly in flight
 *   check   after both pages have recovered, while the node is still down
 */
async function surviveKills({ during, check }) {
  await both((page) => page.evaluate(() => (window.notReloaded = true)))
  const owner = async (page = ada) => ownerOf(cluster.nodes, await text(page, "#object"))
  const gateway = () => until("Ada has a gateway", async () => {
    const name = await text(ada, "#gateway")
    return cluster.nodes.find((node) => node.name === name)
  })
  for (const [round, choose] of [owner, gateway].entries()) {
    await healthy(cluster.nodes)
    const victim = await choose()
    victim.freeze()
    try {
      await during(round)
      await victim.kill()
      await both((page) => until("the page shows a running gateway and the current owner", async () => {
        const [state, shownGateway, shownOwner] = await texts(page, "#state, #gateway, #owner")
        const running = cluster.nodes.some((node) => node.running && node.name === shownGateway)
        return state === "Connected" && running && shownOwner === (await owner(page)).name
      }))
      await check(round)
    } finally {
      await victim.kill()
      await victim.start()
    }
  }
  await both(async (page) => {
    assert.ok(await page.evaluate(() => window.notReloaded), "the page was reloaded")
    assert.ok(await page.locator("#notice").isHidden(), await text(page, "#notice"))
  })
}

/** Checks what must hold on every page, and saves screenshots. */
function inspect(name) {
  return both(async (page) => {
    await screenshot(page, `${name}-${page === ada ? "desktop-light" : "phone-dark"}`)
    await checkAccessibility(page)
    assert.equal(await page.locator("main img").count(), 0, "a user's text became markup")
    assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), "the page scrolls sideways")
    assert.deepEqual(page.problems.splice(0), [])
  })
}

async function get(path) {
  const node = cluster.nodes.find((node) => node.running)
  return until(`GET ${path} succeeds`, async () => {
    const response = await fetch(`${node.url}/objects/${path}`)
    return response.ok && response.json()
  })
}

test("home page", async () => {
  await both((page) => page.goto(cluster.nodes[0].url))
  await shows(ada, ".demos a", ["Arena", "Chat", "Tic-tac-toe", "Document"])
  await ada.getByText(`curl -X POST ${cluster.nodes[0].url}/objects/Counter/clicks/increment`).waitFor()
  await inspect("home")
})

test("chat", async () => {
  await open("/demos/chat", "Chat/lobby")
  await shows(ada, "#people bdi", ["Ada", hostile])
  await shows(bob, "#people bdi", [hostile, "Ada"])
  await until("Bob sees that Ada is typing", async () => {
    await ada.locator("#text").press("x")
    return (await text(bob, "#typing")) === "Ada is typing…"
  })

  const sent = new Map([[ada, []], [bob, []]])
  const say = async (page, message) => {
    sent.get(page).push(message)
    await page.locator("#text").fill(message)
    await page.keyboard.press("Enter")
  }
  const talk = (topic) => both(async (page) => {
    for (const n of [1, 2, 3]) await say(page, `${topic}, ${page === ada ? "question" : "answer"} ${n}`)
  })
  const checkMessages = async () => {
    await both((page) => shows(page, "#pending p", []))
    for (const page of [ada, bob]) await shows(page, "#messages .own p", sent.get(page))
    await eventually("Ada has all messages", () => ada.locator("#messages p").count(), sent.get(ada).length + sent.get(bob).length)
    await shows(bob, "#messages p", await texts(ada, "#messages p"))
    await shows(ada, "#people bdi", ["Ada", hostile])
  }
  await say(bob, hostile)
  await surviveKills({
    during: (round) => talk(`During kill ${round + 1}`),
    async check(round) {
      await talk(`After kill ${round + 1}`)
      await checkMessages()
    },
  })
  await inspect("chat")
  await bob.reload() // a new session shows the history
  await checkMessages()
})

test("tic-tac-toe", async () => {
  await open("/demos/tictactoe", "GameSession/table-1", (page) => shows(page, "#symbol", `You play ${page === ada ? "X" : "O"}.`))
  const moves = []
  const play = async (page, cell) => {
    await shows(page, "#turn", "Your turn")
    const button = page.locator("#board button").nth(cell)
    await (page === ada ? button.press("Enter") : button.tap())
    moves.push(cell)
  }
  const boardOf = (page) => page.$$eval("#board button", (cells) => cells.map((c) => (c.matches(".pending") ? "?" : c.dataset.mark || null)))
  const checkMoves = async () => {
    const board = Array.from({ length: 9 }, (_, cell) => ["X", "O"][moves.indexOf(cell) % 2] ?? null)
    await both((page) => eventually("the board has all moves", () => boardOf(page), board))
    const { gameState } = await get("GameSession/table-1/state")
    assert.deepEqual(gameState.moves.map((move) => move.position), moves)
  }
  await shows(ada, "#turn", "Your turn")
  await surviveKills({
    during: (round) => play(ada, [0, 4][round]),
    async check(round) {
      await play(bob, [1, 5][round])
      await checkMoves()
    },
  })
  await ada.keyboard.press("ArrowDown")
  await ada.keyboard.press("ArrowRight")
  await ada.keyboard.press("Space")
  moves.push(8)
  await checkMoves()
  await shows(ada, "#turn", "You win!")
  await shows(bob, "#turn", "X wins")
  await inspect("tictactoe")
  await bob.getByRole("button", { name: "New game" }).tap()
  moves.length = 0
  await checkMoves()
})

test("document", async () => {
  await open("/demos/document", "DocumentEditor/notes", (page) => shows(page, "#saved", "Saved · version 0"))
  // Ada writes at the start and Bob at the end, so the result does not depend on the order.
  let [start, end] = ["", ""]
  const middle = `\n${hostile}\n`
  const checkText = async () => {
    const want = start + middle + end
    await both((page) => eventually("the page has the whole text", () => page.locator("#text").inputValue(), want))
    await both((page) => page.locator("#saved", { hasText: "Saved" }).waitFor())
    assert.equal((await get("DocumentEditor/notes/document")).content, want)
  }
  const write = (first, last) => {
    start += first
    end += last
    return Promise.all([ada.keyboard.type(first), bob.keyboard.type(last)])
  }
  await bob.locator("#text").fill(middle)
  await checkText()
  await ada.locator("#text").press("Control+Home")
  await surviveKills({
    during: (round) => write(["Kill the owner. ", "Kill a gateway. "][round], ["Still here 😀 ", "And again 😁 "][round]),
    async check() {
      await write("Done. ", "Good. ")
      await checkText()
    },
  })

  await ada.keyboard.press("Shift+Home")
  await shows(bob, "#cursors mark", start)
  const caret = (page) => page.$eval(".caret", (caret) => [caret.dataset.name, caret.parentNode.firstChild.textContent])
  await eventually("Ada sees Bob's cursor", () => caret(ada), [hostile, start + middle + end])
  await inspect("document")
})

// template.test.js covers the game itself.
test("arena", async () => {
  await healthy(cluster.nodes)
  for (const [i, page] of [ada, bob].entries()) {
    await page.goto(`${cluster.nodes[i].url}/demos/arena`)
    await eventually("the player has the user's name", () => page.locator("#nickname").inputValue(), page === ada ? "Ada" : hostile)
    await page.evaluate(drawSlowly)
    await page.evaluate(watchGame)
  }
  // On a slow machine, the test outlasts a match.
  await both((page) => page.evaluate(() => setInterval(() => document.querySelector('[data-phase="menu"] #play')?.click(), 200)))
  const somebodyScores = () => both(async (page) => {
    const points = () => page.evaluate(() => window.seen.points)
    const before = await points()
    await until("somebody scores", async () => (await points()) > before + 1)
  })
  await somebodyScores()
  await ada.locator("#object", { hasText: "ArenaRoom/" }).waitFor()
  await surviveKills({ during() {}, check: somebodyScores })
  await both(async (page) => assert.deepEqual(await page.evaluate(() => window.seen.wrong), []))
  await inspect("arena")
})
