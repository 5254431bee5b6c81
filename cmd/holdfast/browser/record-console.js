// Takes the README's screenshot of the console, shortly after a node of a loaded cluster was killed.
//
//   node record-console.js OUTPUT

import { execFileSync } from "node:child_process"
import { setTimeout as sleep } from "node:timers/promises"
import { launchBrowser, newUser } from "./browser.js"
import { signIn, startConsoleCluster, startTraffic, tokens } from "./console.js"

const [cluster, browser] = [await startConsoleCluster(), await launchBrowser()]
const stopTraffic = startTraffic(cluster.nodes, { clients: 8, pause: 50 })
try {
  const page = await newUser(browser, { colorScheme: "dark", viewport: { width: 1360, height: 1048 }, deviceScaleFactor: 1.5 })
  await signIn(page, cluster.nodes[0], tokens.alice)
  await sleep(48_000) // the charts show a minute
  await cluster.nodes[2].kill()
  await sleep(15_000)
  const input = await page.screenshot({ fullPage: true })
  execFileSync("cwebp", ["-quiet", "-lossless", "-o", process.argv[2], "--", "-"], { input })
} finally {
  await Promise.all([stopTraffic(), browser.close(), cluster.stop()])
}
