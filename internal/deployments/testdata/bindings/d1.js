// The cases run in order, on one database.
const summary = ({ success, results, meta }) => ({ success, results, changes: meta.changes, changed: meta.changed_db });

export default (db) => {
  const count = () => db.prepare("SELECT count(*) AS n FROM users").first("n");
  const insert = db.prepare("INSERT INTO users (name, score) VALUES (?, ?)");
  return {
    "exec": async () => (await db.exec(`
      CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT UNIQUE, score REAL)
      CREATE TABLE posts (author REFERENCES users ON DELETE CASCADE, body);
    `)).count,
    "exec is atomic": () => db.exec("INSERT INTO users (name) VALUES ('x')\nNONSENSE").catch(async (e) => [e.message.split(":")[0], await count()]),
    "run": async () => {
      const result = await insert.bind("ada", 1.5).run();
      const { last_row_id, duration, size_after, rows_read, rows_written } = result.meta;
      return [summary(result), last_row_id, [duration, size_after, rows_read, rows_written].map((n) => typeof n)];
    },
    "returning": () => db.prepare("INSERT INTO users (name) VALUES (?1 || ?1) RETURNING id, name").bind("bo").first(),
    "all": async () => summary(await db.prepare("SELECT * FROM users ORDER BY id").all()),
    "no rows": async () => {
      const none = db.prepare("SELECT id FROM users WHERE 0");
      return [await none.first(), await none.first("id"), (await none.all()).results, await none.raw(), await none.raw({ columnNames: true })];
    },
    "null column": () => db.prepare("SELECT NULL AS n").first("n"),
    "missing column": () => db.prepare("SELECT 1 AS n").first("m"),
    "duplicate columns": async () => {
      const both = db.prepare("SELECT 1 AS a, 2 AS a");
      return [await both.first(), await both.raw({ columnNames: true })];
    },
    "types": () => Promise.all([null, 1, 1.5, NaN, "s\0\n", true, false, [1, 2], new Uint8Array([3, 255]), new Uint8Array([4]).buffer, new ArrayBuffer(0)].map(
      async (value) => (await db.prepare("SELECT ?1, typeof(?1)").bind(value).raw())[0])),
    "large numbers": () => db.prepare("SELECT 9007199254740993, 1e999").raw(),
    "undefined parameter": () => insert.bind(undefined, 1),
    "bigint parameter": () => insert.bind(1n, 1),
    "object parameter": () => insert.bind({}, 1),
    "too few parameters": () => insert.bind("x").run(),
    "bind returns a copy": () => [insert.bind(1, 2).params, insert.params, insert.statement],
    "syntax error": () => db.prepare("SELEC 1").all().catch((error) => [error.message, error.cause.message]),
    "missing table": () => db.prepare("SELECT * FROM absent").first(),
    "unique": () => insert.bind("ada", 2).run(),
    "foreign key": () => db.prepare("INSERT INTO posts VALUES (99, 'x')").run(),
    "transaction statement": () => db.prepare("BEGIN").run().catch((error) => error.message.split(":")[0]),
    "several statements": () => db.prepare("INSERT INTO posts VALUES (1, 'a'); SELECT body FROM posts;").raw(),
    "batch": async () => (await db.batch([insert.bind("cy", 3), db.prepare("UPDATE users SET score = 0"), db.prepare("SELECT sum(id) AS s FROM users")]))
      .map(summary),
    "batch is atomic": () => db.batch([insert.bind("di", 4), insert.bind("ada", 5)]).catch(async (error) => [error.message, await count()]),
    "empty batch": () => db.batch([]),
    "deferred foreign keys": async () => (await db.batch([
      db.prepare("PRAGMA defer_foreign_keys = on"), db.prepare("INSERT INTO posts VALUES (50, 'b')"), db.prepare("INSERT INTO users (id) VALUES (50)"),
    ])).length,
    "foreign keys stay on": async () => {
      await db.prepare("PRAGMA foreign_keys = off").run();
      return db.prepare("INSERT INTO posts VALUES (99, 'x')").run();
    },
    "cascade": async () => summary(await db.prepare("DELETE FROM users WHERE id = 50").run()),
    "session": async () => {
      const session = db.withSession("first-primary");
      return [session.getBookmark(), (await session.batch([session.prepare("SELECT 1 AS n")]))[0].results];
    },
  };
};
