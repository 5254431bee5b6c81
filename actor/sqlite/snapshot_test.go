package sqlite_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"testing"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/hosttest"
	"github.com/holdfast-dev/holdfast/actor/sqlite"
)

// sqlNode is a node whose objects execute the request body as SQL. Their constructor reads the
// database.
type sqlNode struct {
	*hosttest.Node

	t *testing.T
}

func newSQLNode(t *testing.T, private ...string) sqlNode {
	t.Helper()
	class := actor.Class{PrivateTables: private, New: func(ctx context.Context, s actor.State) (http.Handler, error) {
		db := sqlite.Open(s)
		_, err := db.Exec(ctx, `SELECT * FROM sqlite_schema`)
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			query, _ := io.ReadAll(r.Body)
			rows, _, err := db.Rows(r.Context(), string(query))
			if err != nil {
				http.Error(w, err.Error(), http.StatusInternalServerError)
			}
			fmt.Fprint(w, rows)
		}), err
	}}
	return sqlNode{hosttest.New(t, host.Config{Classes: map[string]actor.Class{"Shell": class}}), t}
}

func (s sqlNode) run(name, query string) string {
	s.t.Helper()
	return s.MustCall(s.Target("Shell", name), http.MethodPost, "/", query)
}

func (s sqlNode) snapshot(name string) sqlite.Snapshot {
	s.t.Helper()
	pages, err := s.Admin().Inspect(s.t.Context(), s.Target("Shell", name))
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { pages.Close() })
	return sqlite.Snapshot{Page: pages.Page, Begin: func() sqlite.Job { return new(s.Host.Pool().Begin()) }, Private: pages.PrivateTables}
}

func TestSnapshotIsolation(t *testing.T) {
	s := newSQLNode(t)
	s.run("a", `CREATE TABLE t (a); INSERT INTO t VALUES (1)`)
	before := s.snapshot("a")
	s.run("a", `UPDATE t SET a = 2`)
	if _, rows, err := before.Query(t.Context(), numbers+`SELECT (SELECT a FROM t) FROM n`, 2); fmt.Sprint(rows) != "[[1] [1]]" || err != nil {
		t.Errorf("two rows of an endless query = %v, %v, want those from before the update", rows, err)
	}
}

func TestNoQueryReadsAPrivateTable(t *testing.T) {
	s := newSQLNode(t, "Secrets", "my_diary")
	s.run("a", `CREATE TABLE secrets (word UNIQUE); CREATE TABLE secrets_told (word); CREATE VIEW v AS SELECT * FROM secrets;
		CREATE VIRTUAL TABLE my_diary USING fts5 (word); INSERT INTO secrets VALUES ('x'); INSERT INTO my_diary VALUES ('x'); ANALYZE`)
	db := s.snapshot("a")
	for _, query := range []string{
		`SELECT * FROM main."SECRETS"`, `SELECT count(*) FROM secrets`, `SELECT * FROM v`, `SELECT sample FROM sqlite_stat4`,
		`SELECT 1 FROM (SELECT 'x' AS word) NATURAL JOIN secrets`, `SELECT * FROM my_diary('x')`, `SELECT * FROM my_diary_content`,
	} {
		if _, rows, err := db.Query(t.Context(), query, 1); !errors.Is(err, sqlite.ErrPrivate) {
			t.Errorf("%s = %v, %v, want ErrPrivate", query, rows, err)
		}
	}
	tables, err := db.Tables(t.Context())
	if err != nil || len(tables) != 4 || tables[2].Name != "secrets_told" || tables[2].Rows == nil {
		t.Errorf("Tables() = %+v, %v, want four, and the rows of the public one", tables, err)
	}
	if err := db.Check(t.Context()); err != nil {
		t.Errorf("Check() = %v", err)
	}
}

func TestCheckFindsEachDamagedPage(t *testing.T) {
	s := newSQLNode(t)
	s.run("a", `CREATE TABLE t (a UNIQUE); INSERT INTO t VALUES ('hello')`)
	sound := s.snapshot("a")
	for damaged := uint32(1); damaged <= 3; damaged++ {
		db := sound
		db.Page = func(number uint32) ([]byte, error) {
			page, err := sound.Page(number)
			if number == damaged {
				clear(page[len(page)-8:])
			}
			return page, err
		}
		if db.Check(t.Context()) == nil {
			t.Errorf("Check() = nil with a damaged page %d", damaged)
		}
	}
}

func TestPrivateShadowTable(t *testing.T) {
	s := newSQLNode(t, "f_content")
	s.run("a", `CREATE VIRTUAL TABLE f USING fts5 (word)`)
	if _, rows, err := s.snapshot("a").Query(t.Context(), `SELECT * FROM f_content`, 1); !errors.Is(err, sqlite.ErrPrivate) {
		t.Errorf("its rows = %v, %v, want ErrPrivate", rows, err)
	}
}
