// Records the arena on three real nodes while its owner is killed, as an animated WebP that plays
// in real time. The script steers the two players, and adds only the caption.
//
//   node record.js OUTPUT

import assert from "node:assert/strict"
import { execFileSync } from "node:child_process"
import { mkdtempSync, rmSync, statSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { setTimeout as sleep } from "node:timers/promises"
import { launchBrowser, newUser } from "./browser.js"
import { healthy, ownerOf, startCluster } from "./cluster.js"

const output = process.argv[2]
const maxBytes = 1_500_000
const object = "Arena/friday"

/** Runs in the page, and holds the arrow keys that lead to the nearest gem. */
function chaseGems() {
  setInterval(() => {
    const { e: x, f: y } = new DOMMatrix(document.querySelector(".player.own").style.transform)
    const ways = [...document.querySelectorAll("#gems use")].map((gem) => gem.transform.baseVal[0].matrix).map(({ e, f }) => [e - x, f - y])
    const [dx, dy] = ways.sort((a, b) => Math.hypot(...a) - Math.hypot(...b))[0]
    for (const [code, down] of Object.entries({ ArrowLeft: dx < -20, ArrowRight: dx > 20, ArrowUp: dy < -20, ArrowDown: dy > 20 })) {
      document.querySelector("#field").dispatchEvent(new KeyboardEvent(down ? "keydown" : "keyup", { code }))
    }
  }, 80)
}

function showCaption(text) {
  const caption = document.querySelector("#caption") ?? document.querySelector("#field").appendChild(document.createElement("code"))
  Object.assign(caption, { id: "caption", className: "banner", textContent: text })
  Object.assign(caption.style, { top: "auto", bottom: "1rem", fontSize: "1.125rem", background: "var(--warning)", color: "var(--on-warning)" })
}

const directory = mkdtempSync(join(tmpdir(), "holdfast-recording-"))
const cluster = await startCluster({ flags: (_, nodes) => ["--demo-endpoints", nodes.map((node) => node.url).join()] })
const browser = await launchBrowser()
try {
  await healthy(cluster.nodes)
  const owner = await ownerOf(cluster.nodes, object)
  const gateways = cluster.nodes.filter((node) => node !== owner)
  const pages = []
  for (const [i, name] of ["Ada", "Grace"].entries()) {
    // Reduced motion turns interpolation off, so each tick is one frame.
    const page = await newUser(browser, { colorScheme: "dark", reducedMotion: "reduce", viewport: { width: 980, height: 660 } })
    await page.addInitScript((name) => sessionStorage.setItem("name", name), name)
    await page.goto(`${gateways[i].url}/demos/arena?room=friday`)
    await page.locator(".player.own").waitFor()
    await page.evaluate(chaseGems)
    pages.push(page)
  }
  const [page, other] = pages
  await other.evaluate(() => (document.body.hidden = true)) // saves the time to draw it
  await sleep(3000)

  const frames = []
  const session = await page.context().newCDPSession(page)
  session.on("Page.screencastFrame", ({ data, metadata, sessionId }) => {
    frames.push({ data, time: metadata.timestamp * 1000 })
    session.send("Page.screencastFrameAck", { sessionId }).catch(() => {}) // fails once the page has closed
  })
  await session.send("Page.startScreencast", { format: "png" })
  await sleep(3000)
  await page.evaluate(showCaption, `$ kill -9 ${owner.name}  # the owner`)
  await owner.kill()
  await page.getByText(`Owner: ${owner.name} →`).waitFor()
  await sleep(4500)
  await session.send("Page.stopScreencast")
  await browser.close()

  frames.sort((a, b) => a.time - b.time)
  const args = frames.slice(0, -1).flatMap(({ data, time }, i) => {
    writeFileSync(join(directory, `${i}.png`), data, "base64")
    return ["-d", `${Math.max(20, Math.round(frames[i + 1].time - time))}`, join(directory, `${i}.png`)]
  })
  execFileSync("img2webp", ["-loop", "0", "-kmax", "0", "-lossless", "-q", "40", "-m", "2", ...args, "-o", output], { stdio: "inherit" })
  const { size } = statSync(output)
  console.log(`${output}: ${frames.length} frames, ${size} bytes`)
  assert.ok(size < maxBytes, `the recording is larger than ${maxBytes} bytes`)
} finally {
  await Promise.all([browser.close(), cluster.stop()])
  rmSync(directory, { recursive: true, force: true })
}
