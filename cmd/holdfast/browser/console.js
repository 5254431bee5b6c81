// Sets up a cluster for the admin console: zones, tokens, backups, a deployment and traffic.

import { execFile } from "node:child_process"
import { createHash } from "node:crypto"
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { setTimeout as sleep } from "node:timers/promises"
import { promisify } from "node:util"
import { binary, startCluster, until } from "./cluster.js"

export const tokens = { alice: "the-token-of-alice", victor: "the-token-of-victor" }
const roles = { alice: "operate,data", victor: "read" }

/** Copies the test project into a directory, where commands may write. */
export function copyProject(directory) {
  const project = join(directory, "shop")
  cpSync(new URL("console-project", import.meta.url), project, { recursive: true })
  return project
}

/** Starts three nodes. The caller must call stop. */
export async function startConsoleCluster() {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-console-"))
  const file = (name, content) => (writeFileSync(join(directory, name), content, { mode: 0o600 }), join(directory, name))
  const hash = (token) => createHash("sha256").update(token).digest("hex")
  const list = file("admin.tokens", Object.keys(tokens).map((name) => `${name} ${roles[name]} ${hash(tokens[name])}\n`).join(""))
  const auditLog = join(directory, "audit.log")
  mkdirSync(join(directory, "backups"))
  const { nodes, stop } = await startCluster({
    flags: (node, nodes) => [
      "--zone", `eu-${"abc"[nodes.indexOf(node)]}`, "--admin-tokens-file", list, "--audit-log", auditLog, "--backup-to", join(directory, "backups"),
    ],
  })
  const admin = (node, path) => fetch(`${node.adminURL}/api/v1${path}`, { headers: { Authorization: `Bearer ${tokens.alice}` } })
  const deployFlags = [copyProject(directory), "--admin", new URL(nodes[0].adminURL).host, "--admin-token-file", file("alice.token", tokens.alice)]
  return {
    nodes, auditLog, admin,
    healthy: () => until("the cluster is healthy", async () => (await (await admin(nodes[0], "/cluster")).json()).state === "ok"),
    deploy: (message) => until("the project is deployed", () => promisify(execFile)(binary, ["deploy", ...deployFlags, "--message", message])),
    stop: () => stop().finally(() => rmSync(directory, { recursive: true, force: true })),
  }
}

/**
 * Increments counters of different popularity through the running nodes. Each client pauses for the
 * given milliseconds between requests. It returns a function that stops the clients.
 */
export function startTraffic(nodes, { clients, pause }) {
  const names = ["front-page", "checkout", "search", "sign-ups", "downloads", "newsletter", "pricing", "careers"]
  const stopped = new AbortController()
  const running = Array.from({ length: clients }, async () => {
    while (!stopped.signal.aborted) {
      const up = nodes.filter((node) => node.running)
      const url = `${up[Math.floor(Math.random() * up.length)]?.url}/objects/Counter/${names[Math.floor(Math.random() ** 2.5 * names.length)]}/increment`
      await fetch(url, { method: "POST", signal: AbortSignal.any([stopped.signal]) }).then((response) => response.text()).catch(() => {}) // nodes get killed
      await sleep(pause)
    }
  })
  return () => (stopped.abort(), Promise.all(running))
}

export async function signIn(page, node, token) {
  await page.goto(node.adminURL)
  await page.getByLabel("Admin token").fill(token)
  await page.keyboard.press("Enter")
  await page.locator("#nodes tbody tr").first().waitFor()
}
