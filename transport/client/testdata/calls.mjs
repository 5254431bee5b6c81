// Makes the calls of TestCallOutcomes with the TypeScript client, and prints the outcome of each.
// Usage: node calls.mjs ENDPOINT SCRIPT...
import { Client } from "../js/client.js"

const [endpoint, ...scripts] = process.argv.slice(2)
const outcomes = scripts.map((script) => {
  let tokens = 0
  const client = new Client({ endpoints: [endpoint], token: () => `token-${++tokens}`, timeout: 300_000, attemptTimeout: 300_000 })
  const options = script.startsWith("nokey") ? { idempotencyKey: false } : {}
  return client.object("Script", script).call("run", {}, options).catch((error) => error.outcome)
})
console.log((await Promise.all(outcomes)).join("\n"))
