import assert from "node:assert/strict"
import { test } from "node:test"
import { checkAccessibility, launchBrowser, newUser } from "./browser.js"
import { startCluster } from "./cluster.js"

test("the home page lists the classes", async (t) => {
  const cluster = await startCluster({ size: 1 })
  t.after(cluster.stop)
  const browser = await launchBrowser()
  t.after(() => browser.close())
  const page = await newUser(browser)
  await page.goto(cluster.nodes[0].url)
  await page.getByText("ChatRoom", { exact: true }).waitFor()
  await checkAccessibility(page)
  assert.deepEqual(page.problems, [])
})
