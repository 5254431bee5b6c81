package sqlite_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/hosttest"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/sqlite"
)

const numbers = `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n) `

func TestStatementTimeout(t *testing.T) {
	inHandler(t, func(ctx context.Context, _ actor.State, db *sqlite.DB) {
		slow := sqlite.WithYield(ctx, func() error { time.Sleep(time.Second); return nil })
		for _, query := range []string{`SELECT count(*) FROM n`, `SELECT i FROM n`} {
			if rows, _, err := db.Rows(slow, numbers+query); !errors.Is(err, sqlite.ErrTimeout) {
				t.Errorf("%s = %d rows, %v, want ErrTimeout", query, len(rows), err)
			}
		}
		wantRows(t, ctx, db, `SELECT 1`, "[[1]]")
	})
}

// The interrupt may arrive before the first row, between rows, or inside SQLite.
func TestAnInterruptedStatementChangesNothing(t *testing.T) {
	inHandler(t, func(ctx context.Context, _ actor.State, db *sqlite.DB) {
		exec(t, ctx, db, `CREATE TABLE t (a)`)
		stop := errors.New("stop")
		for polls := 0; ; polls++ {
			left := polls
			_, err := db.Exec(sqlite.WithYield(ctx, func() error {
				if left--; left < 0 {
					return stop
				}
				return nil
			}), numbers+`INSERT INTO t SELECT i FROM n LIMIT 100 RETURNING a`)
			if !errors.Is(err, stop) {
				break
			}
			wantRows(t, ctx, db, `SELECT count(*) FROM t`, "[[0]]")
		}
		wantRows(t, ctx, db, `SELECT count(*) FROM t`, "[[100]]")
	})
}

// SQLite checks for interrupts every 1,000 instructions, so a check can come after the statement has committed.
func TestACommittedStatementIsNotInterrupted(t *testing.T) {
	inHandler(t, func(ctx context.Context, _ actor.State, db *sqlite.DB) {
		exec(t, ctx, db, `CREATE TABLE t (a); INSERT INTO t VALUES (1)`)
		inserted, polls := 1, 0
		impatient := sqlite.WithYield(ctx, func() error {
			if polls++; polls > 1 && inserted > 1 {
				return errors.New("stop")
			}
			return nil
		})
		for range 500 {
			polls = 0
			if _, err := db.Exec(impatient, `INSERT INTO t VALUES (1)`); err == nil {
				inserted++
			}
		}
		wantRows(t, ctx, db, `SELECT count(*) FROM t`, fmt.Sprintf("[[%d]]", inserted))
	})
}

func TestStatementMemoryIsCharged(t *testing.T) {
	l, most := membudget.New(membudget.DefaultLimit), int64(0)
	h := handlers{"/small": queryHandler(`SELECT 1`), "/sort": func(ctx context.Context, s actor.State, db *sqlite.DB) (string, error) {
		ctx = sqlite.WithYield(ctx, func() error { most = max(most, l.Held(membudget.Databases)); return nil })
		return queryHandler(`WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n LIMIT 120) SELECT i FROM n ORDER BY zeroblob(100000+i)`)(ctx, s, db)
	}}
	node := hosttest.New(t, host.Config{Classes: map[string]actor.Class{"C": h.class()}, Budget: l})
	for _, path := range []string{"/sort", "/small"} {
		node.MustCall(node.Target("C", "a"), http.MethodPost, path, "")
	}
	if after := l.Held(membudget.Databases); most < 12e6 || after < 100<<10 || after > 1<<20 {
		t.Errorf("the budget had %d bytes during a sort of 12 MB and %d after it, want that of a new connection", most, after)
	}
}
