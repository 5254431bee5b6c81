package sqlite_test

import (
	"context"
	"database/sql"
	"fmt"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/actortest"
	"github.com/holdfast-dev/holdfast/actor/sqlite"
)

// TestBindingsMatchMiniflare in internal/deployments compares the syntax and results with workerd.

func TestLimitedWriteIsStored(t *testing.T) {
	h := handlers{
		"/write": queryHandler(`CREATE TABLE t (n); INSERT INTO t VALUES (3), (1), (2);
			DELETE FROM t ORDER BY n LIMIT 1;; UPDATE t SET n = -n RETURNING n ORDER BY n DESC LIMIT 1;`),
		"/read": queryHandler(`SELECT n FROM t`),
	}
	inBubble(t, h, func(t *testing.T, o *actortest.Object) {
		call(t, o, "/write", "[[-3]]")
		o.Evict()
		call(t, o, "/read", "[[-3] [2]]")
	})
}

// The same text must delete one row from each table, although no two tables have the same key.
func TestLimitedWriteUsesTheCurrentKey(t *testing.T) {
	inHandler(t, func(ctx context.Context, _ actor.State, db *sqlite.DB) {
		for _, definition := range []string{
			`(a, b)`,
			`(a, b, rowid DEFAULT 1, _ROWID_ DEFAULT 1)`,
			`(a, b PRIMARY KEY) WITHOUT ROWID`,
			`(a COLLATE NOCASE, b, PRIMARY KEY (a COLLATE BINARY)) WITHOUT ROWID`,
			`(a COLLATE NOCASE, b, "c""" DEFAULT 1, PRIMARY KEY ("c""", a COLLATE BINARY)) WITHOUT ROWID`,
		} {
			exec(t, ctx, db, `DROP TABLE IF EXISTS t; CREATE TABLE t `+definition+`; INSERT INTO t (a, b) VALUES ('x', 2), ('X', 1)`)
			exec(t, ctx, db, `DELETE FROM t ORDER BY b LIMIT 1`)
			wantRows(t, ctx, db, `SELECT a FROM t -- `+definition, "[[x]]")
		}
	})
}

func TestLimitedWriteScansNoTable(t *testing.T) {
	inHandler(t, func(ctx context.Context, _ actor.State, db *sqlite.DB) {
		for _, definition := range []string{
			`(a, b UNIQUE)`, `(a, b PRIMARY KEY) WITHOUT ROWID`, `(a COLLATE NOCASE, b UNIQUE, PRIMARY KEY (a, b)) WITHOUT ROWID`,
		} {
			exec(t, ctx, db, `DROP TABLE IF EXISTS t; CREATE TABLE t `+definition+`;
				WITH c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c LIMIT 100) INSERT INTO t SELECT n, n FROM c`)
			if result, err := db.Exec(ctx, `DELETE FROM t WHERE b > 50 ORDER BY b LIMIT 2`); err != nil || result.Changes != 2 || result.Read != 2 {
				t.Errorf("%s: Exec = %+v, %v, want 2 rows read and changed", definition, result, err)
			}
		}
	})
}

func TestLimitedWriteWithNamedArguments(t *testing.T) {
	inHandler(t, func(ctx context.Context, _ actor.State, db *sqlite.DB) {
		exec(t, ctx, db, `CREATE TABLE t (n); INSERT INTO t VALUES (1), (2), (3)`)
		rows, _, err := db.Rows(ctx, `DELETE FROM t RETURNING n * :factor ORDER BY n LIMIT :rows`, sql.Named("rows", 1), sql.Named("factor", 10))
		if got := fmt.Sprint(rows); got != "[[10]]" || err != nil {
			t.Errorf("Rows = %s, %v, want [[10]]", got, err)
		}
	})
}

func TestRefusedLimitedWriteChangesNothing(t *testing.T) {
	inHandler(t, func(ctx context.Context, _ actor.State, db *sqlite.DB) {
		exec(t, ctx, db, `CREATE TABLE t (n); INSERT INTO t VALUES (1), (2); CREATE TABLE hidden (rowid, _rowid_, oid);
			CREATE VIEW v AS SELECT n FROM t; CREATE TRIGGER d INSTEAD OF DELETE ON v BEGIN DELETE FROM t; END;
			CREATE TABLE r (n); ALTER TABLE r RENAME TO _cf_r`)
		for query, want := range map[string]string{
			`DELETE FROM v LIMIT 1`:                                               "a view is not supported",
			`UPDATE t SET n = 0 FROM t AS u LIMIT 1`:                              "FROM is not supported",
			`DELETE FROM hidden LIMIT 1`:                                          "the columns rowid, _rowid_ and oid",
			`DELETE FROM _cf_r LIMIT 1`:                                           "SQLITE_AUTH",
			`DELETE FROM other.t LIMIT 1`:                                         "no such table: other.t",
			`DELETE FROM t ORDER BY absent LIMIT 1`:                               "no such column: absent: SQLITE_ERROR",
			`DELETE FROM t LIMIT 0) OR (1`:                                        "syntax error",
			`DELETE FROM t LIMIT (1`:                                              "syntax error",
			`DELETE FROM t RETURNING 'a' LIMIT '1`:                                "syntax error",
			`DELETE FROM t LIMIT 1 UNION SELECT 2`:                                "SQLITE_ERROR",
			`DELETE FROM t WHERE LIMIT 1`:                                         "syntax error",
			`DELETE FROM LIMIT 1`:                                                 "syntax error",
			`UPDATE OR IGNORE SET n = 0 LIMIT 1`:                                  "syntax error",
			`DELETE FROM t LIMIT ?; SELECT 1`:                                     sqlite.ErrEarlyParameters.Error(),
			`CREATE TRIGGER u AFTER UPDATE ON t BEGIN DELETE FROM t LIMIT 1; END`: "syntax error",
		} {
			if _, err := db.Exec(ctx, query); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("Exec(%s) = %v, want %s", query, err, want)
			}
		}
		wantRows(t, ctx, db, `SELECT n FROM t`, "[[1] [2]]")
	})
}
