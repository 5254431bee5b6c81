import { DAY_MS, Expiry } from "./lib/expiry";
import { ClientError, HTTPObject, InvalidInput, notFound, readFields, type Route } from "./lib/http";
import { currentUser } from "./lib/identity";
import { type Fields, raw } from "./lib/json";

const DEFAULT_TTL_MS = 30_000;
const MAX_TTL_MS = DAY_MS;
const MAX_NAME_LENGTH = 2000;

// AUTOINCREMENT never reuses a value, even after a delete, so it can serve as the fencing token.
const SCHEMA = `
  CREATE TABLE IF NOT EXISTS locks (
    token      INTEGER PRIMARY KEY AUTOINCREMENT,
    key        TEXT NOT NULL UNIQUE,
    lockId     TEXT NOT NULL,
    acquiredAt INTEGER NOT NULL,
    expiresAt  INTEGER NOT NULL,
    ownerId    TEXT NOT NULL
  );
  CREATE INDEX IF NOT EXISTS locks_by_expiry ON locks (expiresAt);
  CREATE TABLE IF NOT EXISTS items (
    seq        INTEGER PRIMARY KEY,
    queue      TEXT NOT NULL,
    priority   REAL NOT NULL,
    itemId     TEXT NOT NULL,
    enqueuedAt INTEGER NOT NULL,
    json       TEXT NOT NULL
  );
  CREATE INDEX IF NOT EXISTS items_in_order ON items (queue, priority DESC, seq)`;

type Lock = { token: number; lockId: string; expiresAt: number; ownerId: string };
type Item = { itemId: string; enqueuedAt: number; json: string };

/**
 * Locks that expire, and priority queues.
 *
 *     POST   /lock          {key, ownerId, ttl, fencing}; acquires or extends a lock
 *     DELETE /lock/{key}    {ownerId}
 *     GET    /locks
 *     POST   /queue         {queueName, item, priority}
 *     GET    /queue/{name}  removes the oldest item of the highest priority
 *
 * With "fencing": true the response has a token that grows with every new lock. A resource that
 * rejects tokens below the highest it has seen is safe from an owner whose lock has expired.
 */
export class CoordinationService extends HTTPObject {
  private readonly sql = this.ctx.storage.sql;
  private readonly expiry = new Expiry(this.ctx.storage, "locks");

  constructor(ctx: DurableObjectState, env: Cloudflare.Env) {
    super(ctx, env);
    this.sql.exec(SCHEMA);
  }

  protected async route({ request, pattern, param }: Route) {
    switch (pattern) {
      case "POST /lock":
        return this.acquire(await readFields(request));
      case "DELETE /lock/*":
        return this.release(decodeName(param), await readFields(request));
      case "GET /locks":
        return this.listLocks();
      case "POST /queue":
        return this.enqueue(await readFields(request));
      case "GET /queue/*":
        return this.dequeue(decodeName(param));
      default:
        throw notFound();
    }
  }

  override alarm() {
    return this.expiry.sweep();
  }

  private async acquire(body: Fields) {
    const key = body.string("key");
    const ownerId = currentUser(this.ctx) ?? body.string("ownerId");
    const ttl = body.number("ttl", DEFAULT_TTL_MS);
    if (!isName(key) || !ownerId || ttl === undefined || ttl <= 0 || ttl > MAX_TTL_MS) {
      throw new InvalidInput("Key and ownerId required");
    }
    const held = this.heldLock(key);
    if (held && held.ownerId !== ownerId) {
      return { acquired: false, heldBy: held.ownerId, expiresAt: held.expiresAt };
    }
    const lock = held ? this.extendLock(key, ttl) : this.createLock(key, ownerId, ttl);
    await this.expiry.schedule();
    return {
      acquired: true,
      lockId: lock.lockId,
      expiresAt: lock.expiresAt,
      extended: held ? true : undefined,
      fencingToken: body.get("fencing")?.parse() === true ? lock.token : undefined,
    };
  }

  /** Checks the expiry itself, because the alarm that deletes the row can be late. */
  private heldLock(key: string): Lock | undefined {
    const query = "SELECT * FROM locks WHERE key = ? AND expiresAt > ?";
    return this.sql.exec<Lock>(query, key, Date.now()).toArray()[0];
  }

  private createLock(key: string, ownerId: string, ttl: number): Lock {
    const now = Date.now();
    const query = `
      INSERT OR REPLACE INTO locks (key, lockId, acquiredAt, expiresAt, ownerId)
      VALUES (?, ?, ?, ?, ?) RETURNING *`;
    const expiresAt = now + Math.ceil(ttl);
    return this.sql.exec<Lock>(query, key, crypto.randomUUID(), now, expiresAt, ownerId).one();
  }

  private extendLock(key: string, ttl: number): Lock {
    const query = "UPDATE locks SET expiresAt = ? WHERE key = ? RETURNING *";
    return this.sql.exec<Lock>(query, Date.now() + Math.ceil(ttl), key).one();
  }

  private release(key: string, body: Fields) {
    const lock = this.heldLock(key);
    if (!lock) throw notFound("Lock not found");
    const ownerId = currentUser(this.ctx) ?? body.string("ownerId");
    if (lock.ownerId !== ownerId) throw new ClientError(403, "Not lock owner");
    this.sql.exec("DELETE FROM locks WHERE key = ?", key);
    return { released: true };
  }

  private listLocks() {
    const query = `
      SELECT key, ownerId, acquiredAt, expiresAt, expiresAt - ?1 AS remainingTtl
      FROM locks WHERE expiresAt > ?1 ORDER BY token`;
    return { locks: this.sql.exec(query, Date.now()).toArray() };
  }

  private enqueue(body: Fields) {
    const queue = body.string("queueName");
    const item = body.get("item");
    const priority = body.number("priority", 0);
    if (!isName(queue) || !item || priority === undefined) {
      throw new InvalidInput("Queue name and item required");
    }
    const itemId = crypto.randomUUID();
    const position = this.countItems(queue, priority);
    this.sql.exec(
      "INSERT INTO items (queue, priority, itemId, enqueuedAt, json) VALUES (?, ?, ?, ?, ?)",
      queue,
      priority,
      itemId,
      Date.now(),
      item.text,
    );
    return { itemId, position, queueLength: this.countItems(queue) };
  }

  private dequeue(queue: string) {
    const query = `
      DELETE FROM items
      WHERE seq = (SELECT seq FROM items WHERE queue = ? ORDER BY priority DESC, seq LIMIT 1)
      RETURNING *`;
    const [first] = this.sql.exec<Item>(query, queue).toArray();
    if (!first) return { item: null, empty: true };
    return {
      item: raw(first.json),
      itemId: first.itemId,
      waitTime: Date.now() - first.enqueuedAt,
      remainingItems: this.countItems(queue),
    };
  }

  /** Scans the queue's part of the index, so the cost grows with the length of the queue. */
  private countItems(queue: string, minPriority = -Number.MAX_VALUE): number {
    const query = "SELECT count(*) AS count FROM items WHERE queue = ? AND priority >= ?";
    return this.sql.exec<{ count: number }>(query, queue, minPriority).one().count;
  }
}

function isName(name: string | undefined): name is string {
  return !!name && name.length <= MAX_NAME_LENGTH;
}

function decodeName(segment: string): string {
  try {
    return decodeURIComponent(segment);
  } catch {
    throw notFound();
  }
}
