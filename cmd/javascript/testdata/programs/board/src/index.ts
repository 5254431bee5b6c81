import { Hono } from "hono"
import { z } from "zod"

import type { Board } from "./board"

export { Board } from "./board"

type Bindings = { BOARD: DurableObjectNamespace<Board> }

const input = z.object({ text: z.string().min(1).max(20) })

const app = new Hono<{ Bindings: Bindings }>()

app.onError((error, c) => c.json({ error: error.message }, 500))

app.post("/boards/:name", async (c) => {
  const note = input.safeParse(await c.req.json())
  if (!note.success) return c.json({ error: note.error.issues[0].path.join() }, 400)
  return c.json(await c.env.BOARD.getByName(c.req.param("name")).add(note.data.text), 201)
})

app.get("/boards/:name", async (c) => {
  const notes = await c.env.BOARD.getByName(c.req.param("name")).notes()
  return c.json([...notes.values()].map((note) => `${note.text} ${note.at instanceof Date}`))
})

app.delete("/boards/:name/:id", async (c) => {
  return c.json(await c.env.BOARD.getByName(c.req.param("name")).remove(c.req.param("id")))
})

export default app
