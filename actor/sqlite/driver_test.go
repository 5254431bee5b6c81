package sqlite_test

import (
	"context"
	"database/sql"
	"errors"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/sqlite"
)

func TestDatabaseSQL(t *testing.T) {
	inHandler(t, func(ctx context.Context, s actor.State, db *sqlite.DB) {
		pool := db.SQL()
		if _, err := pool.ExecContext(ctx, `CREATE TABLE t (id INTEGER PRIMARY KEY, name TEXT, at TIMESTAMP DEFAULT CURRENT_TIMESTAMP, done BOOLEAN)`); err != nil {
			t.Fatal(err)
		}
		insert, err := pool.PrepareContext(ctx, `INSERT INTO t (name, done) VALUES (?, ?)`)
		if err != nil {
			t.Fatal(err)
		}
		defer insert.Close()
		for _, keep := range []bool{true, false} {
			tx, err := pool.BeginTx(ctx, nil)
			if err != nil {
				t.Fatal(err)
			}
			result, err := tx.StmtContext(ctx, insert).ExecContext(ctx, "ann", true)
			if err != nil {
				t.Fatal(err)
			}
			if id, _ := result.LastInsertId(); id == 0 {
				t.Error("a row without an ID")
			}
			wantErr := s.Storage().Put(ctx, "kept", []byte{1})
			if keep {
				err = tx.Commit()
			} else {
				wantErr = errors.Join(wantErr, s.Storage().Put(ctx, "undone", []byte{1}))
				err = tx.Rollback()
			}
			if err = errors.Join(err, wantErr); err != nil {
				t.Errorf("a transaction that is kept (%t) = %v", keep, err)
			}
		}
		var (
			n    int
			name sql.NullString
			at   time.Time
			done bool
		)
		row := pool.QueryRowContext(ctx, `SELECT count(*) OVER (), name, at, done FROM t WHERE name = :name`, sql.Named("name", "ann"))
		if err := row.Scan(&n, &name, &at, &done); err != nil || n != 1 || name.String != "ann" || at.IsZero() || !done {
			t.Errorf("the row = %d, %v, %v, %t, %v, want one of ann", n, name, at, done, err)
		}
		if _, ok, _ := s.Storage().Get(ctx, "undone"); ok {
			t.Error("the key that was written in a transaction of database/sql still exists after it ended")
		}
		if _, err := pool.Exec(`DELETE FROM t`); !errors.Is(err, actor.ErrNotInHandler) {
			t.Errorf("a call without the event's context = %v, want ErrNotInHandler", err)
		}
	})
}
