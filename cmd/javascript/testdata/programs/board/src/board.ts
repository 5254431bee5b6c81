import { DurableObject } from "cloudflare:workers"
import { nanoid } from "nanoid"

export type Note = { id: string; text: string; at: Date }

export class Board extends DurableObject<Env> {
  async add(text: string): Promise<Note> {
    const note = { id: nanoid(8), text, at: new Date() }
    await this.ctx.storage.put(`note:${note.id}`, note)
    return note
  }

  async notes(): Promise<Map<string, Note>> {
    return this.ctx.storage.list<Note>({ prefix: "note:" })
  }

  async remove(id: string): Promise<boolean> {
    return this.ctx.storage.delete(`note:${id}`)
  }
}
