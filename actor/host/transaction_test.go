package host_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

func TestTransactionThatFailsUndoesItsOwnWritesOnly(t *testing.T) {
	broken := errors.New("broken")
	starts := 0
	class := behavior{
		start: func(context.Context, actor.State) error { starts++; return nil },
		serve: func(s actor.State, _ http.ResponseWriter, r *http.Request) {
			ctx, st := r.Context(), s.Storage()
			wantErr(t, "Put", st.Put(ctx, "before", []byte("v")), nil)
			err := st.Transaction(ctx, func(ctx context.Context, tx actor.Transaction) error {
				wantErr(t, "Put", tx.Put(ctx, "outer", []byte("v")), nil)
				wantErr(t, "SetAlarm", tx.SetAlarm(ctx, time.Now().Add(time.Hour)), nil)
				inner := tx.Transaction(ctx, func(ctx context.Context, tx actor.Transaction) error {
					wantErr(t, "Put", tx.Put(ctx, "before", []byte("changed")), nil)
					wantErr(t, "Put", tx.Put(ctx, "outer", []byte("changed")), nil)
					wantErr(t, "Put", tx.Put(ctx, "inner", []byte("v")), nil)
					wantErr(t, "DeleteAlarm", tx.DeleteAlarm(ctx), nil)
					// Writes made directly through Storage also belong to the open transaction.
					wantErr(t, "Put", st.Put(ctx, "storage", []byte("v")), nil)
					return broken
				})
				if inner != broken { //nolint:errorlint // the very error
					t.Errorf("the inner transaction = %v, want the function's error", inner)
				}
				_, ok, err := tx.Alarm(ctx)
				want(t, "the alarm after the inner transaction", fmt.Sprint(ok, err), "true <nil>")
				return nil
			})
			wantErr(t, "the outer transaction", err, nil)
			err = st.Transaction(ctx, func(ctx context.Context, tx actor.Transaction) error {
				wantErr(t, "Put", tx.Put(ctx, "outer", []byte("gone")), nil)
				_, err := tx.Delete(ctx, "before")
				wantErr(t, "Delete", err, nil)
				return tx.Transaction(ctx, func(ctx context.Context, tx actor.Transaction) error {
					return tx.Put(ctx, "inner", []byte("gone with the outer one"))
				})
			})
			wantErr(t, "a nested transaction", err, nil)
			err = st.Transaction(ctx, func(ctx context.Context, tx actor.Transaction) error {
				wantErr(t, "PutMany", tx.PutMany(ctx, map[string][]byte{"before": []byte("v"), "outer": []byte("v")}), nil)
				_, err := tx.DeleteMany(ctx, []string{"inner"})
				return err
			})
			wantErr(t, "a transaction that is kept", err, nil)
		},
	}.class()
	inBubble(t, class, func(b *testNode) {
		b.get("/")
		for key, want := range map[string]string{"before": "v", "outer": "v", "inner": "-", "storage": "-"} {
			if got := b.stored(key); got != want {
				t.Errorf("stored %s = %q, want %q", key, got, want)
			}
		}
		if _, ok, _ := b.Store().Alarm(b.thing.ID); !ok {
			t.Error("the outer transaction's alarm is not in the Store")
		}
		want(t, "starts", starts, 1)
	})
}

func TestTransactionThatPanicsEndsTheActivation(t *testing.T) {
	class := behavior{serve: routes{
		"/panic": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
			return s.Storage().Transaction(r.Context(), func(ctx context.Context, tx actor.Transaction) error {
				_ = tx.Put(ctx, "k", []byte("v"))
				panic("on purpose")
			})
		},
		"/recover": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
			func() {
				defer func() { _ = recover() }()
				_ = s.Storage().Transaction(r.Context(), func(ctx context.Context, tx actor.Transaction) error {
					_ = tx.Put(ctx, "k", []byte("v"))
					panic("on purpose")
				})
			}()
			return s.Storage().Put(r.Context(), "k2", []byte("v"))
		},
		"/value": value,
	}.serve}.class()
	inBubble(t, class, func(b *testNode) {
		b.wantFault(b.begin("/panic", ""), "the panicking call")
		b.wantBody(b.begin("/recover", ""), "a call that recovers", "")
		b.wantBody(b.begin("/value?key=k", ""), "the transaction's write", "-")
		b.wantBody(b.begin("/value?key=k2", ""), "the write after it", "v")
	})
}

func TestRollback(t *testing.T) {
	inEvent(t, func(ctx context.Context, s actor.State) {
		var old actor.Transaction
		err := s.Storage().Transaction(ctx, func(ctx context.Context, tx actor.Transaction) error {
			old = tx
			wantErr(t, "Put", tx.Put(ctx, "k", nil), nil)
			tx.Rollback()
			tx.Rollback()
			wantAll(t, "after Rollback", usesOf(ctx, tx), actor.ErrRolledBack)
			return nil
		})
		wantErr(t, "Transaction", err, nil)
		wantAll(t, "after the end", usesOf(ctx, old), actor.ErrRolledBack)
		_, ok, _ := s.Storage().Get(ctx, "k")
		want(t, "what was rolled back is there", ok, false)
		_ = s.Storage().Transaction(ctx, func(ctx context.Context, tx actor.Transaction) error {
			old = tx
			return tx.Put(ctx, "k", nil)
		})
		wantAll(t, "after a good end", usesOf(ctx, old), actor.ErrRolledBack)
		_, ok, _ = s.Storage().Get(ctx, "k")
		want(t, "what was kept is there", ok, true)
	})
}

func usesOf(ctx context.Context, tx actor.Transaction) map[string]error {
	errs := make(map[string]error)
	_, _, errs["Get"] = tx.Get(ctx, "k")
	_, errs["GetMany"] = tx.GetMany(ctx, []string{"k"})
	errs["Put"] = tx.Put(ctx, "k", nil)
	errs["PutMany"] = tx.PutMany(ctx, map[string][]byte{"k": nil})
	_, errs["Delete"] = tx.Delete(ctx, "k")
	_, errs["DeleteMany"] = tx.DeleteMany(ctx, []string{"k"})
	_, errs["List"] = tx.List(ctx, actor.ListOptions{})
	_, _, errs["typed Get"] = actor.Get[int](ctx, tx, "k")
	errs["typed Put"] = actor.Put(ctx, tx, "k", 1)
	_, errs["typed List"] = actor.List[int](ctx, tx, actor.ListOptions{})
	_, _, errs["Alarm"] = tx.Alarm(ctx)
	errs["SetAlarm"] = tx.SetAlarm(ctx, time.Now())
	errs["DeleteAlarm"] = tx.DeleteAlarm(ctx)
	errs["Transaction"] = tx.Transaction(ctx, func(context.Context, actor.Transaction) error { return nil })
	return errs
}

// The test compares randomly nested transactions with a model that copies a map at each Begin.
// Batches of earlier events commit at random moments.
func TestTransactionsBehaveLikeCopiesOfAMap(t *testing.T) {
	for seed := range uint64(12) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := &modelRun{t: t, rng: rand.New(rand.NewPCG(seed, 1)), keys: universe(), m: storageModel{}}
			var f func(ctx context.Context, s actor.State)
			inBubble(t, scripted(&f), func(b *testNode) {
				for range 30 {
					b.Committer.Hold()
					f = func(ctx context.Context, s actor.State) {
						r.step(ctx, s.Storage())
						r.transaction(ctx, s, b, 0)
						r.list(ctx, s.Storage(), actor.ListOptions{})
					}
					b.begin("/", "")
					if t.Failed() {
						return
					}
				}
				b.Committer.Release()
				b.Restart()
				f = func(ctx context.Context, s actor.State) { r.list(ctx, s.Storage(), actor.ListOptions{}) }
				b.get("/")
			})
		})
	}
}

func (r *modelRun) transaction(ctx context.Context, s actor.State, b *testNode, depth int) {
	before := maps.Clone(r.m)
	undo := r.rng.IntN(3)
	err := s.Storage().Transaction(ctx, func(ctx context.Context, tx actor.Transaction) error {
		for range r.rng.IntN(5) {
			r.step(ctx, tx)
			if r.rng.IntN(3) == 0 {
				b.Committer.Step(1)
				sleep(time.Millisecond) // the batch of an earlier event is committed meanwhile
			}
			if depth < 3 && r.rng.IntN(3) == 0 {
				r.transaction(ctx, s, b, depth+1)
			}
		}
		switch undo {
		case 0:
			return errors.New("undo")
		case 1:
			tx.Rollback()
		}
		return nil
	})
	want(r.t, "Transaction failed", err != nil, undo == 0)
	if undo < 2 {
		r.m = before
	}
}

func TestBeginAndCommit(t *testing.T) {
	inEvent(t, func(ctx context.Context, s actor.State) {
		st := s.Storage()
		get := func(key string) string {
			v, _, err := st.Get(ctx, key)
			wantErr(t, "Get", err, nil)
			return string(v)
		}
		outer, err := st.Begin(ctx)
		wantErr(t, "Begin", err, nil)
		wantErr(t, "Put", st.Put(ctx, "k", []byte("outer")), nil)
		inner, err := outer.Begin(ctx)
		wantErr(t, "Begin in a transaction", err, nil)
		wantErr(t, "Put", inner.Put(ctx, "k", []byte("inner")), nil)
		wantErr(t, "Commit of the outer one before the inner one", outer.Commit(), actor.ErrInTransaction)
		wantErr(t, "Sync in a transaction", st.Sync(ctx), actor.ErrInTransaction)
		inner.Rollback()
		want(t, "what the outer one wrote, when the inner one is undone", get("k"), "outer")
		wantErr(t, "Commit", outer.Commit(), nil)
		wantErr(t, "Commit again", outer.Commit(), actor.ErrRolledBack)
		outer.Rollback()
		want(t, "what was committed, after Rollback", get("k"), "outer")
		wantErr(t, "Sync after the transaction", st.Sync(ctx), nil)

		outer, err = st.Begin(ctx)
		wantErr(t, "Begin", err, nil)
		inner, err = st.Begin(ctx)
		wantErr(t, "Begin in a transaction", err, nil)
		wantErr(t, "Put", inner.Put(ctx, "k", []byte("inner")), nil)
		outer.Rollback()
		wantErr(t, "Commit of the inner one, when the outer one is undone", inner.Commit(), actor.ErrRolledBack)
		want(t, "what both wrote, when the outer one is undone", get("k"), "outer")
	})
}

// The writes of a transaction that was left open must not commit.
func TestEventThatLeavesATransactionOpenFails(t *testing.T) {
	constructs := false
	class := behavior{
		start: func(ctx context.Context, s actor.State) error {
			if !constructs {
				return nil
			}
			_, err := s.Storage().Begin(ctx)
			return err
		},
		serve: routes{
			"/forget": func(s actor.State, _ http.ResponseWriter, r *http.Request) error {
				tx, err := s.Storage().Begin(r.Context())
				if err != nil {
					return err
				}
				return tx.Put(r.Context(), "k", []byte("v"))
			},
			"/value": value,
		}.serve,
	}.class()
	inBubble(t, class, func(b *testNode) {
		b.wantFault(b.begin("/forget", ""), "the call that forgot its transaction")
		b.wantBody(b.begin("/value?key=k", ""), "what it wrote", "-")
		b.Restart()
		constructs = true
		b.wantFault(b.begin("/value?key=k", ""), "a constructor that forgot its transaction")
	})
}
