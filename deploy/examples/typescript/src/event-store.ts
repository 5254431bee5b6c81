import {
  ClientError,
  HTTPObject,
  InvalidInput,
  jsonResponse,
  notFound,
  readFields,
  type Route,
} from "./lib/http";
import { currentUser } from "./lib/identity";
import { Fields, raw, type RawJSON, stringify } from "./lib/json";

const MAX_ACTIVITIES = 1000;
/** The length limit of an event type, user ID or email address. */
const MAX_LABEL_LENGTH = 1024;

const SCHEMA = `
  CREATE TABLE IF NOT EXISTS events (
    version   INTEGER PRIMARY KEY,
    timestamp INTEGER NOT NULL,
    type      TEXT,
    json      TEXT NOT NULL
  );
  CREATE TABLE IF NOT EXISTS users (
    key        TEXT PRIMARY KEY,
    userId     TEXT,  -- JSON
    email      TEXT,  -- JSON
    createdAt  INTEGER NOT NULL,
    orderCount INTEGER NOT NULL DEFAULT 0,
    totalSpent REAL NOT NULL DEFAULT 0
  );
  CREATE TABLE IF NOT EXISTS order_totals (
    period TEXT PRIMARY KEY,  -- YYYY-MM-DD or YYYY-MM, in UTC
    count  INTEGER NOT NULL,
    total  REAL NOT NULL
  );
  CREATE TABLE IF NOT EXISTS activities (version INTEGER PRIMARY KEY, json TEXT NOT NULL)`;

type EventRow = { version: number; timestamp: number; json: string };
type UserRow = { key: string; userId: string | null; email: string | null };

/**
 * An append-only event log with three projections: user_summary, order_totals and activity_log.
 * An event and its effect on the projections are written in one transaction.
 *
 *     POST /events    {eventType, data, expectedVersion}
 *     GET  /events?from={version}&to={version}&type={eventType}
 *     GET  /projection/{name}
 *     POST /snapshot  {projectionName}
 */
export class EventStore extends HTTPObject {
  private readonly sql = this.ctx.storage.sql;

  constructor(ctx: DurableObjectState, env: Cloudflare.Env) {
    super(ctx, env);
    this.sql.exec(SCHEMA);
  }

  protected async route({ request, pattern, param }: Route) {
    switch (pattern) {
      case "POST /events": {
        const body = await readFields(request);
        return this.ctx.storage.transactionSync(() => this.append(body));
      }
      case "GET /events":
        return jsonResponse(toStream(this.list(new URL(request.url).searchParams)));
      case "GET /projection/*":
        return this.readProjection(param);
      case "POST /snapshot":
        // The stored projections are always current, so the requested snapshot already exists.
        projectionReader((await readFields(request)).string("projectionName"));
        return { snapshotCreated: true, version: this.latest().version };
      default:
        throw notFound();
    }
  }

  private latest(): { version: number; timestamp: number } {
    const query = "SELECT version, timestamp FROM events ORDER BY version DESC LIMIT 1";
    return this.sql.exec<EventRow>(query).toArray()[0] ?? { version: 0, timestamp: Date.now() };
  }

  /** Runs in a transaction: an event that a projection rejects leaves no trace. */
  private append(body: Fields) {
    const current = this.latest().version;
    const expected = body.get("expectedVersion")?.parse() ?? current;
    if (!Number.isFinite(expected)) throw new InvalidInput();
    if (expected !== current) throw new ClientError(409, "Concurrency conflict");

    const type = body.get("eventType");
    const typeName = body.string("eventType") ?? null;
    if (type && typeName === null) throw new InvalidInput();

    const id = crypto.randomUUID();
    const data = body.get("data");
    const version = current + 1;
    const timestamp = Date.now();
    const summary = this.project(label(type), data, timestamp);

    const userId = currentUser(this.ctx);
    const metadata = { correlationId: crypto.randomUUID(), causationId: null, userId };
    const event = stringify({ id, type, data, version, timestamp, metadata });
    this.sql.exec("INSERT INTO events VALUES (?, ?, ?, ?)", version, timestamp, typeName, event);

    const activity = stringify({ eventId: id, type, timestamp, summary });
    this.sql.exec("INSERT INTO activities VALUES (?, ?)", version, activity);
    this.sql.exec("DELETE FROM activities WHERE version <= ?", version - MAX_ACTIVITIES);
    return { eventId: id, version, timestamp };
  }

  /** Updates the users and order totals, and returns a summary for the activity log. */
  private project(type: string, data: RawJSON | undefined, timestamp: number): string {
    switch (type) {
      case "UserCreated":
        return this.userCreated(fieldsOf(data), timestamp);
      case "UserDeleted":
        return this.userDeleted(fieldsOf(data));
      case "OrderCompleted":
        return this.orderCompleted(fieldsOf(data), timestamp);
      default:
        return `${type} event occurred`;
    }
  }

  private userCreated(data: Fields, timestamp: number): string {
    const userId = data.get("userId");
    const email = data.get("email");
    this.sql.exec(
      "INSERT OR REPLACE INTO users (key, userId, email, createdAt) VALUES (?, ?, ?, ?)",
      label(userId),
      userId?.text ?? null,
      email?.text ?? null,
      timestamp,
    );
    return `User ${label(email)} created`;
  }

  private userDeleted(data: Fields): string {
    const key = label(data.get("userId"));
    this.sql.exec("DELETE FROM users WHERE key = ?", key);
    return `User ${key} deleted`;
  }

  private orderCompleted(data: Fields, timestamp: number): string {
    const amount = data.number("total");
    if (amount === undefined) throw new InvalidInput();
    const addToUser = `
      UPDATE users SET orderCount = orderCount + 1, totalSpent = totalSpent + ?
      WHERE key = ? RETURNING totalSpent AS total`;
    const addToPeriods = `
      INSERT INTO order_totals VALUES (?2, 1, ?1), (?3, 1, ?1)
      ON CONFLICT DO UPDATE SET count = count + 1, total = total + ?1 RETURNING total`;
    const date = new Date(timestamp).toISOString();
    const sums = [
      ...this.sql.exec(addToUser, amount, label(data.get("userId"))),
      ...this.sql.exec(addToPeriods, amount, date.slice(0, 10), date.slice(0, 7)),
    ];
    // JSON cannot represent a sum that has overflowed.
    if (!sums.every(({ total }) => Number.isFinite(total))) throw new InvalidInput();
    return `Order completed for $${amount}`;
  }

  /** Yields the response one event at a time, because the log may not fit in memory. */
  private *list(params: URLSearchParams): Generator<string> {
    const current = this.latest().version;
    const type = params.get("type") || null;
    const to = Math.min(parseInt(params.get("to") || `${current}`, 10), current);
    let from = parseInt(params.get("from") || "1", 10);
    const query = `
      SELECT version, json FROM events
      WHERE version BETWEEN ?1 AND ?2 AND (?3 IS NULL OR type = ?3) ORDER BY version LIMIT 1`;

    yield '{"events":[';
    let count = 0;
    while (from <= to) {
      const [event] = this.sql.exec<EventRow>(query, from, to, type).toArray();
      if (!event) break;
      yield count++ === 0 ? event.json : `,${event.json}`;
      from = event.version + 1;
    }
    yield `],"totalEvents":${count},"currentVersion":${current}}`;
  }

  private readProjection(name: string) {
    const read = projectionReader(name);
    const { version, timestamp } = this.latest();
    const data = version > 0 ? read(this.sql) : {};
    return { projection: name, data, lastEventVersion: version, updatedAt: timestamp };
  }
}

function projectionReader(name: string | undefined): (sql: SqlStorage) => object {
  if (name === "user_summary") return userSummary;
  if (name === "order_totals") return orderTotals;
  if (name === "activity_log") return activityLog;
  throw notFound("Projection not found");
}

function userSummary(sql: SqlStorage) {
  const users = new Map<string, object>();
  for (const { key, ...user } of sql.exec<UserRow>("SELECT * FROM users ORDER BY key")) {
    users.set(key, { ...user, userId: raw(user.userId), email: raw(user.email) });
  }
  return users;
}

function orderTotals(sql: SqlStorage) {
  const query = "SELECT * FROM order_totals WHERE period GLOB ? ORDER BY period";
  const totals = (pattern: string) =>
    new Map(Array.from(sql.exec(query, pattern), ({ period, ...sums }) => [period, sums]));
  return { daily: totals("????-??-??"), monthly: totals("????-??") };
}

function activityLog(sql: SqlStorage) {
  const rows = sql.exec<{ json: string }>("SELECT json FROM activities ORDER BY version");
  return { activities: Array.from(rows, ({ json }) => raw(json)) };
}

function fieldsOf(data: RawJSON | undefined): Fields {
  const fields = data?.text.startsWith("{") && Fields.parse(data.text);
  if (!fields) throw new InvalidInput();
  return fields;
}

/** Converts a scalar to text, so that 7 and "7" name the same user. */
function label(field: RawJSON | undefined): string {
  const value = field?.parse();
  if (value instanceof Object) throw new InvalidInput();
  const text = String(value);
  if (text.length > MAX_LABEL_LENGTH || !text.isWellFormed()) throw new InvalidInput();
  return text;
}

/** Streams text with backpressure: chunks are produced only as fast as the client reads them. */
function toStream(chunks: Iterator<string>): ReadableStream<Uint8Array> {
  const encoder = new TextEncoder();
  return new ReadableStream({
    pull(controller) {
      const { done, value } = chunks.next();
      if (done) controller.close();
      else controller.enqueue(encoder.encode(value));
    },
  });
}
