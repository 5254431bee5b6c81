import { env } from "cloudflare:workers"
import { type Connection, type ConnectionContext, Server, routePartykitRequest } from "partyserver"

export class Room extends Server {
  static options = { hibernate: true }

  onStart() {
    this.ctx.storage.sql.exec("CREATE TABLE IF NOT EXISTS lines (id INTEGER PRIMARY KEY, who TEXT, text TEXT)")
  }

  onConnect(connection: Connection<{ who: string }>, { request }: ConnectionContext) {
    connection.setState({ who: new URL(request.url).searchParams.get("who") ?? "nobody" })
    const lines = this.ctx.storage.sql.exec<{ who: string; text: string }>("SELECT who, text FROM lines ORDER BY id").toArray()
    connection.send(JSON.stringify(lines.map((line) => `${line.who}: ${line.text}`)))
  }

  onMessage(connection: Connection<{ who: string }>, text: string) {
    const who = connection.state!.who
    this.ctx.storage.sql.exec("INSERT INTO lines (who, text) VALUES (?, ?)", who, text)
    this.broadcast(`${who}: ${text}`, [connection.id])
  }
}

export class Echo extends Server {
  onMessage(connection: Connection, text: string) {
    connection.send(`${this.name} ${text}`)
  }
}

export default {
  async fetch(request: Request) {
    return (await routePartykitRequest(request, env)) ?? new Response("not here", { status: 404 })
  }
}
