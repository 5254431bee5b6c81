// The project that TestWriteDataDirectories deploys. The archives hold their own build of it.
import { DurableObject } from "cloudflare:workers"

export class Notes extends DurableObject {
  async add(text) {
    const { sql } = this.ctx.storage
    sql.exec("CREATE TABLE IF NOT EXISTS notes (id INTEGER PRIMARY KEY, text TEXT UNIQUE, pad BLOB)")
    const { id } = sql.exec("INSERT INTO notes VALUES (NULL, ?, zeroblob(20000)) RETURNING id", text).one()
    await this.ctx.storage.put(`note/${id}`, {
      text,
      date: new Date(1e12),
      big: 2n ** 70n,
      map: new Map([[1, new Set(["é", 0.5])]]),
      bytes: new Uint8Array([0, 255]),
    })
    return id
  }

  async dump() {
    const { sql } = this.ctx.storage
    const values = [...(await this.ctx.storage.list())].map(([key, v]) => [
      key, v.text, v.date.toISOString(), v.big.toString(16), [...v.map.get(1)], [...v.bytes],
    ])
    return {
      id: this.ctx.id.toString(),
      rows: sql.exec("SELECT id, text, length(pad) AS pad FROM notes ORDER BY text").toArray(),
      values,
      alarm: await this.ctx.storage.getAlarm(),
      env: [this.env.GREETING, this.env.TOKEN],
    }
  }

  remind(milliseconds) {
    return this.ctx.storage.setAlarm(Date.now() + Number(milliseconds))
  }

  async fetch() {
    const { size } = await this.ctx.storage.list()
    return Response.json(await this.add(`forwarded after ${size} notes`))
  }

  async alarm() {
    await this.add("written by the alarm")
  }
}

// POST /NAME/METHOD calls a method with the body as its argument. POST /NAME/fetch is forwarded.
export default {
  async fetch(request, env) {
    const [, name, method] = new URL(request.url).pathname.split("/")
    if (method === "fetch") return env.NOTES.getByName(name).fetch(request)
    return Response.json((await env.NOTES.getByName(name)[method](await request.text())) ?? null)
  },
}
