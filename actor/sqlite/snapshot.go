package sqlite

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/ncruces/go-sqlite3"

	"github.com/holdfast-dev/holdfast/actor/host"
)

const (
	maxCheckTime = time.Hour       // timeout of Check, and of each table in EachRow
	maxCountTime = 5 * time.Second // total time that Tables spends counting rows
)

// ErrPrivate is returned when a snapshot query reads a table in [actor.Class.PrivateTables].
var ErrPrivate = errors.New("sqlite: the class keeps this table private")

// Snapshot is a read-only, point-in-time view of a database for admin commands. It does not
// activate the object.
type Snapshot struct {
	Page    func(number uint32) ([]byte, error) // returns nil for a page that was never written
	Begin   func() Job                          // starts the accounting for one statement
	Private []string                            // tables whose rows Query and Tables do not read
}

// Job limits the processor time and memory of one statement.
type Job interface {
	// Yield may wait so that other statements can run. An error aborts the statement.
	Yield(ctx context.Context) error
	// Grow reports the statement's total memory use. An error aborts the statement.
	Grow(bytes int64) error
	// End is called when the statement has finished.
	End()
}

// Table describes a table, an index, a view or a trigger. Its JSON form is stable.
type Table struct {
	Name    string `json:"name"`
	Type    string `json:"type"`
	SQL     string `json:"sql"`
	Private bool   `json:"private"`
	Rows    *int64 `json:"rows"` // nil for non-tables, private tables, and counts that timed out
}

// Size returns the size of the database in bytes, 0 if there is none.
func (s Snapshot) Size() (int64, error) {
	header, err := s.Page(1)
	switch size := databaseSize(header); {
	case header != nil && (size == 0 || size > MaxDatabaseBytes):
		return 0, fmt.Errorf("sqlite: the first page is damaged: it declares a database of %d bytes", size)
	default:
		return size, err
	}
}

// Export writes the database, including private tables, as a standard SQLite file.
func (s Snapshot) Export(ctx context.Context, w io.Writer) error {
	size, err := s.Size()
	if err != nil {
		return err
	}
	for i := range uint32(size / PageBytes) {
		page, err := s.Page(i + 1)
		if err := errors.Join(err, ctx.Err()); err != nil {
			return err
		}
		if page == nil { // SQLite never writes the lock-byte page and some free pages
			page = make([]byte, PageBytes)
		}
		if _, err := w.Write(page); err != nil {
			return fmt.Errorf("sqlite: export page %d: %w", i+1, err)
		}
	}
	return nil
}

// Query runs read-only statements within the limits of [DB.Rows]. It returns up to maxRows rows of
// the last statement. A maxRows of 0 means no row limit.
func (s Snapshot) Query(ctx context.Context, query string, maxRows int) (columns []string, rows [][]any, err error) {
	conn, err := s.open(ctx)
	if err != nil {
		return nil, nil, err
	}
	defer conn.close()
	c := &queryExecution{query: query, maxRows: maxRows}
	if err := c.run(conn, newWatchdog(ctx, s.Begin(), MaxStatementTime)); err != nil {
		return nil, nil, err
	}
	return c.result.Columns, c.rows, nil
}

// Tables returns the schema: each table, followed by its indexes and triggers.
func (s Snapshot) Tables(ctx context.Context) ([]Table, error) {
	conn, err := s.open(ctx)
	if err != nil {
		return nil, err
	}
	defer conn.close()
	schema := &queryExecution{query: `SELECT name, type, sql FROM sqlite_schema WHERE sql NOT NULL AND name NOT GLOB 'sqlite_*'
		AND name NOT IN (SELECT name FROM pragma_table_list WHERE type = 'shadow') ORDER BY tbl_name, name != tbl_name, name`}
	if err := schema.run(conn, newWatchdog(ctx, s.Begin(), MaxStatementTime)); err != nil {
		return nil, err
	}
	tables, until := make([]Table, len(schema.rows)), time.Now().Add(maxCountTime)
	for i, row := range schema.rows {
		t := Table{Name: fmt.Sprint(row[0]), Type: fmt.Sprint(row[1]), SQL: fmt.Sprint(row[2])}
		if t.Private = s.private(t.Name); t.Type == "table" && !t.Private && !conn.broken {
			// SQLite can interrupt count(1), but not count(*).
			count := &queryExecution{query: `SELECT count(1) FROM ` + quoteName(t.Name)}
			if count.run(conn, newWatchdog(ctx, s.Begin(), time.Until(until))) == nil {
				rows, _ := count.rows[0][0].(int64)
				t.Rows = &rows
			}
		}
		tables[i] = t
	}
	return tables, nil
}

func quoteName(name string) string { return `"` + strings.ReplaceAll(name, `"`, `""`) + `"` }

// EachRow visits the rows of all tables that are not private, in bounded memory. It skips views, and the
// tables in which SQLite keeps its own data. No job is open while visit runs, so it may block.
func (s Snapshot) EachRow(ctx context.Context, visit func(table string, columns []string, row []any) error) error {
	if size, err := s.Size(); size == 0 {
		return err
	}
	conn, err := s.open(ctx)
	if err != nil {
		return err
	}
	defer conn.close()
	tables := &queryExecution{query: `SELECT name FROM sqlite_schema WHERE type = 'table' AND name NOT GLOB 'sqlite_*'
		AND name NOT IN (SELECT name FROM pragma_table_list WHERE type = 'shadow') ORDER BY name`}
	if err := tables.run(conn, newWatchdog(ctx, s.Begin(), MaxStatementTime)); err != nil {
		return err
	}
	for _, row := range tables.rows {
		if table := fmt.Sprint(row[0]); !s.private(table) {
			if err := s.scan(ctx, conn, table, visit); err != nil {
				return fmt.Errorf("table %s: %w", table, err)
			}
		}
	}
	return nil
}

// scanBytes is how much of a table EachRow reads at a time.
const scanBytes = 256 << 10

func (s Snapshot) scan(ctx context.Context, conn *connection, table string, visit func(string, []string, []any) error) error {
	var columns []string
	c := &queryExecution{query: `SELECT * FROM ` + quoteName(table)}
	flush := func() error {
		for _, row := range c.rows {
			if err := visit(table, columns, row); err != nil {
				return err
			}
		}
		c.rows, c.watch.rowBytes = nil, 0
		return nil
	}
	c.afterRow = func(statement *sqlite3.Stmt) error {
		for len(columns) < statement.ColumnCount() {
			columns = append(columns, statement.ColumnName(len(columns)))
		}
		if c.watch.rowBytes < scanBytes {
			return nil
		}
		c.watch.job.End()
		defer func() { c.watch.job = s.Begin() }()
		return flush()
	}
	if err := c.run(conn, newWatchdog(ctx, s.Begin(), maxCheckTime)); err != nil {
		return err
	}
	return flush()
}

// Check runs PRAGMA integrity_check on all tables and returns the first problem.
func (s Snapshot) Check(ctx context.Context) error {
	s.Private = nil
	conn, err := s.open(ctx)
	if err != nil {
		return err
	}
	defer conn.close()
	c := &queryExecution{query: `PRAGMA integrity_check(1)`}
	if err := c.run(conn, newWatchdog(ctx, s.Begin(), maxCheckTime)); err != nil {
		return err
	}
	if verdict := c.rows[0][0]; verdict != "ok" {
		return fmt.Errorf("sqlite: integrity_check: %s", strings.Join(strings.Fields(fmt.Sprint(verdict)), " "))
	}
	return nil
}

func (s Snapshot) open(ctx context.Context) (*connection, error) {
	pages := &readOnlyPages{page: s.Page}
	conn, err := openConnection(ctx, pages, &sessionState{pragmas: map[string]string{"query_only": "on"}})
	if err != nil || len(s.Private) == 0 {
		return conn, err
	}
	if pages.hidden, err = s.privateRoots(ctx, conn); err != nil {
		conn.close()
		return nil, err
	}
	return conn, nil
}

type readOnlyPages struct {
	page   func(number uint32) ([]byte, error)
	hidden map[uint32]string // see privateRoots
}

// Read implements pageStore.
func (p *readOnlyPages) Read(_ context.Context, number uint32) ([]byte, error) {
	if table, ok := p.hidden[number]; ok {
		return nil, fmt.Errorf("%w: %s", ErrPrivate, table)
	}
	return p.page(number)
}

// Write implements pageStore.
func (p *readOnlyPages) Write(context.Context, []host.SQLPage, bool) error {
	return errors.New("sqlite: a snapshot is read-only")
}

func (s Snapshot) private(table string) bool {
	return slices.ContainsFunc(s.Private, func(name string) bool { return strings.EqualFold(name, table) })
}

// privateRoots maps the root page of every B-tree with private data to its table name. That covers private
// tables, their indexes and FTS shadow tables, and ANALYZE samples. readOnlyPages refuses to read these
// pages. Every access to a row starts at a root page, so views and pragmas cannot bypass the check.
func (s Snapshot) privateRoots(ctx context.Context, conn *connection) (map[uint32]string, error) {
	trees := &queryExecution{query: `SELECT rootpage, tbl_name, tbl_name IN (SELECT name FROM pragma_table_list WHERE type = 'shadow')
		FROM sqlite_schema WHERE rootpage > 0`}
	if err := trees.run(conn, newWatchdog(ctx, s.Begin(), MaxStatementTime)); err != nil {
		return nil, err
	}
	roots := make(map[uint32]string)
	for _, tree := range trees.rows {
		root, _ := tree[0].(int64)
		table := fmt.Sprint(tree[1])
		if suffix := strings.LastIndexByte(table, '_'); tree[2] == int64(1) && suffix > 0 && !s.private(table) {
			table = table[:suffix]
		}
		if s.private(table) || table == "sqlite_stat4" {
			roots[uint32(root)] = table
		}
	}
	_, err := conn.db.FileControl("main", sqlite3.FCNTL_RESET_CACHE) // reading the schema cached some of the roots
	return roots, err
}
