// A visitor of `holdfast demo` kills nodes with the page's buttons. Another site cannot.

import assert from "node:assert/strict"
import { once } from "node:events"
import { readFileSync } from "node:fs"
import { createServer } from "node:http"
import { join } from "node:path"
import { test } from "node:test"
import { checkAccessibility, launchBrowser, newUser, screenshot } from "./browser.js"
import { startDemo, until } from "./cluster.js"

test("the buttons kill and restart the gateway and the owner", async (t) => {
  const { directory, urls, stop } = await startDemo()
  t.after(stop)
  const browser = await launchBrowser()
  t.after(() => browser.close())
  const pidOf = (node) => readFileSync(join(directory, "holdfast-cluster", node, "PID"), "utf8")

  const page = await newUser(browser)
  await page.goto(`${urls[0].replace("127.0.0.1", "localhost")}/demos/chat`)
  const shown = (role) => until(`the page shows its ${role}`, async () => (await page.locator(`#${role}`).textContent()).match(/node-\d/)?.[0])
  for (const role of ["gateway", "owner"]) {
    const node = await shown(role)
    const pid = pidOf(node)
    await page.locator("#events").evaluate((list) => list.replaceChildren())
    await page.getByRole("button", { name: `Kill the ${role}` }).click()
    await page.locator("#events", { hasText: "Killed node-" }).waitFor()
    // The owner may have changed just before the click.
    const [, killed] = (await page.locator("#events").textContent()).match(/Killed (node-\d)/)
    await page.locator("#text").fill(`Sent without the ${role}`)
    await page.keyboard.press("Enter")
    await page.locator("#messages p", { hasText: `Sent without the ${role}` }).waitFor()
    await page.locator("#events", { hasText: `Restarted ${killed}` }).waitFor()
    if (killed === node) assert.notEqual(pidOf(node), pid)
    if (role === "gateway") assert.deepEqual([killed, (await shown(role)) !== node], ["node-1", true])
  }
  await screenshot(page, "kill-buttons")
  await checkAccessibility(page)
  assert.deepEqual(page.problems, [])

  const site = createServer((_, response) => response.end("Another site")).listen(0, "127.0.0.1")
  t.after(() => site.close().closeAllConnections())
  await once(site, "listening")
  const action = `${await page.locator("#kill").getAttribute("data-url")}/kill?node=node-1`
  const attacker = await newUser(browser)
  await attacker.goto(`http://127.0.0.1:${site.address().port}/`)
  const [forged] = await Promise.all([
    attacker.waitForResponse(/kill/),
    attacker.evaluate((action) => document.body.appendChild(Object.assign(document.createElement("form"), { method: "POST", action })).submit(), action),
  ])
  assert.equal(forged.status(), 403)
})
