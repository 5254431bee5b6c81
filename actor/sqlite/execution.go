package sqlite

import (
	"cmp"
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"time"

	"github.com/ncruces/go-sqlite3"
)

// queryExecution is one run of a query, which may contain several statements. It leaves no cursor
// open, because a rollback or another event's writes could invalidate the cursor.
type queryExecution struct {
	query   string
	args    []any // for the last statement
	discard bool  // do not collect rows
	maxRows int   // 0 means unlimited
	// afterRow, if set, is called after a row has been added to rows.
	afterRow func(s *sqlite3.Stmt) error

	conn   *connection
	watch  watchdog
	rows   [][]any
	result Result
}

func (c *queryExecution) run(conn *connection, watch watchdog) error {
	c.conn, c.watch = conn, watch
	c.watch.conn = conn
	defer func() { c.watch.job.End() }() // afterRow may replace the job
	conn.file.begin(watch.Context)
	conn.authorizer.reason = nil
	defer conn.db.SetInterrupt(conn.db.SetInterrupt(&c.watch))
	return conn.guard(func() error {
		before := conn.db.TotalChanges()
		if failed, err := c.runStatements(); err != nil {
			return c.translateError(failed, err)
		}
		c.result.Written = conn.db.TotalChanges() - before
		return nil
	})
}

// runStatements runs the statements in order. On error, it also returns the rest of the query text,
// starting at the statement that failed, or "" if SQLite was given a different text.
func (c *queryExecution) runStatements() (failed string, err error) {
	if s := c.conn.statements.find(c.query); s != nil {
		c.conn.file.deletes = isDeletion(c.query)
		return c.query, c.runLast(s)
	}
	if len(c.query) > MaxStatementBytes {
		return c.query, &Error{Text: "statement too long", Code: codeName(sqlite3.TOOBIG), err: sqlite3.TOOBIG}
	}
	for rest := c.query; ; {
		s, tail, err := c.conn.db.Prepare(rest)
		failed = rest
		limited := parseLimitedWrite(rest, err)
		if limited != nil {
			s, err = limited.prepare(c.conn.db)
			failed, tail = "", limited.tail
		}
		if s == nil {
			return failed, cmp.Or(err, ErrNoStatement)
		}
		c.conn.file.deletes = isDeletion(rest)
		last := isBlank(tail)
		switch {
		case last && len(rest) == len(c.query) && limited == nil: // a rewritten statement is valid only for the current schema
			c.conn.statements.add(c.query, s)
			return rest, c.runLast(s)
		case last:
			err = c.runLast(s)
		case s.BindCount() > 0:
			err = ErrEarlyParameters
		default:
			err = c.commit(s, false)
		}
		finalize(s)
		if last || err != nil {
			return failed, err
		}
		rest = tail
	}
}

// runLast runs the final statement, which takes the arguments and produces the result.
func (c *queryExecution) runLast(s *sqlite3.Stmt) error {
	if err := bind(s, c.args); err != nil {
		return err
	}
	db, result := c.conn.db, &c.result
	before := db.TotalChanges()
	if err := c.commit(s, !c.discard); err != nil {
		return err
	}
	for i := range s.ColumnCount() {
		result.Columns = append(result.Columns, s.ColumnName(i))
		result.types = append(result.types, s.ColumnDeclType(i))
	}
	result.LastInsertID = db.LastInsertRowID()
	if db.TotalChanges() != before {
		result.Changes = db.Changes()
	}
	return nil
}

// step runs a statement to completion, collecting its rows if keep is set.
func (c *queryExecution) step(s *sqlite3.Stmt, keep bool) (err error) {
	c.rows, c.watch.rowBytes = nil, 0
	c.conn.file.committed = false
	given, before := 0, c.conn.db.TotalChanges()
	for ; err == nil && (c.maxRows == 0 || given < c.maxRows) && s.Step(); given++ {
		if keep {
			err = c.keepRow(s)
		}
	}
	c.conn.wrote = c.conn.wrote || !s.ReadOnly()
	c.result.Read += max(int64(given), int64(scannedRows(s)), c.conn.db.TotalChanges()-before)
	// SQLite is unaware of errors and interrupts between rows. abortErr keeps Reset from committing after one.
	c.conn.file.abortErr = cmp.Or(err, c.watch.cause)
	return cmp.Or(c.conn.file.abortErr, s.Reset())
}

func (c *queryExecution) keepRow(s *sqlite3.Stmt) error {
	row := make([]any, s.DataCount())
	if err := s.Columns(row...); err != nil {
		return err
	}
	if c.watch.rowBytes += rowBytes(row); c.watch.rowBytes > MaxResultBytes {
		return ErrResultTooLarge
	}
	if c.rows = append(c.rows, row); c.afterRow != nil {
		return c.afterRow(s)
	}
	return nil
}

// scannedRows returns the rows visited by full table scans, the only reads that SQLite counts.
func scannedRows(s *sqlite3.Stmt) int {
	steps := s.Status(sqlite3.STMTSTATUS_FULLSCAN_STEP, true)
	if steps > 0 {
		steps++ // a scan of n rows takes n-1 steps
	}
	return steps
}

func rowBytes(row []any) int64 {
	const value = 24
	n := value * len(row)
	for _, v := range row {
		switch v := v.(type) {
		case string:
			n += len(v)
		case []byte:
			n += len(v)
		}
	}
	return int64(n)
}

// bind binds args by position or, for [sql.Named], by name. See [DB] for the supported types.
func bind(s *sqlite3.Stmt, args []any) error {
	if s.BindCount() != len(args) {
		return ErrParameters
	}
	for i, arg := range args {
		at := i + 1
		if named, ok := arg.(sql.NamedArg); ok {
			if at = parameterIndex(s, named.Name); at == 0 {
				return fmt.Errorf("%w No parameter is named %q.", ErrParameters, named.Name) //nolint:revive,staticcheck // matches ErrParameters
			}
			arg = named.Value
		}
		value, err := driver.DefaultParameterConverter.ConvertValue(arg)
		if err != nil {
			return fmt.Errorf("sqlite: argument %d: %w", i+1, err)
		}
		if err := bindValue(s, at, value); err != nil {
			return err
		}
	}
	return nil
}

func parameterIndex(s *sqlite3.Stmt, name string) int {
	for _, mark := range []string{":", "@", "$"} {
		if at := s.BindIndex(mark + name); at != 0 {
			return at
		}
	}
	return 0
}

func bindValue(s *sqlite3.Stmt, at int, value driver.Value) error {
	switch value := value.(type) {
	case int64:
		return s.BindInt64(at, value)
	case float64:
		return s.BindFloat(at, value)
	case bool:
		return s.BindBool(at, value)
	case string:
		return s.BindText(at, value)
	case []byte:
		return s.BindBlob(at, value)
	case time.Time:
		return s.BindText(at, value.UTC().Format(time.RFC3339Nano))
	default:
		return s.BindNull(at)
	}
}

// watchdog enforces a query's time and memory limits and time-slices the query. It implements
// context.Context because the library has no other progress callback. The library calls Err before each
// row and every 1,000 instructions.
type watchdog struct {
	context.Context

	deadline time.Time
	job      Job
	yield    func() error // overrides job.Yield; see WithYield
	conn     *connection
	rowBytes int64 // size of the rows collected so far
	cause    error // why the query was interrupted
}

func newWatchdog(ctx context.Context, job Job, limit time.Duration) watchdog {
	yield, _ := ctx.Value(yieldKey{}).(func() error)
	return watchdog{Context: ctx, deadline: time.Now().Add(limit), job: job, yield: yield}
}

type yieldKey struct{}

// WithYield returns a context that replaces the default time slicing, for interpreters with their
// own scheduler. Statements call yield many times per millisecond and abort if it returns an error.
func WithYield(ctx context.Context, yield func() error) context.Context {
	return context.WithValue(ctx, yieldKey{}, yield)
}

// Err implements context.Context. It may block until the next time slice.
func (w *watchdog) Err() error {
	if w.cause == nil && !w.conn.file.committed { // never fail a statement that has committed
		w.cause = w.check()
	}
	return w.cause
}

func (w *watchdog) check() error {
	if time.Until(w.deadline) < 0 {
		return ErrTimeout
	}
	if err := cmp.Or(w.Context.Err(), w.job.Grow(w.conn.bytes()+w.rowBytes)); err != nil {
		return err
	}
	if w.yield != nil {
		return w.yield()
	}
	return w.job.Yield(w.Context)
}
