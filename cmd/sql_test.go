package cmd

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ncruces/go-sqlite3"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/sqlite"
)

// sqlNode is a node on which the object Club/a has SQL tables.
type sqlNode struct {
	*holdfast.Node

	t *testing.T
}

func startSQLNode(t *testing.T) sqlNode {
	t.Helper()
	club := actor.ClassOf(func(_ context.Context, s actor.State) (*sqlite.DB, error) { return sqlite.Open(s), nil },
		actor.Method("exec", func(db *sqlite.DB, ctx context.Context, query string) (sqlite.Result, error) {
			return db.Exec(ctx, query)
		}))
	club.PrivateTables = []string{"secrets"}
	node, err := holdfast.Start(t.Context(), holdfast.Config{
		Dir: t.TempDir(), AdminAddr: "127.0.0.1:0", Shards: 2, Classes: map[string]actor.Class{"Club": club}, Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { node.Close() })
	n := sqlNode{node, t}
	n.exec("a", `CREATE TABLE scores (player, points); CREATE INDEX best ON scores (points); CREATE TABLE secrets (word);
		INSERT INTO scores VALUES ('ann', 3), ('bob', 2)`)
	return n
}

func (n sqlNode) exec(name, query string) {
	n.t.Helper()
	if _, err := actor.Invoke[any](n.t.Context(), n.Object("Club", name), "exec", query); err != nil {
		n.t.Fatalf("%s: %v", query, err)
	}
}

// want runs an sql command and checks its exit code and output, ignoring whitespace.
func (n sqlNode) want(code int, text string, args ...string) {
	n.t.Helper()
	got, stdout, stderr := runCommand(n.t, map[string]string{"HOLDFAST_ADMIN": n.AdminAddr().String()}, append([]string{"sql"}, args...)...)
	if output := stdout + stderr; got != code || !strings.Contains(strings.Join(strings.Fields(output), " "), text) {
		n.t.Errorf("sql %q = %d, want %d and %q in:\n%s", args, got, code, text, output)
	}
}

func TestSQLCommandsRead(t *testing.T) {
	t.Parallel()
	n := startSQLNode(t)
	n.want(0, "scores table 2 CREATE TABLE scores (player, points) best index -", "tables", "Club", "a")
	n.want(0, "secrets table private", "tables", "Club", "--id", n.Object("Club", "a").ID().String())
	n.want(0, "player points ann 3 There are more", "query", "Club", "a", "SELECT * FROM scores", "--limit=1")
	n.want(0, `NULL x'00ff' 9007199254740993 -9e999 "\x1b"`, "query", "Club", "a", "VALUES (NULL, x'00FF', 9007199254740992+1, -1e999, char(27))")
	n.want(0, `"rows": [ [ 2 ] ], "truncated": false`, "query", "Club", "a", "SELECT count(*) FROM scores", "-o", "json")
	n.want(0, "SEARCH scores USING INDEX best", "plan", "Club", "a", "DELETE FROM scores WHERE points = 3 AND player = 'x'")
	n.want(exitFailure, "SQLITE_READONLY", "query", "Club", "a", "DELETE FROM scores")
	n.want(exitFailure, "private: secrets", "query", "Club", "a", "SELECT * FROM secrets")
	n.want(exitFailure, "1 to 10000", "query", "Club", "a", "SELECT 1", "--limit=10001")
	n.want(exitFailure, "no SQL database", "tables", "Club", "typo")
	n.want(exitFailure, "no class Pub", "tables", "Pub", "a")
	n.want(exitUsage, "CLASS NAME SQL", "query", "Club", "a")

	n.want(0, "Databases: 1, bytes: 16384, failed: 0", "check")
	n.exec("b", `CREATE TABLE t (a CHECK (a > 0)); PRAGMA ignore_check_constraints=on; INSERT INTO t VALUES (0)`)
	n.want(exitFailure, "Club b "+n.Object("Club", "b").ID().String(), "check")
}

func TestSQLCommandsExportAndImport(t *testing.T) {
	t.Parallel()
	n, file := startSQLNode(t), filepath.Join(t.TempDir(), "a.sqlite")
	n.want(exitFailure, "--include-private", "export", "Club", "a", file)
	n.want(0, "Exported 16384 bytes", "export", "Club", "a", file, "--include-private")
	n.want(exitFailure, "exists", "export", "Club", "a", file, "--include-private")

	// Give the file a page size and journal mode that the import must convert.
	db, err := sqlite3.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	err = db.Exec(`PRAGMA page_size=1024; PRAGMA auto_vacuum=full; VACUUM; PRAGMA journal_mode=wal;
		INSERT INTO scores (rowid, player, points) VALUES (70, 'cy', 1); CREATE TABLE plain (a); INSERT INTO plain (rowid) VALUES (9)`)
	if err := errors.Join(err, db.Close()); err != nil {
		t.Fatal(err)
	}
	n.want(0, "Imported", "import", "Club", "new", file)
	n.want(exitFailure, "--replace", "import", "Club", "a", file)
	n.want(0, "Imported", "import", "Club", "a", file, "--replace")
	for _, name := range []string{"new", "a"} {
		n.exec(name, `INSERT INTO scores SELECT 'di', rowid FROM plain`)
		n.want(0, "2 bob 2 70 cy 1 71 di 9", "query", "Club", name, "SELECT rowid, * FROM scores")
	}

	if err := os.Truncate(file, 3000); err != nil {
		t.Fatal(err)
	}
	n.want(exitFailure, "cannot be imported", "import", "Club", "a", file, "--replace")
	n.want(0, "Databases: 2, bytes: 40960, failed: 0", "check")
}
