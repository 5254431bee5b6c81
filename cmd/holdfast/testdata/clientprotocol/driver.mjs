// Drives the TypeScript client for TestClientProtocol. See protocolDriver in clientprotocol_test.go.
// Usage: node driver.mjs OBJECT ENDPOINT...
import { createInterface } from "node:readline"

const [name, ...endpoints] = process.argv.slice(2)
const served = await (await fetch(`${endpoints[0]}/holdfast/client.js`)).text()
const { Client } = await import(`data:text/javascript,${encodeURIComponent(served)}`)

const tally = new Client({ endpoints, timeout: 300_000 }).object("Tally", name)
const socket = tally.connect("", { heartbeat: 250 })
socket.on("message", (data) => console.log(typeof data === "string" ? `text ${data}` : `binary ${Buffer.from(data)}`))
socket.on("nodes", ({ gateway, owner }) => console.log(`nodes ${gateway} ${owner}`))
socket.on("open", () => console.log("open"))
socket.on("reset", ({ unconfirmed }) => console.log(`reset ${unconfirmed.length}`))
socket.on("close", ({ code, unconfirmed }) => console.log(`close ${code} ${unconfirmed.length}`))

let sent = 0
let calls = Promise.resolve()
for await (const line of createInterface({ input: process.stdin })) {
  while (sent < Number(line)) {
    await socket.ready()
    const text = String(++sent)
    socket.send(sent % 7 === 0 ? Buffer.from(text) : text)
    if (sent % 10 === 0) socket.send("volatile", { volatile: true })
    if (sent % 100 === 0) calls = calls.then(async () => console.log(`call ${await tally.call("call", {})}`))
  }
}
await Promise.all([calls, socket.flush()])
socket.close()
