package sqlite_test

import (
	"context"
	"database/sql"
	"reflect"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/sqlite"
)

type move struct {
	ID     int64
	Player string
	Taken  *string
	At     time.Time
	Score  float32 `sql:"points"`
	Won    bool
	Data   []byte
	Note   sql.Null[string]
}

func TestQueryScansStructs(t *testing.T) {
	inHandler(t, func(ctx context.Context, _ actor.State, db *sqlite.DB) {
		exec(t, ctx, db, `CREATE TABLE moves (id INTEGER PRIMARY KEY, player TEXT, taken TEXT, at TEXT, points REAL, won INTEGER, data BLOB, note TEXT)`)
		at := time.Date(2026, 1, 2, 3, 4, 5, 6, time.UTC)
		rook := "rook"
		want := []move{
			{ID: 1, Player: "ann", Taken: &rook, At: at, Score: 1.5, Won: true, Data: []byte{0, 1}},
			{ID: 2, Player: "bob", At: at, Score: 2, Note: sql.Null[string]{V: "x", Valid: true}},
		}
		for _, m := range want {
			exec(t, ctx, db, `INSERT INTO moves VALUES (?, ?, ?, ?, ?, ?, ?, ?)`, m.ID, m.Player, m.Taken, m.At, m.Score, m.Won, m.Data, m.Note)
		}
		var got []move
		for m, err := range sqlite.Query[move](ctx, db, `SELECT * FROM moves ORDER BY id`) {
			if err != nil {
				t.Fatal(err)
			}
			exec(t, ctx, db, `DELETE FROM moves WHERE id = :id`, sql.Named("id", m.ID)) // a loop may write
			got = append(got, m)
		}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("Query = %+v, want %+v", got, want)
		}
		for query, what := range map[string]string{
			`SELECT 1 AS nobody`: "a column without a field", `SELECT 'x' AS id`: "a text for a number", `SELECT 'x' AS at`: "a text for a time",
		} {
			for m, err := range sqlite.Query[move](ctx, db, query) {
				if err == nil {
					t.Errorf("%s gives %+v, want an error", what, m)
				}
			}
		}
	})
}
