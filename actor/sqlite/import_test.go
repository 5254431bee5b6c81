package sqlite_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ncruces/go-sqlite3"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/hosttest"
	"github.com/holdfast-dev/holdfast/actor/sqlite"
)

// twoBatches makes a database that is too large to be imported in one step.
const twoBatches = `CREATE TABLE t (a); INSERT INTO t VALUES (zeroblob(2200000)), (zeroblob(2200000))`

func (s sqlNode) export(name string) []byte {
	s.t.Helper()
	var file bytes.Buffer
	if err := s.snapshot(name).Export(s.t.Context(), &file); err != nil {
		s.t.Fatal(err)
	}
	return file.Bytes()
}

func (s sqlNode) importFile(name string, file io.Reader, size int) error {
	return s.Admin().ImportPages(s.t.Context(), s.Target("Shell", name), true, sqlite.ImportBatches(file, int64(size)))
}

func TestRequestsWaitForImport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSQLNode(t)
		s.run("from", twoBatches)
		s.run("running", `CREATE TABLE t (a)`)
		file := s.export("from")
		for _, name := range []string{"running", "asleep"} {
			r, w := io.Pipe()
			imported := make(chan error)
			go func() { imported <- s.importFile(name, r, len(file)) }()
			w.Write(file[:len(file)-1])
			count := s.StartCall(s.Target("Shell", name), http.MethodPost, "/", `SELECT count(*) FROM t`)
			time.Sleep(2 * actor.DefaultHandlerTimeout)
			w.Write(file[len(file)-1:])
			_, response, err := count.Wait()
			if err := errors.Join(err, <-imported); err != nil || response != "[[2]]" || !bytes.Equal(s.export(name), file) {
				t.Errorf("%s: a call during the import = %q, %v, want the two rows of the file, and its pages", name, response, err)
			}
		}
	})
}

func TestInterruptedImportKeepsDatabase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSQLNode(t)
		s.run("large", twoBatches)
		s.run("small", `CREATE TABLE t AS SELECT 'new'`)
		s.run("a", `CREATE TABLE t AS SELECT 'old'`)
		large, small, records := s.export("large"), s.export("small"), s.ObjectCount()
		check := func(after, want string) {
			t.Helper()
			got := s.run("a", `SELECT * FROM t`)
			if synctest.Wait(); got != want || s.ObjectCount() != records {
				t.Errorf("after %s: rows %s in %d records, want %s in %d", after, got, s.ObjectCount(), want, records)
			}
		}
		for _, name := range []string{"a", "unused"} {
			for _, file := range [][]byte{small, large} {
				if err := s.importFile(name, bytes.NewReader(file[:len(file)-1]), len(file)); !errors.Is(err, sqlite.ErrInvalidFile) {
					t.Errorf("import of a truncated file = %v, want ErrInvalidFile", err)
				}
				check("a truncated upload", "[[old]]")
			}
		}

		batches := 0
		s.Committer.SetOutcome(func(*hosttest.PendingCommit) hosttest.CommitOutcome {
			if batches++; batches > 1 {
				return hosttest.UnknownDropped
			}
			return hosttest.Apply
		})
		if err := s.importFile("a", bytes.NewReader(large), len(large)); err == nil {
			t.Error("an import succeeded although its owner failed")
		}
		s.Committer.SetOutcome(nil)
		s.Committer.NextOwnership()
		check("the owner failed", "[[old]]")

		for _, file := range [][]byte{large, large, small} {
			if err := s.importFile("a", bytes.NewReader(file), len(file)); err != nil || !bytes.Equal(s.export("a"), file) {
				t.Fatalf("import = %v, want nil and the pages of the file", err)
			}
		}
		s.run("a", `INSERT INTO t VALUES ('more')`)
		s.Committer.NextOwnership()
		check("complete imports", "[[new] [more]]")
	})
}

func TestImportSurvivesConstructorFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := hosttest.New(t, host.Config{Classes: map[string]actor.Class{"Shell": {
			New: func(context.Context, actor.State) (http.Handler, error) {
				time.Sleep(time.Second)
				return nil, errors.New("on purpose")
			},
		}}})
		node.StartCall(node.Target("Shell", "a"), http.MethodPost, "/", "")
		synctest.Wait()
		if err := (sqlNode{node, t}).importFile("a", padded(header, 2), 2*sqlite.PageBytes); err != nil {
			t.Errorf("an import behind a constructor that fails = %v", err)
		}
	})
}

// header is the file header of a database with two pages.
const header = "SQLite format 3\x00\x10\x00\x01\x01\x00\x40\x20\x20\x00\x00\x00\x01\x00\x00\x00\x02"

func padded(start string, pages int) io.Reader {
	file := make([]byte, pages*sqlite.PageBytes)
	copy(file, start)
	return bytes.NewReader(file)
}

// An import either fails or yields every page.
func FuzzImportBatches(f *testing.F) {
	f.Add(header, uint8(2), int64(2*sqlite.PageBytes))
	f.Add(header, uint8(1), int64(2*sqlite.PageBytes))
	f.Add("text", uint8(1), int64(-1))
	f.Fuzz(func(t *testing.T, start string, pages uint8, size int64) {
		for batch, err := range sqlite.ImportBatches(padded(start, int(pages)), size) {
			if !errors.Is(err, sqlite.ErrInvalidFile) && int64(len(batch))*sqlite.PageBytes != size {
				t.Errorf("a file of %d bytes gives %d pages, %v", size, len(batch), err)
			}
		}
	})
}

func TestConvertRejectsUnusableFiles(t *testing.T) {
	for content, want := range map[string]string{
		`SELECT 1`:                "is empty",
		`CREATE TABLE _cf_KV (a)`: "drop the table _cf_KV",
		`PRAGMA writable_schema=on;
			INSERT INTO sqlite_schema VALUES ('table', 'r', 'r', 0, 'CREATE VIRTUAL TABLE r USING rtree (id, a, b)')`: "no such module",
	} {
		file := filepath.Join(t.TempDir(), "a.sqlite")
		db, err := sqlite3.Open(file)
		if err == nil {
			err = errors.Join(db.Exec(content), db.Close())
		}
		if err != nil {
			t.Fatal(err)
		}
		if err := sqlite.Convert(t.Context(), file, file+".new"); !errors.Is(err, sqlite.ErrInvalidFile) || !strings.Contains(err.Error(), want) {
			t.Errorf("Convert after %s = %v, want %q", content, err, want)
		}
	}
}
