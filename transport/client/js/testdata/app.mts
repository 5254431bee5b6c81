import { CallError, Client, type Data, type SocketState } from "@holdfast-dev/client"

interface Counter {
  increment(input: { by: number }): { value: number }
  reset(): void
}

const client = new Client({ endpoints: ["http://127.0.0.1:8080"] })
const counter = client.object<Counter>("Counter", "clicks")

// This function is only compiled.
export async function typed(): Promise<number> {
  await counter.call("reset")
  await counter.call("reset", undefined, { timeout: 1000 })
  await client.object("Any", "thing").call("path", { a: 1 }, { idempotencyKey: false })
  // @ts-expect-error: no such method
  await counter.call("decrement", { by: 1 })
  // @ts-expect-error: wrong argument
  await counter.call("increment", { by: "1" })
  const socket = counter.connect()
  socket.on("state", (state: SocketState) => state)
  socket.channel("any").on("value", (value) => value.anything)
  socket.on("reset", ({ unconfirmed }) => unconfirmed.forEach((data: Data) => socket.send(data)))
  return (await counter.call("increment", { by: 1 })).value
}

if (!(CallError.prototype instanceof Error)) throw new Error("the module is not the client")
