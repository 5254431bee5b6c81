// Command sqlnode is the node for benchmarks that need more than the built-in classes. It has a Go
// class that uses SQL, and can run JavaScript.
package main

import (
	"context"
	"crypto/pbkdf2"
	"crypto/sha256"
	"errors"
	"net/http"
	"strings"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/sqlite"
	"github.com/holdfast-dev/holdfast/cmd"
	"github.com/holdfast-dev/holdfast/cmd/javascript"
)

func main() {
	cmd.Main(cmd.Program{Name: "sqlnode", Classes: map[string]actor.Class{"GoRowStore": {New: newRowStore}}, Extend: javascript.Extend})
}

const numbers = `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n) `

// rowStore stores 100-byte values in a table or under a key.
type rowStore struct {
	storage actor.Storage
	db      *sqlite.DB
}

func newRowStore(_ context.Context, state actor.State) (http.Handler, error) {
	return &rowStore{state.Storage(), sqlite.Open(state)}, nil
}

// ServeHTTP implements http.Handler.
func (s *rowStore) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := s.do(r.Context(), r.URL.Path)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Write(body)
}

func (s *rowStore) do(ctx context.Context, path string) (body []byte, err error) {
	text, found := strings.Repeat("0123456789", 10), true
	switch path {
	case "/create":
		_, err = s.db.Exec(ctx, `CREATE TABLE IF NOT EXISTS rows (id INTEGER PRIMARY KEY, text TEXT); REPLACE INTO rows VALUES (1, ?)`, text)
	case "/insert":
		_, err = s.db.Exec(ctx, `INSERT INTO rows (text) VALUES (?)`, text)
	case "/select":
		body, found, err = sqlite.First[[]byte](ctx, s.db, `SELECT text FROM rows WHERE id = 1`)
	case "/put":
		err = s.storage.Put(ctx, "text", []byte(text))
	case "/hash": // a write after a few milliseconds of computation
		if body, err = pbkdf2.Key(sha256.New, text, []byte(text), 10_000, sha256.Size); err == nil {
			err = s.storage.Put(ctx, "hash", body)
		}
	case "/get":
		body, found, err = s.storage.Get(ctx, "text")
	case "/open":
		_, err = s.db.Exec(ctx, `SELECT 1`)
	case "/grow": // adds 4 MiB, because four of these rows fill a 4 KiB page
		_, err = s.db.Exec(ctx, numbers+`INSERT INTO rows (text) SELECT hex(randomblob(500)) FROM n LIMIT 4096`)
	case "/endless":
		if _, err = s.db.Exec(ctx, numbers+`SELECT count(*) FROM n`); errors.Is(err, sqlite.ErrTimeout) {
			return nil, nil
		}
	default:
		found = false
	}
	if err == nil && !found {
		err = errors.New("not found")
	}
	return body, err
}
