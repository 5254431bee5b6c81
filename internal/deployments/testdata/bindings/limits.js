// Cases for ORDER BY and LIMIT on UPDATE and DELETE. Each runs on new tables, and results in the
// returned rows, the number of changes and the table's rows afterwards.
const plain = "CREATE TABLE t (a, b)";
const fill = "INSERT INTO t (a, b) VALUES ('x', 3), ('X', 1), ('y', 2), ('y', 4)";

export default (db) => {
  const on = (schema, sql, ...parameters) => async () => {
    await db.batch(["DROP TABLE IF EXISTS t", schema, fill].map((statement) => db.prepare(statement)));
    const outcome = await db.prepare(sql).bind(...parameters).all().then(
      ({ results, meta }) => [results, schema.includes("VIRTUAL") || meta.changes],
      (error) => [error.message.replace(/ at offset \d+/, "")]);
    return [...outcome, await db.prepare("SELECT group_concat(a || b, ' ' ORDER BY a || b COLLATE BINARY) AS t FROM t").first("t")];
  };
  const of = (sql, ...parameters) => on(plain, sql, ...parameters);
  return {
    "delete": of("DELETE FROM t WHERE b > 1 ORDER BY b DESC LIMIT 2"),
    "update": of("UPDATE t SET b = b + ? WHERE a = ? ORDER BY b LIMIT ?", 10, "y", 1),
    "no order": of("delete from t limit 1"),
    "offset": of("DELETE FROM t ORDER BY b LIMIT 1 OFFSET 2"),
    "offset first": of("DELETE FROM t ORDER BY b LIMIT 1, 2"),
    "zero": of("DELETE FROM t LIMIT 0"),
    "negative": of("DELETE FROM t ORDER BY b LIMIT -1 OFFSET 1"),
    "condition with OR": of("UPDATE t SET b = 0 WHERE b = 1 OR b = 4 ORDER BY b DESC LIMIT 1"),
    "returning": of("DELETE FROM t RETURNING *, b + ? ORDER BY b LIMIT 1", 5),
    "parameters around returning": of("UPDATE t SET b = ? WHERE a = ? RETURNING ? AS p, ? || b AS q ORDER BY b * ? LIMIT ?", 7, "y", "p", "q", -1, 1),
    "numbered parameters": of("DELETE FROM t WHERE b > ?2 RETURNING ? AS p, ?1 AS q ORDER BY b LIMIT ?", "q", 1, "p", 1),
    "named parameters": of("DELETE FROM t WHERE b > :n RETURNING @p AS p, :n AS n, ? AS q ORDER BY b LIMIT $limit", 2, "p", "q", 1),
    "subqueries": of("UPDATE t SET b = (SELECT b FROM t ORDER BY b DESC LIMIT 1) WHERE b IN (SELECT b FROM t LIMIT 3) ORDER BY b LIMIT (SELECT 2)"),
    "alias": of("DELETE FROM main.t AS u WHERE u.b > 1 ORDER BY u.b LIMIT 1"),
    "quotes and comments": of(`UPDATE "t" /* LIMIT */ SET [a] = ' LIMIT ''; (' -- ORDER (\nWHERE \`a\` IS NOT DISTINCT FROM 'y' ORDER BY"b"LIMIT 1 -- )`),
    "distinct from": of("UPDATE t SET b = a IS DISTINCT FROM 'y' ORDER BY b LIMIT 2"),
    "common table expression": of("WITH c(n) AS (SELECT 2) DELETE FROM t WHERE b >= (SELECT n FROM c) ORDER BY b LIMIT (SELECT n FROM c)"),
    "expression named like the table": of("WITH t(a, b) AS (VALUES ('z', 9)) DELETE FROM t ORDER BY b LIMIT 1"),
    "index": on(`${plain}; CREATE INDEX i ON t (b)`, "DELETE FROM t INDEXED BY i WHERE b > 1 LIMIT 1"),
    "no index": on(`${plain}; CREATE INDEX i ON t (b)`, "UPDATE t NOT INDEXED SET a = 'z' WHERE b > 1 LIMIT 1"),
    "conflict": on("CREATE TABLE t (a, b UNIQUE)", "UPDATE t SET b = 9 ORDER BY b LIMIT 2"),
    "ignored conflict": on("CREATE TABLE t (a, b UNIQUE)", "UPDATE OR IGNORE t SET b = 9 WHERE b < 4 ORDER BY b LIMIT 1"),
    "without rowid": on("CREATE TABLE t (a, b PRIMARY KEY) WITHOUT ROWID", "DELETE FROM t ORDER BY a DESC, b LIMIT 1"),
    "composite key": on("CREATE TABLE t (a, b, PRIMARY KEY (b, a)) WITHOUT ROWID", "UPDATE t SET b = -b WHERE a = 'y' ORDER BY b LIMIT 1"),
    "column named rowid": on("CREATE TABLE t (a, b, RowID DEFAULT 1)", "DELETE FROM t ORDER BY b LIMIT 1"),
    "full-text table": on("CREATE VIRTUAL TABLE t USING fts5(a, b)", "DELETE FROM t WHERE t MATCH 'y' ORDER BY rowid DESC LIMIT 1"),
    "several statements": of("DELETE FROM t ORDER BY b LIMIT 1; UPDATE t SET b = 0 ORDER BY b LIMIT 1; SELECT count(*) AS n FROM t"),
    "order without limit": of("DELETE FROM t ORDER BY b"),
    "returning after limit": of("DELETE FROM t LIMIT 1 RETURNING a"),
    "missing table": of("DELETE FROM absent LIMIT 1"),
    "missing column": of("UPDATE t SET b = 0 ORDER BY absent LIMIT 1"),
    "not a number": of("DELETE FROM t LIMIT 'x'"),
    "group by": of("DELETE FROM t WHERE 1 GROUP BY a LIMIT 1"),
    "upsert": on("CREATE TABLE t (a, b UNIQUE)", "INSERT INTO t VALUES ('z', 1) ON CONFLICT DO UPDATE SET a = 'z' LIMIT 1"),
  };
};
