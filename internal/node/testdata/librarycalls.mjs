// Runs the TypeScript client for TestLibraryCallsScale, with the clock and the network of the test.
// Each line of input has the time, and new calls or responses. Each line of output has the resulting requests.
// Usage: node librarycalls.mjs LANES ENDPOINT...
import { createInterface } from "node:readline"
import { setImmediate } from "node:timers/promises"
import { Client } from "../../../transport/client/js/client.js"

const [lanes, ...endpoints] = process.argv.slice(2)
const timers = new Set()
const pending = new Map()
let now, outcomes
let requests = []
let lastId = 0

Date.now = () => now
globalThis.setTimeout = (run, ms) => {
  const timer = { run, at: now + Math.ceil(ms), unref() {} }
  timers.add(timer)
  return timer
}
globalThis.clearTimeout = (timer) => timers.delete(timer)
globalThis.fetch = (URL, { headers, body, signal }) =>
  new Promise((resolve, reject) => {
    requests.push({ ID: ++lastId, URL, Headers: Object.fromEntries(headers), Body: body })
    pending.set(lastId, { resolve, reject })
    signal.addEventListener("abort", () => reject(signal.reason))
  })

async function run(calls) {
  const results = []
  let next = 0
  const lane = async () => {
    for (let i; (i = next++) < calls.length; ) {
      const lobby = new Client({ endpoints, token: calls[i].Token }).object("Lobby", "main")
      results[i] = await lobby.call(calls[i].Method, calls[i].Number).then(
        () => "ok",
        (error) => (error.outcome === "unknown" ? "unknown" : error.message),
      )
    }
  }
  await Promise.all(Array.from({ length: Number(lanes) }, lane))
  outcomes = results
}

for await (const line of createInterface({ input: process.stdin })) {
  const step = JSON.parse(line)
  now = step.Now
  if (step.Calls) run(step.Calls)
  for (const { ID, Status, Headers, Body } of step.Responses ?? []) {
    if (Status) pending.get(ID).resolve(new Response(Body, { status: Status, headers: Headers }))
    else pending.get(ID).reject(new TypeError("fetch failed"))
    pending.delete(ID)
  }
  for (const timer of timers) if (timer.at <= now && timers.delete(timer)) timer.run()
  await setImmediate() // the client waits for nothing but microtasks
  console.log(JSON.stringify({ Requests: requests, NextTimer: Math.min(now + 1000, ...[...timers].map(({ at }) => at)), Outcomes: outcomes }))
  requests = []
  outcomes = undefined
}
