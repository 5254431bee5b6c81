// A visitor of `holdfast demo` kills nodes with the page's buttons. Another site cannot.

import assert from "node:assert/strict"
import { spawn } from "node:child_process"
import { once } from "node:events"
import { mkdtempSync, readFileSync, rmSync } from "node:fs"
import { createServer } from "node:http"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { test } from "node:test"
import { checkAccessibility, launchBrowser, newUser, screenshot } from "./browser.js"
import { binary, freePort, until } from "./cluster.js"

test("the buttons kill and restart the gateway and the owner", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-demo-"))
  const port = await freePort()
  const demo = spawn(binary, ["demo", "--http", `127.0.0.1:${port}`], { cwd: directory, stdio: ["ignore", "pipe", "inherit"] })
  const exited = once(demo, "exit")
  t.after(() => (demo.kill("SIGINT"), exited.finally(() => rmSync(directory, { recursive: true, force: true }))))
  let output = ""
  demo.stdout.on("data", (text) => (output += text))
  const browser = await launchBrowser()
  t.after(() => browser.close())
  await until("the cluster is ready", () => output.includes("The cluster is ready"))
  const pidOf = (node) => readFileSync(join(directory, "holdfast-cluster", node, "PID"), "utf8")

  const page = await newUser(browser)
  await page.goto(`http://localhost:${port}/demos/chat`)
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
