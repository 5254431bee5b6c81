package sqlite_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/actortest"
	"github.com/holdfast-dev/holdfast/actor/sqlite"
)

type quotaStep func(ctx context.Context, s actor.Storage, db *sqlite.DB) error

// quotaObject runs steps on an object that has a quota.
type quotaObject struct {
	*actortest.Object

	t    *testing.T
	step quotaStep
}

func newQuotaObject(t *testing.T, quota int64) *quotaObject {
	t.Helper()
	o := &quotaObject{t: t}
	o.Object = actortest.NewObject(t, o.class(quota), nil)
	return o
}

func (o *quotaObject) class(quota int64) actor.Class {
	class := handlers{"/": func(ctx context.Context, s actor.State, db *sqlite.DB) (string, error) {
		err := o.step(ctx, s.Storage(), db)
		if errors.Is(err, actor.ErrObjectFull) {
			return "full", nil
		}
		return "ok", err
	}}.class()
	class.StorageBytes = quota
	return class
}

func (o *quotaObject) want(want string, step quotaStep) {
	o.t.Helper()
	o.step = step
	call(o.t, o.Object, "/", want)
}

// put writes a key that counts as the given number of bytes.
func put(key string, bytes int) quotaStep {
	return func(ctx context.Context, s actor.Storage, _ *sqlite.DB) error {
		return s.Put(ctx, key, make([]byte, bytes-len(key)-1))
	}
}

func statement(query string) quotaStep {
	return func(ctx context.Context, _ actor.Storage, db *sqlite.DB) error {
		_, err := db.Exec(ctx, query)
		return err
	}
}

func TestQuotaCountsKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newQuotaObject(t, 1000)
		o.want("ok", put("a", 600))
		o.want("full", put("b", 401))
		o.want("ok", put("b", 400))
		o.want("ok", put("a", 600)) // replaces the value
		o.Crash()
		o.want("full", put("a", 601))
		o.want("ok", func(ctx context.Context, s actor.Storage, _ *sqlite.DB) error {
			return s.Transaction(ctx, func(ctx context.Context, tx actor.Transaction) error {
				defer tx.Rollback()
				_, err := tx.Delete(ctx, "a")
				return err
			})
		})
		o.want("full", put("c", 2))
		o.want("ok", func(ctx context.Context, s actor.Storage, _ *sqlite.DB) error {
			_, err := s.DeleteMany(ctx, []string{"b", "b", "missing"})
			return err
		})
		o.want("full", func(ctx context.Context, s actor.Storage, _ *sqlite.DB) error {
			return s.PutMany(ctx, map[string][]byte{"c": make([]byte, 198), "d": make([]byte, 199)})
		})
		if stored := o.Stored(); len(stored) != 1 {
			t.Errorf("%d keys are stored after a rejected PutMany, want 1", len(stored))
		}
		o.want("ok", put("c", 400))
		o.want("ok", func(ctx context.Context, s actor.Storage, _ *sqlite.DB) error { return s.DeleteAll(ctx) })
		o.want("ok", put("d", 1000))

		// An object above a lowered quota can start and shrink.
		lower := o.class(100)
		construct := lower.New
		lower.New = func(ctx context.Context, s actor.State) (http.Handler, error) {
			handler, err := construct(ctx, s)
			return handler, errors.Join(err, s.Storage().Put(ctx, "started", nil))
		}
		o.Upgrade(lower)
		o.want("ok", put("d", 500))
		o.want("full", put("d", 501))
	})
}

func TestQuotaCountsUsedPages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		insert := func(kib int) quotaStep { return statement(fmt.Sprintf("INSERT INTO t VALUES (zeroblob(%d))", kib<<10)) }
		o := newQuotaObject(t, 100<<10)
		o.want("ok", statement("CREATE TABLE t (b)"))
		o.want("ok", insert(60))
		o.want("full", insert(60))
		o.want("full", put("a", 60<<10))
		o.Crash()
		o.want("full", put("a", 60<<10))
		o.want("ok", statement("DELETE FROM t"))
		o.want("ok", put("a", 60<<10))
		o.want("full", insert(60)) // although it would fit into the free pages
		o.want("ok", insert(20))
	})
}

// Triggers and full-text indexes can make a deletion need more pages than it frees.
func TestQuotaAllowsDeleteThatGrows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newQuotaObject(t, 40<<10)
		o.want("ok", statement(`CREATE TABLE t (n); CREATE TABLE log (b); INSERT INTO t VALUES (1), (2), (3);
			CREATE TRIGGER logged AFTER DELETE ON t BEGIN INSERT INTO log VALUES (zeroblob(50000)); END`))
		o.want("ok", statement("/* first */ delete FROM t WHERE n = 1"))
		o.want("full", statement("DELETE FROM t WHERE n = 2; INSERT INTO log VALUES (zeroblob(9000))"))
		o.want("ok", statement("UPDATE t SET n = 4"))
		o.want("ok", statement("DROP TABLE log"))
		o.want("ok", put("a", 20<<10))
	})
}
