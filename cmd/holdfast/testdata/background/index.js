// Each route responds at once, and stores a note after the delay in its query.
import { DurableObject } from "cloudflare:workers"

export class Notes extends DurableObject {
  add(note) {
    return this.ctx.storage.put(note, true)
  }
  addLater(note, delay) {
    this.ctx.waitUntil(scheduler.wait(delay).then(() => this.add(note)))
  }
  async list() {
    return [...(await this.ctx.storage.list()).keys()].join()
  }
}

export default {
  async fetch(request, env, ctx) {
    const notes = env.NOTES.getByName("notes")
    const url = new URL(request.url)
    const delay = Number(url.search.slice(1))
    if (url.pathname === "/worker") ctx.waitUntil(scheduler.wait(delay).then(() => notes.add("worker")))
    if (url.pathname === "/object") await notes.addLater("object", delay)
    if (url.pathname === "/timer") setTimeout(() => notes.add("timer"), delay)
    return new Response(await notes.list())
  },
}
