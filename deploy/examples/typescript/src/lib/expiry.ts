export const DAY_MS = 24 * 60 * 60 * 1000;

/** Limits the work of one alarm. If more rows have expired, the alarm fires again at once. */
const ROWS_PER_ALARM = 100;

/** Deletes the rows of a table when the time in their indexed expiresAt column has passed. */
export class Expiry {
  constructor(
    private readonly storage: DurableObjectStorage,
    private readonly table: string,
  ) {}

  /** Sets the alarm for the earliest expiry. Call it after any write that can move that earlier. */
  async schedule(): Promise<void> {
    const { next } = this.storage.sql
      .exec<{ next: number | null }>(`SELECT min(expiresAt) AS next FROM ${this.table}`)
      .one();
    if (next !== null) await this.storage.setAlarm(next);
  }

  /** Handles the alarm. It is safe to run early, late or twice. */
  async sweep(): Promise<void> {
    this.storage.sql.exec(
      `DELETE FROM ${this.table}
       WHERE rowid IN (SELECT rowid FROM ${this.table} WHERE expiresAt <= ? LIMIT ?)`,
      Date.now(),
      ROWS_PER_ALARM,
    );
    await this.schedule();
  }
}
