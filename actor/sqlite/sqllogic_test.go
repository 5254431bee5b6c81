package sqlite_test

import (
	"cmp"
	"context"
	"crypto/md5"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/actortest"
	"github.com/holdfast-dev/holdfast/actor/sqlite"
)

var logicDir = flag.String("logic", "", "directory with scripts in the format of https://sqlite.org/sqllogictest")

func TestLogic(t *testing.T) {
	if *logicDir == "" {
		t.Skip("needs scripts: make sql-logic")
	}
	scripts, total := os.DirFS(*logicDir), 0
	err := fs.WalkDir(scripts, ".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || path.Ext(name) != ".test" {
			return err
		}
		t.Run(name, func(t *testing.T) {
			script, err := fs.ReadFile(scripts, name)
			if err != nil {
				t.Fatal(err)
			}
			records := parseLogic(string(script))
			failures := runLogic(t, records)
			total += len(records)
			if t.Logf("%d records, %d failed", len(records), len(failures)); len(failures) > 0 {
				t.Error(errors.Join(failures[:min(len(failures), 10)]...))
			}
		})
		return nil
	})
	if err != nil || total == 0 {
		t.Fatalf("%d records in %s, %v", total, *logicDir, err)
	}
}

func TestLogicNoticesWrongResults(t *testing.T) {
	const script = "statement ok\nCREATE TABLE t AS VALUES (2), (1)\n\n" +
		"query R rowsort\nSELECT * FROM t\n----\n1.000\n2.000\n\n" +
		"onlyif mysql\nstatement ok\nNONSENSE\n\n" +
		"statement error\nSELECT 1\n\n" +
		"query I nosort\nSELECT * FROM t\n----\n1\n2\n\n" +
		"query I nosort\nSELECT * FROM t\n----\n2 values hashing to 0\n"
	if failures := runLogic(t, parseLogic(script)); len(failures) != 3 {
		t.Errorf("failures = %v, want the last three records", failures)
	}
}

// logicRecord is a statement or a query of a script.
type logicRecord struct {
	head      []string // either {"statement", "ok" or "error"} or {"query", column types, sort mode}
	sql, want string
}

// parseLogic returns the records that are meant for SQLite.
func parseLogic(script string) (records []logicRecord) {
	for block := range strings.SplitSeq(strings.ReplaceAll(script, "\r", ""), "\n\n") {
		for more := true; more; {
			var line string
			line, block, more = strings.Cut(block, "\n")
			switch head := append(strings.Fields(line), "", ""); head[0] {
			case "skipif", "onlyif":
				more = more && (head[0] == "onlyif") == (head[1] == "sqlite")
			case "halt":
				return records
			case "statement", "query":
				sql, want, _ := strings.Cut(block, "\n----")
				records, more = append(records, logicRecord{head, sql, strings.Trim(want, "\n")}), false
			}
		}
	}
	return records
}

// runLogic runs each record as one request. The node restarts before the first query, so that
// queries read pages rebuilt from patches.
func runLogic(t *testing.T, records []logicRecord) (failures []error) {
	t.Helper()
	var now logicRecord
	h := handlers{"/": func(ctx context.Context, _ actor.State, db *sqlite.DB) (string, error) {
		if err := now.check(ctx, db); err != nil {
			failures = append(failures, fmt.Errorf("%.200s: %w", now.sql, err))
		}
		return "", nil
	}}
	firstQuery := slices.IndexFunc(records, func(r logicRecord) bool { return r.head[0] == "query" })
	inBubble(t, h, func(t *testing.T, o *actortest.Object) {
		for i := range records {
			if now = records[i]; i == firstQuery {
				o.Evict()
			}
			call(t, o, "/", "")
		}
	})
	return failures
}

func (r logicRecord) check(ctx context.Context, db *sqlite.DB) error {
	rows, _, err := db.Rows(ctx, r.sql)
	switch {
	case r.head[1] == "error" && err == nil:
		return errors.New("no error")
	case r.head[1] == "error":
		return nil
	case r.head[0] == "query" && r.want == "" && strings.HasPrefix(fmt.Sprint(err), "integer overflow"): // scripts expect no rows here
		return nil
	case r.head[0] == "statement" || err != nil:
		return err
	}
	texts := make([][]string, len(rows))
	for i, row := range rows {
		if len(row) != len(r.head[1]) {
			return fmt.Errorf("%d columns, want %s", len(row), r.head[1])
		}
		for column, value := range row {
			text, err := logicText(ctx, db, value, r.head[1][column])
			if err != nil {
				return err
			}
			texts[i] = append(texts[i], text)
		}
	}
	if got := r.summary(texts); got != r.want {
		return fmt.Errorf("got %.100q, want %.100q", got, r.want)
	}
	return nil
}

func (r logicRecord) summary(rows [][]string) string {
	if r.head[2] == "rowsort" {
		slices.SortFunc(rows, slices.Compare)
	}
	values := slices.Concat(rows...)
	if r.head[2] == "valuesort" {
		slices.Sort(values)
	}
	text := strings.Join(values, "\n")
	if strings.Contains(r.want, " values hashing to ") {
		return fmt.Sprintf("%d values hashing to %x", len(values), md5.Sum([]byte(text+"\n")))
	}
	return text
}

// logicText formats a value for sqllogictest, using SQLite for type conversions.
func logicText(ctx context.Context, db *sqlite.DB, value any, kind byte) (text string, err error) {
	switch {
	case value == nil:
		return "NULL", nil
	case kind == 'I':
		n, ok := value.(int64)
		if !ok {
			n, _, err = sqlite.First[int64](ctx, db, `SELECT CAST(? AS INTEGER)`, value)
		}
		return fmt.Sprint(int32(n)), err
	case kind == 'R':
		text, _, err = sqlite.First[string](ctx, db, `SELECT format('%.3f', ?)`, value)
		return text, err
	}
	text, ok := value.(string)
	if !ok {
		text, _, err = sqlite.First[string](ctx, db, `SELECT CAST(? AS TEXT)`, value)
	}
	return cmp.Or(text, "(empty)"), err
}
