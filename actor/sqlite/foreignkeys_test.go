package sqlite_test

import (
	"context"
	"errors"
	"net/http"
	"testing"

	"github.com/ncruces/go-sqlite3"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/actortest"
	"github.com/holdfast-dev/holdfast/actor/sqlite"
)

const family = `CREATE TABLE parent (id INTEGER PRIMARY KEY);
	CREATE TABLE patient (id REFERENCES parent DEFERRABLE INITIALLY DEFERRED);
	CREATE TABLE eager (id REFERENCES parent ON DELETE CASCADE)`

func TestDeferredKeysCheckedAtCommit(t *testing.T) {
	inHandler(t, func(ctx context.Context, s actor.State, db *sqlite.DB) {
		exec(t, ctx, db, family)
		const violated = sqlite3.CONSTRAINT_FOREIGNKEY
		for _, c := range []struct {
			query string
			want  error
		}{
			{`INSERT INTO patient VALUES (1); INSERT INTO parent VALUES (1)`, nil},
			{`INSERT INTO patient VALUES (2); INSERT INTO parent VALUES (3)`, violated},
			{`PRAGMA defer_foreign_keys=on; INSERT INTO eager VALUES (4); INSERT INTO eager VALUES (4); INSERT INTO parent VALUES (4)`, nil},
			{`INSERT INTO eager VALUES (5); INSERT INTO parent VALUES (5)`, violated},
			{`PRAGMA defer_foreign_keys=on; INSERT INTO eager VALUES (6)`, violated},
			{`DELETE FROM parent`, violated},
		} {
			err := s.Storage().Transaction(ctx, func(ctx context.Context, _ actor.Transaction) error {
				_, err := db.Exec(ctx, c.query)
				return err
			})
			if !errors.Is(err, c.want) {
				t.Errorf("%s = %v, want %v", c.query, err, c.want)
			}
		}
		wantRows(t, ctx, db, `SELECT * FROM parent UNION ALL SELECT * FROM patient UNION ALL SELECT * FROM eager`, "[[1] [4] [1] [4] [4]]")
	})
}

func TestDeferredKeysCheckedAtBatchEnd(t *testing.T) {
	h := handlers{
		"/create": queryHandler(family),
		"/good":   queryHandler(`INSERT INTO patient VALUES (1); INSERT INTO parent VALUES (1)`),
		"/bad":    queryHandler(`INSERT INTO patient VALUES (2)`),
		"/rows":   queryHandler(`SELECT * FROM patient`),
	}
	inBubble(t, h, func(t *testing.T, o *actortest.Object) {
		call(t, o, "/create", "[]")
		call(t, o, "/good", "[]")
		if _, _, err := o.Call(http.MethodPost, "/bad", ""); !errors.As(err, new(*actor.FaultError)) {
			t.Errorf("a call that leaves a row without its parent = %v, want a FaultError", err)
		}
		call(t, o, "/rows", "[[1]]")
	})
}

// Migration tools alter a table by copying it and then dropping the original with foreign keys off.
func TestRebuildTableWithForeignKeysOff(t *testing.T) {
	inHandler(t, func(ctx context.Context, _ actor.State, db *sqlite.DB) {
		exec(t, ctx, db, family+`; INSERT INTO parent VALUES (1); INSERT INTO eager VALUES (1)`)
		exec(t, ctx, db, `CREATE TABLE fresh (id INTEGER PRIMARY KEY, a, b); INSERT INTO fresh (id) SELECT id FROM parent;
			PRAGMA foreign_keys=off; DROP TABLE parent; PRAGMA foreign_keys=on;
			ALTER TABLE fresh RENAME TO parent; ALTER TABLE parent DROP COLUMN a; ALTER TABLE parent RENAME COLUMN b TO c`)
		wantRows(t, ctx, db, `SELECT id, c FROM eager JOIN parent USING (id)`, "[[1 <nil>]]")
	})
}

// After a rollback, the next transaction must be checked at its own commit.
func TestDeferralEndsWithARollback(t *testing.T) {
	inHandler(t, func(ctx context.Context, s actor.State, db *sqlite.DB) {
		exec(t, ctx, db, `CREATE TABLE p (id PRIMARY KEY); CREATE TABLE c (p REFERENCES p DEFERRABLE INITIALLY DEFERRED)`)
		for _, result := range []error{context.Canceled, nil} {
			err := s.Storage().Transaction(ctx, func(ctx context.Context, _ actor.Transaction) error {
				exec(t, ctx, db, `INSERT INTO c VALUES (1)`)
				return result
			})
			if err == nil {
				t.Error("a transaction with an orphan is committed")
			}
		}
	})
}

func TestPragmasAreRolledBack(t *testing.T) {
	inHandler(t, func(ctx context.Context, s actor.State, db *sqlite.DB) {
		for _, c := range []struct {
			result error
			want   string
		}{{context.Canceled, "[[1]]"}, {nil, "[[0]]"}} {
			_ = s.Storage().Transaction(ctx, func(ctx context.Context, _ actor.Transaction) error {
				return errors.Join(c.result, s.Storage().Transaction(ctx, func(ctx context.Context, _ actor.Transaction) error {
					exec(t, ctx, db, `PRAGMA foreign_keys=off`)
					return nil
				}))
			})
			wantRows(t, ctx, db, `PRAGMA foreign_keys`, c.want)
		}
	})
}

// SQLite cannot check a table that has a malformed foreign key. A transaction that violates one of
// the table's other foreign keys must still fail.
func TestMalformedForeignKeyDoesNotHideViolation(t *testing.T) {
	inHandler(t, func(ctx context.Context, s actor.State, db *sqlite.DB) {
		exec(t, ctx, db, family+`; INSERT INTO parent VALUES (1); INSERT INTO patient VALUES (1);
			CREATE TABLE other (a); ALTER TABLE patient ADD COLUMN a REFERENCES other (missing)`)
		err := s.Storage().Transaction(ctx, func(ctx context.Context, _ actor.Transaction) error {
			exec(t, ctx, db, `DELETE FROM parent`)
			return nil
		})
		if err == nil {
			t.Error("a transaction with an orphan is committed")
		}
	})
}
