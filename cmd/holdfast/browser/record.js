// Records the arena on three real nodes while the node that runs the match is killed, as an animated WebP
// that plays in real time. The script steers three players and presses the page's button, and adds only the caption.
//
//   node record.js OUTPUT

import assert from "node:assert/strict"
import { execFileSync } from "node:child_process"
import { mkdtempSync, rmSync, statSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { setTimeout as sleep } from "node:timers/promises"
import { chaseGems } from "./arena.js"
import { launchBrowser, newUser } from "./browser.js"
import { startDemo } from "./cluster.js"

const output = process.argv[2]
const maxBytes = 1_500_000
const lines = { Ada: "Good luck, everyone!", Grace: "That pot is mine.", Linus: "Try killing the server." }

function showCaption(text) {
  const caption = document.querySelector("#field").appendChild(document.createElement("code"))
  Object.assign(caption, { className: "pill stalled", textContent: text })
  Object.assign(caption.style, { top: "auto", bottom: "1rem", fontSize: "1.125rem", background: "var(--gold)" })
}

const directory = mkdtempSync(join(tmpdir(), "holdfast-recording-"))
const demo = await startDemo()
const browser = await launchBrowser()
try {
  const pages = []
  for (const name of Object.keys(lines)) {
    // Reduced motion turns interpolation off, so each tick is one frame.
    const page = await newUser(browser, { colorScheme: "dark", reducedMotion: "reduce", viewport: { width: 1040, height: 680 } })
    await page.addInitScript((name) => Object.assign(sessionStorage, { name, player: name }), name)
    await page.goto(`${demo.urls[0]}/demos/arena`)
    await page.waitForFunction((name) => document.querySelector("#nickname").value === name, name)
    await page.locator("#line").fill(lines[name])
    await page.keyboard.press("Enter")
    pages.push(page)
  }
  await Promise.all(pages.map((page) => page.locator("#play").click()))
  const [page, ...others] = pages
  await page.locator("#object", { hasText: "ArenaRoom" }).waitFor()
  const owner = await page.locator("#owner", { hasText: "node-" }).textContent()
  if (owner === "node-1") await Promise.all(pages.map((page) => page.goto(`${demo.urls[1]}/demos/arena`))) // the gateway stays up
  await Promise.all(pages.map((page) => page.evaluate(chaseGems)))
  await Promise.all(others.map((page) => page.evaluate(() => (document.body.hidden = true)))) // saves the time to draw them
  await page.evaluate(() => document.querySelectorAll(".top, .heading, .keys").forEach((node) => (node.hidden = true)))
  await page.evaluate(() => Object.assign(document.body.style, { padding: 0, background: "#0b0e24" }))
  await page.locator('[data-period="play"]').waitFor()
  await sleep(4000)

  const frames = []
  const session = await page.context().newCDPSession(page)
  session.on("Page.screencastFrame", ({ data, metadata, sessionId }) => {
    frames.push({ data, time: metadata.timestamp * 1000 })
    session.send("Page.screencastFrameAck", { sessionId }).catch(() => {}) // fails once the page has closed
  })
  await session.send("Page.startScreencast", { format: "png" })
  await sleep(3000)
  await page.evaluate(showCaption, `$ kill -9 ${owner}`)
  await page.getByRole("button", { name: "Kill the owner" }).dispatchEvent("click")
  await page.getByText(`Owner: ${owner} →`).waitFor()
  await sleep(4500)
  await session.send("Page.stopScreencast")
  await browser.close()

  frames.sort((a, b) => a.time - b.time)
  const args = frames.slice(0, -1).flatMap(({ data, time }, i) => {
    writeFileSync(join(directory, `${i}.png`), data, "base64")
    return ["-d", `${Math.max(20, Math.round(frames[i + 1].time - time))}`, join(directory, `${i}.png`)]
  })
  execFileSync("img2webp", ["-loop", "0", "-kmax", "0", "-lossy", "-q", "85", "-m", "4", ...args, "-o", output], { stdio: "inherit" })
  const { size } = statSync(output)
  console.log(`${output}: ${frames.length} frames, ${size} bytes`)
  assert.ok(size < maxBytes, `the recording is larger than ${maxBytes} bytes`)
} finally {
  await Promise.all([browser.close(), demo.stop()])
  rmSync(directory, { recursive: true, force: true })
}
