import { DAY_MS, Expiry } from "./lib/expiry";
import { HTTPObject, notFound, readFields, type Route } from "./lib/http";
import { currentUser } from "./lib/identity";
import { type Fields, raw } from "./lib/json";

const SESSION_TTL_MS = DAY_MS;

const SCHEMA = `
  CREATE TABLE IF NOT EXISTS sessions (
    id        TEXT PRIMARY KEY,
    createdAt INTEGER NOT NULL,
    expiresAt INTEGER NOT NULL,
    userId    TEXT,          -- JSON
    data      TEXT NOT NULL  -- JSON
  );
  CREATE INDEX IF NOT EXISTS sessions_by_expiry ON sessions (expiresAt)`;

type Session = {
  id: string;
  createdAt: number;
  expiresAt: number;
  userId: string | null;
  data: string;
};

/**
 * Login sessions that expire 24 hours after they were created or last read.
 *
 *     POST   /session       {userId, data}
 *     GET    /session/{id}
 *     DELETE /session/{id}
 */
export class UserSession extends HTTPObject {
  private readonly sql = this.ctx.storage.sql;
  private readonly expiry = new Expiry(this.ctx.storage, "sessions");

  constructor(ctx: DurableObjectState, env: Cloudflare.Env) {
    super(ctx, env);
    this.sql.exec(SCHEMA);
  }

  protected async route({ request, pattern, param }: Route) {
    switch (pattern) {
      case "POST /session":
        return this.create(await readFields(request));
      case "GET /session/*":
        return this.touch(this.find(param));
      case "DELETE /session/*":
        this.sql.exec("DELETE FROM sessions WHERE id = ?", this.find(param).id);
        return { deleted: true };
      default:
        throw notFound();
    }
  }

  override alarm() {
    return this.expiry.sweep();
  }

  private async create(body: Fields) {
    const now = Date.now();
    const data = body.get("data");
    const session = this.sql
      .exec<Session>(
        "INSERT INTO sessions VALUES (?, ?, ?, ?, ?) RETURNING *",
        crypto.randomUUID(),
        now,
        now + SESSION_TTL_MS,
        this.user() ?? body.get("userId")?.text ?? null,
        data?.parse() ? data.text : "{}",
      )
      .one();
    await this.expiry.schedule();
    return describe(session);
  }

  /** Checks the expiry itself, because the alarm that deletes the row can be late. */
  private find(id: string): Session {
    const [session] = this.sql.exec<Session>("SELECT * FROM sessions WHERE id = ?", id);
    if (!session || session.expiresAt <= Date.now()) throw notFound("Session not found");
    const user = this.user();
    if (user && user !== session.userId) throw notFound("Session not found");
    return session;
  }

  /** Returns the authenticated user as JSON. */
  private user(): string | undefined {
    const user = currentUser(this.ctx);
    return user && JSON.stringify(user);
  }

  private touch(session: Session) {
    const expiresAt = Date.now() + SESSION_TTL_MS;
    this.sql.exec("UPDATE sessions SET expiresAt = ? WHERE id = ?", expiresAt, session.id);
    return describe({ ...session, expiresAt });
  }
}

function describe({ id, userId, data, createdAt, expiresAt }: Session) {
  const lastActivity = expiresAt - SESSION_TTL_MS;
  return { id, userId: raw(userId), data: raw(data), createdAt, lastActivity };
}
