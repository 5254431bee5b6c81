package sqlite

import (
	"cmp"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"time"

	"github.com/ncruces/go-sqlite3"
)

// execution is one run of a query, which may contain several statements. It leaves no cursor open,
// because other events may write at a yield point and transactions may roll back.
type execution struct {
	query   string
	args    []any // for the last statement
	discard bool  // do not collect rows
	maxRows int   // 0 means unlimited

	conn   *connection
	watch  watchdog
	rows   [][]any
	result Result
}

// run executes the query within the watchdog's limits.
func (c *execution) run(conn *connection, watch watchdog) error {
	c.conn, c.watch = conn, watch
	c.watch.conn = conn
	defer c.watch.job.End()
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

// runStatements runs the statements in order. On error, failed is the query text starting at the
// failed statement.
func (c *execution) runStatements() (failed string, err error) {
	if s := c.conn.statements.find(c.query); s != nil {
		return c.query, c.runLast(s)
	}
	if len(c.query) > MaxStatementBytes {
		return c.query, &Error{Text: "statement too long", Code: codeName(sqlite3.TOOBIG), err: sqlite3.TOOBIG}
	}
	for rest := c.query; ; {
		s, tail, err := c.conn.db.Prepare(rest)
		if s == nil {
			return rest, cmp.Or(err, ErrNoStatement)
		}
		last := isBlank(tail)
		switch {
		case last && len(rest) == len(c.query):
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
			return rest, err
		}
		rest = tail
	}
}

// runLast runs the final statement, which takes the arguments and produces the result.
func (c *execution) runLast(s *sqlite3.Stmt) error {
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
func (c *execution) step(s *sqlite3.Stmt, keep bool) (err error) {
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
	// SQLite does not see errors or interrupts that occur between rows, so Reset would commit.
	c.conn.file.abortErr = cmp.Or(err, c.watch.cause)
	return cmp.Or(c.conn.file.abortErr, s.Reset())
}

func (c *execution) keepRow(s *sqlite3.Stmt) error {
	row := make([]any, s.DataCount())
	if err := s.Columns(row...); err != nil {
		return err
	}
	if c.watch.rowBytes += rowBytes(row); c.watch.rowBytes > MaxResultBytes {
		return ErrResultTooLarge
	}
	c.rows = append(c.rows, row)
	return nil
}

// scannedRows returns the rows visited by full table scans, the only reads that SQLite counts.
func scannedRows(s *sqlite3.Stmt) int {
	steps := s.Status(sqlite3.STMTSTATUS_FULLSCAN_STEP, true)
	if steps > 0 {
		steps++ // SQLite counts the steps between rows
	}
	return steps
}

// rowBytes estimates the memory used by row.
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
