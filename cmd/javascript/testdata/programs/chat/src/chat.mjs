import page from "./chat.html"

export default {
  async fetch(request, env) {
    const [, name] = new URL(request.url).pathname.split("/")
    if (!name) return new Response(page, { headers: { "Content-Type": "text/html;charset=UTF-8" } })
    return env.rooms.get(env.rooms.idFromName(name)).fetch(request)
  }
}

export class Room {
  constructor(state, env) {
    this.state = state
    this.env = env
  }

  async fetch(request) {
    if (request.headers.get("Upgrade") !== "websocket") return new Response("expected websocket", { status: 400 })
    const [client, server] = Object.values(new WebSocketPair())
    this.state.acceptWebSocket(server)
    server.serializeAttachment({ brake: this.env.brakes.idFromName(request.headers.get("CF-Connecting-IP")).toString() })
    return new Response(null, { status: 101, webSocket: client })
  }

  async webSocketMessage(socket, text) {
    const { brake } = socket.deserializeAttachment()
    const allowed = await this.env.brakes.get(this.env.brakes.idFromString(brake)).fetch("https://brake/")
    if ((await allowed.text()) !== "yes") return socket.send("slow down")
    for (const one of this.state.getWebSockets()) one.send(text)
  }
}

export class Brake {
  said = 0

  async fetch() {
    return new Response(++this.said > 3 ? "no" : "yes")
  }
}
