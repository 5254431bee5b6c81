import { Router, error, json } from "itty-router"

export class Shelf {
  constructor(state, env) {
    this.state = state
    this.state.blockConcurrencyWhile(async () => {
      this.books = (await this.state.storage.get("books")) || []
    })
    this.router = Router({ base: "/shelf/:name" })
    this.router
      .get("/", () => this.books)
      .put("/:book", async ({ params }) => {
        this.books.push(decodeURIComponent(params.book))
        await this.state.storage.put("books", this.books)
        return this.books
      })
      .all("*", () => error(404, "no such shelf"))
  }

  fetch(request) {
    return this.router.fetch(request).then(json).catch(error)
  }
}

const router = Router()

router.all("/shelf/:name/*", ({ params }, request, env) => env.SHELF.get(env.SHELF.idFromName(params.name)).fetch(request))

export default {
  fetch: (request, env) => router.fetch(request, request, env).then((response) => response ?? error(404))
}
