package sqlite_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/actortest"
	"github.com/holdfast-dev/holdfast/actor/sqlite"
)

// handlers maps request paths to handlers.
type handlers map[string]func(ctx context.Context, s actor.State, db *sqlite.DB) (string, error)

func (h handlers) class() actor.Class {
	return actor.Class{New: func(_ context.Context, s actor.State) (http.Handler, error) {
		db := sqlite.Open(s)
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			response, err := h[r.URL.Path](r.Context(), s, db)
			if err != nil {
				http.Error(w, err.Error(), http.StatusInternalServerError)
				return
			}
			fmt.Fprint(w, response)
		}), nil
	}}
}

// inBubble runs a test on an object with these handlers.
func inBubble(t *testing.T, h handlers, test func(t *testing.T, o *actortest.Object)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { test(t, actortest.NewObject(t, h.class(), nil)) })
}

func call(t *testing.T, o *actortest.Object, path, want string) {
	t.Helper()
	status, response, err := o.Call(http.MethodPost, path, "")
	if response = strings.TrimSpace(response); err != nil || response != want {
		t.Errorf("%s = %d %q, %v, want %q", path, status, response, err, want)
	}
}

// notes returns handlers that write a row and a key together, and that fail in various ways.
func notes() handlers {
	insert := func(ctx context.Context, s actor.State, db *sqlite.DB) (string, error) {
		if _, err := db.Exec(ctx, `CREATE TABLE IF NOT EXISTS notes (id INTEGER PRIMARY KEY, text TEXT NOT NULL)`); err != nil {
			return "", err
		}
		result, err := db.Exec(ctx, `INSERT INTO notes (text) VALUES (?)`, "hello")
		if err != nil {
			return "", err
		}
		return fmt.Sprint(result.LastInsertID), s.Storage().Put(ctx, "last", []byte(fmt.Sprint(result.LastInsertID)))
	}
	return handlers{
		"/insert": insert,
		"/count": func(ctx context.Context, s actor.State, db *sqlite.DB) (string, error) {
			n, _, err := sqlite.First[int](ctx, db, `SELECT count(*) FROM notes`)
			last, _, kept := s.Storage().Get(ctx, "last")
			return fmt.Sprintf("%d %s", n, last), errors.Join(err, kept)
		},
		"/undo": func(ctx context.Context, s actor.State, db *sqlite.DB) (string, error) {
			rollbacks := errors.New("undone")
			err := s.Storage().Transaction(ctx, func(ctx context.Context, _ actor.Transaction) error {
				if _, err := insert(ctx, s, db); err != nil {
					return err
				}
				if _, err := db.Exec(ctx, `CREATE TABLE more (a); INSERT INTO more VALUES (1)`); err != nil {
					return err
				}
				return rollbacks
			})
			if !errors.Is(err, rollbacks) {
				return "", err
			}
			return "undone", nil
		},
		"/panic": func(ctx context.Context, s actor.State, db *sqlite.DB) (string, error) {
			_, _ = insert(ctx, s, db)
			panic("on purpose")
		},
		"/check": func(ctx context.Context, _ actor.State, db *sqlite.DB) (string, error) {
			response, _, err := sqlite.First[string](ctx, db, `PRAGMA integrity_check`)
			return response, err
		},
		"/delete": func(ctx context.Context, s actor.State, db *sqlite.DB) (string, error) {
			if err := s.Storage().DeleteAll(ctx); err != nil {
				return "", err
			}
			return insert(ctx, s, db)
		},
	}
}

func TestRowsAndKeysAreOneBatch(t *testing.T) {
	inBubble(t, notes(), func(t *testing.T, o *actortest.Object) {
		call(t, o, "/insert", "1")
		call(t, o, "/insert", "2")
		call(t, o, "/count", "2 2")
		o.Evict()
		call(t, o, "/count", "2 2")
		o.LoseNextBatch()
		if _, _, err := o.Call(http.MethodPost, "/insert", ""); !errors.Is(err, actor.ErrOutcomeUnknown) {
			t.Errorf("a call whose batch is lost = %v, want ErrOutcomeUnknown", err)
		}
		call(t, o, "/count", "2 2")
		call(t, o, "/insert", "3")
		if _, _, err := o.Call(http.MethodPost, "/panic", ""); err == nil {
			t.Error("a call that panics has a response")
		}
		call(t, o, "/count", "3 3")
		o.Crash()
		call(t, o, "/count", "3 3")
		call(t, o, "/check", "ok")
	})
}

func TestRollbackCoversRowsAndKeys(t *testing.T) {
	inBubble(t, notes(), func(t *testing.T, o *actortest.Object) {
		call(t, o, "/insert", "1")
		for range 3 { // a rolled-back schema must not stay cached
			call(t, o, "/undo", "undone")
			call(t, o, "/count", "1 1")
		}
		call(t, o, "/insert", "2")
		call(t, o, "/count", "2 2")
		call(t, o, "/check", "ok")
		call(t, o, "/delete", "1")
		call(t, o, "/count", "1 1")
		call(t, o, "/check", "ok")
	})
}

func TestCreateTableAfterRollback(t *testing.T) {
	inHandler(t, func(ctx context.Context, s actor.State, db *sqlite.DB) {
		create := func() {
			exec(t, ctx, db, `CREATE TABLE t (a)`)
			exec(t, ctx, db, `INSERT INTO t VALUES (1)`)
		}
		none := func(after string) {
			if tables, _, err := db.Rows(ctx, `SELECT name FROM sqlite_schema`); len(tables) > 0 || err != nil {
				t.Errorf("after %s there are the tables %v, %v, want none", after, tables, err)
			}
		}
		for range 2 {
			tx, err := s.Storage().Begin(ctx)
			if err != nil {
				t.Fatal(err)
			}
			create()
			tx.Rollback()
		}
		none("a rollback")
		for range 2 {
			create()
			if err := s.Storage().DeleteAll(ctx); err != nil {
				t.Fatal(err)
			}
		}
		none("DeleteAll")
	})
}

func TestAddColumnAfterRollback(t *testing.T) {
	inHandler(t, func(ctx context.Context, s actor.State, db *sqlite.DB) {
		exec(t, ctx, db, `CREATE TABLE t (a)`)
		for range 2 {
			tx, err := s.Storage().Begin(ctx)
			if err != nil {
				t.Fatal(err)
			}
			exec(t, ctx, db, `ALTER TABLE t ADD COLUMN b`)
			tx.Rollback()
		}
	})
}

// A class may call Open in both Migrate and New. If the second call created another DB, the
// goroutine of its sql.DB would leak.
func TestOpenReturnsSameDB(t *testing.T) {
	inHandler(t, func(_ context.Context, s actor.State, db *sqlite.DB) {
		if sqlite.Open(s).SQL() != db.SQL() {
			t.Error("Open returned another database")
		}
	})
}

// queryHandler returns a handler that responds with the rows of query.
func queryHandler(query string) func(context.Context, actor.State, *sqlite.DB) (string, error) {
	return func(ctx context.Context, _ actor.State, db *sqlite.DB) (string, error) {
		rows, _, err := db.Rows(ctx, query)
		return fmt.Sprint(rows), err
	}
}

func wantRows(t *testing.T, ctx context.Context, db *sqlite.DB, query, want string) { //nolint:revive // t is first in tests
	t.Helper()
	if got, err := queryHandler(query)(ctx, nil, db); got != want || err != nil {
		t.Errorf("%s = %s, %v, want %s", query, got, err, want)
	}
}

func TestChangeCountsSurviveReconnect(t *testing.T) {
	inHandler(t, func(ctx context.Context, _ actor.State, db *sqlite.DB) {
		for _, c := range [][2]string{
			{`CREATE TABLE t (a); INSERT INTO t VALUES (1), (2)`, "[[2 2]]"},
			{`SELECT 1`, "[[2 2]]"},
			{`DELETE FROM t WHERE a = changes()`, "[[1 3]]"},
			{`DELETE FROM t WHERE a = 2`, "[[0 3]]"},
		} {
			exec(t, ctx, db, c[0])
			db.Free(false)
			wantRows(t, ctx, db, `SELECT changes(), total_changes()`, c[1])
		}
	})
}
