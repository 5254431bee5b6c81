// Runs real holdfast processes on loopback for the browser tests.

import { spawn } from "node:child_process"
import { randomBytes, randomInt } from "node:crypto"
import { once } from "node:events"
import { mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { createServer } from "node:net"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { setTimeout as sleep } from "node:timers/promises"
import { fileURLToPath } from "node:url"

export const binary = process.env.HOLDFAST_BINARY ?? fileURLToPath(new URL("../../../bin/holdfast", import.meta.url))

/** How long any wait may take, in milliseconds. Only a failing test waits that long. */
export const deadline = 120_000

/** Calls condition until it returns a truthy value without throwing, and returns that value. */
export async function until(description, condition, timeout = deadline) {
  let cause
  for (const end = Date.now() + timeout; Date.now() < end; await sleep(25)) {
    try {
      const value = await condition()
      if (value) return value
    } catch (error) {
      cause = error
    }
  }
  throw new Error(`timed out waiting until ${description}`, { cause })
}

/**
 * Returns an unused port. It is below the range from which the kernel picks ports, so that no
 * outgoing connection takes it while its node is down.
 */
export async function freePort(offsets = [0]) {
  for (;;) {
    const port = randomInt(10_000, 30_000)
    if ((await Promise.all(offsets.map((offset) => claim(port + offset)))).every(Boolean)) return port
  }
}

/** Returns a port for --http of `holdfast dev` or `holdfast demo`, which derive the ports of three nodes from it. */
export function freeDevPort() {
  return freePort([0, 100, 200].flatMap((node) => [node, node + 1, node + 2, node + 3]))
}

async function claim(port) {
  if (usedPorts.has(port)) return false
  usedPorts.add(port)
  const server = createServer().listen(port, "127.0.0.1")
  try {
    await once(server, "listening")
  } catch (error) {
    if (error.code === "EADDRINUSE") return false
    throw error
  }
  await once(server.close(), "close")
  return true
}

const usedPorts = new Set()

/** Returns the running node that owns an object, once there is one. */
export function ownerOf(nodes, object) {
  return until(`${object} has an owner`, async () => {
    const running = nodes.filter((node) => node.running)
    const slash = object.indexOf("/")
    const query = `missing=ok&class=${object.slice(0, slash)}&name=${object.slice(slash + 1)}`
    const { owner } = await (await fetch(`${running[0].adminURL}/api/v1/object/location?${query}`)).json()
    return running.find((node) => node.name === owner)
  })
}

/** Waits until every node finds all replicas of all shards healthy. */
export function healthy(nodes) {
  return Promise.all(nodes.map((node) =>
    until(`${node.name} finds the cluster healthy`, async () => (await (await fetch(`${node.adminURL}/api/v1/cluster`)).json()).state === "ok")))
}

/** One node. It keeps its addresses and its data across restarts. */
class Node {
  /** The standard output and standard error of all runs. */
  log = ""
  #process

  constructor(name, [http, admin, peer, gossip]) {
    this.name = name
    this.url = `http://127.0.0.1:${http}`
    this.adminURL = `http://127.0.0.1:${admin}`
    this.gossip = `127.0.0.1:${gossip}`
    this.args = ["--name", name, "--http", `127.0.0.1:${http}`, "--admin", `127.0.0.1:${admin}`]
    this.peerArgs = ["--peer-addr", `127.0.0.1:${peer}`, "--gossip", this.gossip]
  }

  get running() {
    return this.#process?.exitCode === null && this.#process.signalCode === null
  }

  /** Starts the process, and returns when it has printed its banner. */
  start() {
    const child = (this.#process = spawn(binary, this.args, { stdio: ["ignore", "pipe", "pipe"] }))
    const kill = () => child.kill("SIGKILL")
    process.once("exit", kill)
    child.once("exit", () => process.off("exit", kill))
    return new Promise((resolve, reject) => {
      const fail = (reason) => reject(new Error(`${this.name} did not start: ${reason}\n${this.log}`))
      setTimeout(fail, deadline, "timed out").unref()
      child.once("error", fail).once("close", (code) => fail(`exit code ${code}`))
      child.stderr.on("data", (text) => (this.log += text))
      child.stdout.on("data", (text) => (this.log += text)).once("data", resolve)
    })
  }

  /** Sends SIGSTOP, so that the node's connections stay open but nothing is handled. */
  freeze() {
    this.#process.kill("SIGSTOP")
  }

  /** Sends SIGKILL, and returns when the process has exited. */
  async kill() {
    if (!this.running) return
    this.#process.kill("SIGKILL")
    await once(this.#process, "exit")
  }
}

/**
 * Starts a cluster, or a standalone node if size is 1. flags lists further flags, or is a function
 * of a node and all nodes that returns them. The caller must call stop.
 */
export async function startCluster({ size = 3, flags = [] } = {}) {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-browser-"))
  const key = join(directory, "cluster.key")
  writeFileSync(key, randomBytes(32).toString("base64"), { mode: 0o600 })
  const nodes = []
  for (let i = 1; i <= size; i++) {
    nodes.push(new Node(`node-${i}`, await Promise.all([freePort(), freePort(), freePort(), freePort()])))
  }
  const seeds = nodes.map((node) => node.gossip).join()
  for (const node of nodes) {
    node.args.push("--data", join(directory, node.name))
    if (size > 1) node.args.push(...node.peerArgs, "--cluster-key-file", key, "--join", seeds, "--bootstrap-expect", `${size}`)
    node.args.push(...(typeof flags === "function" ? await flags(node, nodes) : flags))
  }
  const stop = async () => {
    await Promise.all(nodes.map((node) => node.kill()))
    rmSync(directory, { recursive: true, force: true })
  }
  try {
    await Promise.all(nodes.map((node) => node.start()))
  } catch (error) {
    await stop()
    throw error
  }
  return { nodes, stop }
}

/** Starts `holdfast demo` in a new directory, and returns when its three nodes are ready. The caller must call stop. */
export async function startDemo() {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-demo-"))
  const port = await freeDevPort()
  const demo = spawn(binary, ["demo", "--http", `127.0.0.1:${port}`], { cwd: directory, stdio: ["ignore", "pipe", "inherit"] })
  process.once("exit", () => demo.kill("SIGKILL"))
  const stop = async () => {
    if (demo.kill("SIGINT")) await once(demo, "exit")
    rmSync(directory, { recursive: true, force: true })
  }
  let output = ""
  demo.stdout.on("data", (text) => (output += text))
  try {
    await until("the cluster is ready", () => output.includes("The cluster is ready"))
  } catch (error) {
    await stop()
    throw error
  }
  return { directory, urls: [0, 100, 200].map((offset) => `http://127.0.0.1:${port + offset}`), stop }
}
