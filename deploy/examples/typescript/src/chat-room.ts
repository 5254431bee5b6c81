import { DAY_MS, Expiry } from "./lib/expiry";
import { InvalidInput, notFound, readFields, type Route } from "./lib/http";
import { currentUser } from "./lib/identity";
import { type Fields, RawJSON, stringify } from "./lib/json";
import { SocketObject } from "./lib/sockets";

const MAX_MESSAGES = 1000;
const MESSAGE_TTL_MS = 7 * DAY_MS;

type PageLimit = { messages: number; bytes: number };
const HTTP_PAGE: PageLimit = { messages: 50, bytes: 1024 * 1024 };
const JOIN_PAGE: PageLimit = { messages: 10, bytes: 64 * 1024 };
const NEWEST = Number.MAX_SAFE_INTEGER;

const SCHEMA = `
  CREATE TABLE IF NOT EXISTS messages (
    seq       INTEGER PRIMARY KEY,
    expiresAt INTEGER NOT NULL,
    json      TEXT NOT NULL
  );
  CREATE INDEX IF NOT EXISTS messages_by_expiry ON messages (expiresAt)`;

/**
 * A chat room that keeps its last 1,000 messages for up to 7 days.
 *
 *     GET  /messages?before={cursor}
 *     POST /messages  {username, text}
 *
 * A socket sends chat, typing and ping. It receives history, user_count, chat, typing and pong.
 */
export class ChatRoom extends SocketObject {
  private readonly sql = this.ctx.storage.sql;
  private readonly expiry = new Expiry(this.ctx.storage, "messages");

  constructor(ctx: DurableObjectState, env: Cloudflare.Env) {
    super(ctx, env);
    this.sql.exec(SCHEMA);
  }

  protected async route({ request, pattern }: Route) {
    switch (pattern) {
      case "GET /messages":
        return this.list(new URL(request.url).searchParams.get("before"));
      case "POST /messages":
        await this.publish(await readFields(request));
        return { success: true };
      default:
        throw notFound();
    }
  }

  protected onConnect(socket: WebSocket) {
    this.ctx.acceptWebSocket(socket);
    const { messages } = this.page(NEWEST, JOIN_PAGE);
    if (messages.length > 0) this.send(socket, { type: "history", messages });
    this.broadcastUserCount();
  }

  protected onMessage(socket: WebSocket, message: Fields) {
    switch (message.string("type")) {
      case "chat":
        return this.publish(message);
      case "typing":
        return this.broadcast(
          { type: "typing", username: this.username(message), isTyping: message.get("isTyping") },
          socket,
        );
      case "ping":
        return this.send(socket, { type: "pong", timestamp: Date.now() });
    }
  }

  protected onDisconnect() {
    this.broadcastUserCount();
  }

  override alarm() {
    return this.expiry.sweep();
  }

  private broadcastUserCount() {
    this.broadcast({ type: "user_count", count: this.sockets().length });
  }

  private username(input: Fields) {
    return currentUser(this.ctx) ?? input.get("username");
  }

  private async publish(input: Fields) {
    if (!(currentUser(this.ctx) ?? input.string("username")) || !input.string("text")) {
      throw new InvalidInput("Username and text required");
    }
    const message = {
      id: crypto.randomUUID(),
      username: this.username(input),
      text: input.get("text"),
      timestamp: Date.now(),
      type: "chat",
    };
    const { seq } = this.sql
      .exec<{ seq: number }>(
        "INSERT INTO messages (expiresAt, json) VALUES (?, ?) RETURNING seq",
        message.timestamp + MESSAGE_TTL_MS,
        stringify(message),
      )
      .one();
    this.sql.exec("DELETE FROM messages WHERE seq <= ?", seq - MAX_MESSAGES);
    // Frames sent after a write are delivered exactly once, even if this node fails now.
    this.broadcast(message);
    await this.expiry.schedule();
  }

  private list(cursor: string | null) {
    const before = cursor ? Number(cursor) : NEWEST;
    if (!Number.isSafeInteger(before) || before < 1) throw new InvalidInput();
    const { messages, next } = this.page(before, HTTP_PAGE);
    const { total } = this.sql.exec("SELECT count(*) AS total FROM messages").one();
    // The first page has a cursor only if the size limit cut it short.
    const complete = !cursor && messages.length === HTTP_PAGE.messages;
    return { messages, total, before: complete ? undefined : next };
  }

  /**
   * Returns the last messages before a sequence number, oldest first, and the cursor of the next
   * page if there is one. A message above the size limit gets a page of its own.
   */
  private page(before: number, limit: PageLimit): { messages: RawJSON[]; next?: number } {
    const candidates = this.sql.exec<{ seq: number; size: number }>(
      "SELECT seq, octet_length(json) AS size FROM messages WHERE seq < ? ORDER BY seq DESC LIMIT ?",
      before,
      limit.messages + 1,
    );
    const messages: RawJSON[] = [];
    let bytes = 0;
    for (const { seq, size } of candidates.toArray()) {
      bytes += size;
      const full = messages.length === limit.messages || bytes > limit.bytes;
      if (full && messages.length > 0) return { messages, next: seq + 1 };
      const row = this.sql.exec<{ json: string }>("SELECT json FROM messages WHERE seq = ?", seq);
      messages.unshift(new RawJSON(row.one().json));
    }
    return { messages };
  }
}
