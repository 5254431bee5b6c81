package sqlite_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/ncruces/go-sqlite3"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/actortest"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/hosttest"
	"github.com/holdfast-dev/holdfast/actor/sqlite"
)

// inHandler runs test inside an object's request handler.
func inHandler(t *testing.T, test func(ctx context.Context, s actor.State, db *sqlite.DB)) {
	t.Helper()
	h := handlers{"/": func(ctx context.Context, s actor.State, db *sqlite.DB) (string, error) {
		test(ctx, s, db)
		return "done", nil
	}}
	inBubble(t, h, func(t *testing.T, o *actortest.Object) { call(t, o, "/", "done") })
}

func exec(t *testing.T, ctx context.Context, db *sqlite.DB, query string, args ...any) { //nolint:revive // t is first in tests
	t.Helper()
	if _, err := db.Exec(ctx, query, args...); err != nil {
		t.Errorf("Exec(%.60s) = %v", query, err)
	}
}

func TestErrorMessages(t *testing.T) {
	inHandler(t, func(ctx context.Context, _ actor.State, db *sqlite.DB) {
		exec(t, ctx, db, `CREATE TABLE q (a UNIQUE); INSERT INTO q VALUES (1)`)
		columns := strings.TrimSuffix(strings.Repeat("c,", 101), ",")
		for i := range 101 {
			columns = strings.Replace(columns, "c,", fmt.Sprintf("c%d ,", i), 1)
		}
		for query, want := range map[string]string{
			`SELEC`:                    `near "SELEC": syntax error at offset 0: SQLITE_ERROR`,
			`INSERT INTO q VALUES (1)`: `UNIQUE constraint failed: q.a: SQLITE_CONSTRAINT (extended: SQLITE_CONSTRAINT_UNIQUE)`,
			``:                         sqlite.ErrNoStatement.Error(),
			` ; -- nothing`:            sqlite.ErrNoStatement.Error(),
			`SELECT ?`:                 sqlite.ErrParameters.Error(),
			`SELECT ?; SELECT 1`:       sqlite.ErrEarlyParameters.Error(),
			`BEGIN`:                    sqlite.ErrTransaction.Error(),
			`SELECT json_set('{}', '$` + strings.Repeat(".a", 990) + `', 1)`: sqlite.ErrNesting.Error(),
			`SAVEPOINT a`:             sqlite.ErrTransaction.Error(),
			`ATTACH 'x' AS x`:         `not authorized: SQLITE_AUTH`,
			`CREATE TEMP TABLE t (a)`: `not authorized: SQLITE_AUTH`,
			`CREATE TABLE temp.t (a)`: `not authorized: SQLITE_AUTH`,
			`CREATE TABLE _cf_KV (a)`: `not authorized: SQLITE_AUTH`,
			`PRAGMA journal_mode=off`: `not authorized: SQLITE_AUTH`,
			`PRAGMA user_version`:     `not authorized: SQLITE_AUTH`,
			`VACUUM`:                  `not authorized: SQLITE_AUTH`,
			`SELECT 'a' LIKE '` + strings.Repeat("a", 51) + `'`: `LIKE or GLOB pattern too complex: SQLITE_ERROR`,
			`CREATE TABLE wide (` + columns + `)`:               `too many columns on wide: SQLITE_ERROR`,
			`SELECT '` + strings.Repeat("a", 100_000) + `'`:     `statement too long: SQLITE_TOOBIG`,
		} {
			if _, err := db.Exec(ctx, query); err == nil || err.Error() != want {
				t.Errorf("Exec(%.60s) = %v, want %s", query, err, want)
			}
		}
		if n, _, err := sqlite.First[int](ctx, db, `SELECT count(*) FROM q`); n != 1 || err != nil {
			t.Errorf("after the errors the table has %d rows, %v, want 1", n, err)
		}
	})
}

func TestOversizedStatementChangesNothing(t *testing.T) {
	inHandler(t, func(ctx context.Context, s actor.State, db *sqlite.DB) {
		exec(t, ctx, db, `CREATE TABLE t (a)`)
		const series = `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i < 10) INSERT INTO t SELECT zeroblob(2000000) FROM n`
		_, err := db.Exec(ctx, series)
		if !errors.Is(err, actor.ErrBatchTooLarge) || !errors.Is(err, sqlite3.FULL) {
			t.Errorf("an insert of 20 MB = %v, want SQLITE_FULL and ErrBatchTooLarge", err)
		}
		if n, _, err := sqlite.First[int](ctx, db, `SELECT count(*) FROM t`); n != 0 || err != nil {
			t.Errorf("the table has %d rows, %v, want none", n, err)
		}
		exec(t, ctx, db, `INSERT INTO t VALUES (zeroblob(2000000))`)
		rows, _, err := db.Rows(ctx, `INSERT INTO t VALUES (1),(2),(3),(4),(5),(6),(7),(8),(9) RETURNING zeroblob(4000000)`)
		if !errors.Is(err, sqlite.ErrResultTooLarge) {
			t.Errorf("a result of 36 MB = %d rows, %v, want ErrResultTooLarge", len(rows), err)
		}
		if n, _, err := sqlite.First[int](ctx, db, `SELECT count(*) FROM t`); n != 1 || err != nil {
			t.Errorf("the table has %d rows, %v, want the one before", n, err)
		}
		_, err = db.Exec(ctx, `SELECT count(*) FROM (SELECT zeroblob(3000000) AS b FROM (VALUES (1),(2),(3),(4),(5)) a, (VALUES (1),(2),(3),(4),(5),(6)) ORDER BY b)`)
		if !errors.Is(err, sqlite.ErrMemory) {
			t.Errorf("a sort of 90 MB = %v, want ErrMemory", err)
		}
		if response, _, err := sqlite.First[string](ctx, db, `PRAGMA integrity_check`); response != "ok" || err != nil {
			t.Errorf("integrity_check = %q, %v", response, err)
		}
	})
}

func TestExtensions(t *testing.T) {
	inHandler(t, func(ctx context.Context, _ actor.State, db *sqlite.DB) {
		exec(t, ctx, db, `CREATE VIRTUAL TABLE chat USING fts5(text); INSERT INTO chat VALUES ('hold fast'), ('let go')`)
		for query, want := range map[string]string{
			`SELECT text FROM chat WHERE chat MATCH 'fast'`: "hold fast",
			`SELECT '{"a":[1,2]}' ->> '$.a[1]'`:             "2",
			`SELECT CAST(sqrt(16) AS INTEGER)`:              "4",
			`SELECT sum(column1) OVER () FROM (VALUES (1))`: "1",
		} {
			if got, _, err := sqlite.First[string](ctx, db, query); err != nil || got != want {
				t.Errorf("%s = %q, %v, want %q", query, got, err, want)
			}
		}
	})
}

func TestLargeResultIsReported(t *testing.T) {
	var reported []events.Limit
	class := actor.Class{New: func(ctx context.Context, s actor.State) (http.Handler, error) {
		_, _, err := sqlite.Open(s).Rows(ctx, `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 28) SELECT zeroblob(1 << 20) FROM n`)
		return http.NotFoundHandler(), err
	}}
	n := hosttest.New(t, host.Config{
		Classes: map[string]actor.Class{"Report": class},
		Events:  events.Hooks{NearLimit: func(limit events.Limit, _ bool) { reported = append(reported, limit) }},
	})
	if _, _, err := n.StartCall(n.Target("Report", "a"), "GET", "/", "").Wait(); err != nil || len(reported) != 1 || reported[0] != events.LimitQueryResultBytes {
		t.Errorf("a query of 28 MiB = %v and reports %v, want query_result_bytes", err, reported)
	}
}
