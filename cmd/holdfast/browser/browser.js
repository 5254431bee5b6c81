// Drives the machine's Chromium for the browser tests.

import assert from "node:assert/strict"
import { existsSync, mkdirSync } from "node:fs"
import { delimiter, join } from "node:path"
import { fileURLToPath } from "node:url"
import axe from "axe-core"
import { chromium } from "playwright-core"
import { deadline } from "./cluster.js"

const screenshots = fileURLToPath(new URL("../../../bin/screenshots", import.meta.url))

function findChromium() {
  const candidates = ["chromium", "chromium-browser", "google-chrome"]
    .flatMap((name) => process.env.PATH.split(delimiter).map((directory) => join(directory, name)))
  const path = process.env.CHROMIUM || candidates.find((path) => existsSync(path))
  assert.ok(path, "Chromium is not on PATH: install it, or set CHROMIUM to its path")
  return path
}

/** Starts a headless Chromium. The caller must close it. */
export function launchBrowser() {
  return chromium.launch({ executablePath: findChromium(), args: ["--disable-gpu", "--disable-quic"], timeout: deadline })
}

/**
 * Returns the page of a new user, who shares no cookies or storage with others. options are those
 * of Playwright's newContext. page.problems collects uncaught exceptions, violations of the
 * Content-Security-Policy and requests to other machines.
 */
export async function newUser(browser, options = {}) {
  const context = await browser.newContext({ viewport: { width: 1100, height: 760 }, ...options })
  context.setDefaultTimeout(deadline)
  const page = await context.newPage()
  page.problems = []
  page.on("pageerror", (error) => page.problems.push(error.stack))
  page.on("console", (message) => {
    if (/Content.Security.Policy|Trusted ?(Type|HTML|Script)/i.test(message.text())) page.problems.push(message.text())
  })
  page.on("request", (request) => {
    const { hostname } = new URL(request.url())
    if (!["", "127.0.0.1", "localhost"].includes(hostname)) page.problems.push(`request to ${request.url()}`)
  })
  return page
}

/** Fails if axe-core finds a serious or critical accessibility problem on the page. */
export async function checkAccessibility(page) {
  if (!(await page.evaluate(() => "axe" in window))) await page.evaluate(axe.source)
  const { violations } = await page.evaluate(() => window.axe.run({ resultTypes: ["violations"], preload: false }))
  const serious = violations
    .filter(({ impact }) => impact === "serious" || impact === "critical")
    .flatMap(({ id, nodes }) => nodes.map((node) => `${id} at ${node.target}: ${node.failureSummary}`))
  assert.deepEqual(serious, [], `axe-core found problems on ${page.url()}`)
}

/** Saves a screenshot as bin/screenshots/NAME.png. options are those of Playwright's screenshot. */
export async function screenshot(page, name, options = {}) {
  mkdirSync(screenshots, { recursive: true })
  await page.screenshot({ path: join(screenshots, `${name}.png`), fullPage: true, ...options })
}
