package sqlite_test

import (
	"context"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/hosttest"
	"github.com/holdfast-dev/holdfast/actor/membudget"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/sqlite"
)

// rowsClass writes 100 bytes per request, as a row or as a key.
func rowsClass() actor.Class {
	text := strings.Repeat("0123456789", 10)
	return handlers{
		"/create": func(ctx context.Context, _ actor.State, db *sqlite.DB) (string, error) {
			_, err := db.Exec(ctx, `CREATE TABLE rows (id INTEGER PRIMARY KEY, text TEXT)`)
			return "", err
		},
		"/insert": func(ctx context.Context, _ actor.State, db *sqlite.DB) (string, error) {
			_, err := db.Exec(ctx, `INSERT INTO rows (text) VALUES (?)`, text)
			return "", err
		},
		"/select": func(ctx context.Context, _ actor.State, db *sqlite.DB) (string, error) {
			_, _, err := sqlite.First[string](ctx, db, `SELECT text FROM rows WHERE id = ?`, 1)
			return "", err
		},
		"/put": func(ctx context.Context, s actor.State, _ *sqlite.DB) (string, error) {
			return "", s.Storage().Put(ctx, "key", []byte(text))
		},
		"/get": func(ctx context.Context, s actor.State, _ *sqlite.DB) (string, error) {
			_, _, err := s.Storage().Get(ctx, "key")
			return "", err
		},
	}.class()
}

// rowsNode starts a node with rowsClass and counts the bytes committed.
func rowsNode(tb testing.TB) (node *hosttest.Node, object record.Target, logged *atomic.Int64) {
	tb.Helper()
	logged = new(atomic.Int64)
	count := func(bytes int, _ time.Duration, _ error) { logged.Add(int64(bytes)) }
	node = hosttest.New(tb, host.Config{
		Classes: map[string]actor.Class{"Rows": rowsClass()}, Events: events.Hooks{BatchDone: count},
	})
	object = node.Target("Rows", "a")
	for _, path := range []string{"/create", "/insert", "/put"} {
		node.MustCall(object, http.MethodPost, path, "")
	}
	logged.Store(0)
	return node, object, logged
}

func TestInsertLogSize(t *testing.T) {
	const rows, most = 1000, 400
	node, object, logged := rowsNode(t)
	for range rows {
		node.MustCall(object, http.MethodPost, "/insert", "")
	}
	perRow := logged.Load() / rows
	t.Logf("%d bytes in the log for a row of 100 bytes", perRow)
	if perRow > most {
		t.Errorf("a row of 100 bytes takes %d bytes in the log, want at most %d", perRow, most)
	}
}

// These benchmarks commit to memory, without replication.
func BenchmarkCalls(b *testing.B) {
	for _, path := range []string{"/put", "/insert", "/get", "/select"} {
		b.Run(path[1:], func(b *testing.B) {
			node, object, logged := rowsNode(b)
			b.ReportAllocs()
			for b.Loop() {
				node.MustCall(object, http.MethodPost, path, "")
			}
			b.ReportMetric(float64(logged.Load())/float64(b.N), "log-B/op")
		})
	}
}

// BenchmarkStatements runs many statements in one event.
func BenchmarkStatements(b *testing.B) {
	for name, query := range map[string]string{
		"insert": `INSERT INTO rows (text) VALUES ('0123456789')`, "select": `SELECT text FROM rows WHERE id = 1`,
	} {
		b.Run(name, func(b *testing.B) {
			h := handlers{"/": func(ctx context.Context, _ actor.State, db *sqlite.DB) (string, error) {
				if _, err := db.Exec(ctx, `CREATE TABLE rows (id INTEGER PRIMARY KEY, text TEXT); INSERT INTO rows (text) VALUES ('a')`); err != nil {
					return "", err
				}
				b.ReportAllocs()
				for b.Loop() {
					if _, err := db.Exec(ctx, query); err != nil {
						return "", err
					}
				}
				return "", nil
			}}
			node := hosttest.New(b, host.Config{Classes: map[string]actor.Class{"Rows": h.class()}})
			node.MustCall(node.Target("Rows", "a"), http.MethodPost, "/", "")
		})
	}
}

// BenchmarkColdReads reads a table of 10 MB, which a connection cannot cache.
func BenchmarkColdReads(b *testing.B) {
	h := handlers{
		"/create": queryHandler(`CREATE TABLE rows (text); ` + numbers + `INSERT INTO rows SELECT hex(randomblob(50)) FROM n LIMIT 100000`),
		"/row":    queryHandler(`SELECT text FROM rows WHERE rowid = (SELECT abs(random() % 100000) + 1)`),
		"/scan":   queryHandler(`SELECT count(text) FROM rows`),
	}
	node := hosttest.New(b, host.Config{Classes: map[string]actor.Class{"Rows": h.class()}})
	object := node.Target("Rows", "a")
	node.MustCall(object, http.MethodPost, "/create", "")
	for _, path := range []string{"/row", "/scan"} {
		b.Run(path[1:], func(b *testing.B) {
			for b.Loop() {
				node.MustCall(object, http.MethodPost, path, "")
			}
		})
	}
}

// BenchmarkOpen alternates between two objects on a node with room for one connection.
func BenchmarkOpen(b *testing.B) {
	node := hosttest.New(b, host.Config{Classes: map[string]actor.Class{"Rows": rowsClass()}, Budget: membudget.New(2 << 20)})
	objects := []record.Target{node.Target("Rows", "a"), node.Target("Rows", "b")}
	for _, object := range objects {
		node.MustCall(object, http.MethodPost, "/create", "")
	}
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		node.MustCall(objects[i%2], http.MethodPost, "/select", "")
	}
}
