// A room that records the sockets that it accepts and their close codes.
export class Room {
  constructor(ctx) {
    this.ctx = ctx
  }
  async record(event) {
    await this.ctx.storage.put("events", [...((await this.ctx.storage.get("events")) ?? []), event])
  }
  async fetch(request) {
    const { pathname } = new URL(request.url)
    if (pathname === "/events") return Response.json((await this.ctx.storage.get("events")) ?? [])
    if (pathname === "/full") return new Response("The room is full.", { status: 409 })
    if (pathname === "/throw") throw new Error("on purpose")
    const [client, server] = Object.values(new WebSocketPair())
    this.ctx.acceptWebSocket(server)
    await this.record("open")
    return new Response(null, { status: 101, webSocket: client })
  }
  webSocketClose(_, code) {
    return this.record(code)
  }
}
