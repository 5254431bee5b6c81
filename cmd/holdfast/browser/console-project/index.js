// The project of the console's tests. It puts a request's body everywhere that the console shows data.

import { DurableObject } from "cloudflare:workers"

export class Cart extends DurableObject {
  async fetch(request) {
    const item = await request.text()
    if (request.url.endsWith("/gift")) return new Response(this.ctx.send(this.env.CART.getByName("grace"), "gift", item))
    if (request.url.endsWith("/tick")) {
      const ticker = setInterval(() => {}, 50)
      setTimeout(() => clearInterval(ticker), 30_000)
      return new Response("ticking")
    }
    const { storage } = this.ctx
    storage.sql.exec("CREATE TABLE IF NOT EXISTS items (name TEXT PRIMARY KEY, serial INTEGER)")
    storage.sql.exec("INSERT OR IGNORE INTO items VALUES (?, 9007199254740993)", item)
    await storage.put({ [item]: { item, quantity: 2 }, manual: `${"long ".repeat(1000)}end of manual` })
    console.log("added", item)
    return new Response("added")
  }

  async label(text) {
    await this.ctx.storage.put("label", text)
    return { text }
  }

  gift(item) {
    throw Object.assign(new Error(`no gifts, such as ${item}`), { retryable: false })
  }
}
