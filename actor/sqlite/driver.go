package sqlite

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"io"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

var errNoContext = errors.New("sqlite: use the Context variant of this method and pass the handler's context")

// SQL returns a [sql.DB] for tools such as sqlc, goose and query builders. It is closed
// automatically when the activation ends. Use only its Context methods, with the handler's context.
// Its transactions are storage transactions, so they also cover key-value writes.
func (d *DB) SQL() *sql.DB {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.pool == nil {
		d.pool = sql.OpenDB(connector{d})
		if d.closed {
			_ = d.pool.Close() // driverConn.Close cannot fail
		}
	}
	return d.pool
}

// connector creates driver connections that all share one DB.
type connector struct{ db *DB }

// Connect implements driver.Connector.
func (c connector) Connect(context.Context) (driver.Conn, error) { return driverConn(c), nil }

// Driver implements driver.Connector.
func (c connector) Driver() driver.Driver { return c }

// Open implements driver.Driver.
func (c connector) Open(string) (driver.Conn, error) { return driverConn(c), nil }

type driverConn struct{ db *DB }

// Close implements driver.Conn.
func (s driverConn) Close() error { return nil }

// Begin implements driver.Conn.
func (s driverConn) Begin() (driver.Tx, error) { return nil, errNoContext }

// BeginTx implements driver.ConnBeginTx.
func (s driverConn) BeginTx(ctx context.Context, opt driver.TxOptions) (driver.Tx, error) {
	if opt.ReadOnly {
		return nil, errors.New("sqlite: a transaction cannot be read-only")
	}
	tx, err := s.db.storage.Begin(ctx)
	if err != nil {
		return nil, err
	}
	return driverTx{tx}, nil
}

type driverTx struct{ actor.Transaction }

// Rollback implements driver.Tx.
func (t driverTx) Rollback() error {
	t.Transaction.Rollback()
	return nil
}

// ExecContext implements driver.ExecerContext.
func (s driverConn) ExecContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Result, error) {
	result, err := s.db.Exec(ctx, query, arguments(args)...)
	return driverResult(result), err
}

// QueryContext implements driver.QueryerContext.
func (s driverConn) QueryContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Rows, error) {
	all, result, err := s.db.Rows(ctx, query, arguments(args)...)
	if err != nil {
		return nil, err
	}
	return &driverRows{result: result, left: all}, nil
}

// Prepare implements driver.Conn. The statement is compiled and cached on first use.
func (s driverConn) Prepare(query string) (driver.Stmt, error) { return driverStmt{s, query}, nil }

func arguments(named []driver.NamedValue) []any {
	args := make([]any, len(named))
	for i, arg := range named {
		args[i] = arg.Value
		if arg.Name != "" {
			args[i] = sql.Named(arg.Name, arg.Value)
		}
	}
	return args
}

type driverStmt struct {
	driverConn
	query string
}

// NumInput implements driver.Stmt. The argument count is checked on execution.
func (p driverStmt) NumInput() int { return -1 }

// Exec implements driver.Stmt.
func (p driverStmt) Exec([]driver.Value) (driver.Result, error) { return nil, errNoContext }

// Query implements driver.Stmt.
func (p driverStmt) Query([]driver.Value) (driver.Rows, error) { return nil, errNoContext }

// ExecContext implements driver.StmtExecContext.
func (p driverStmt) ExecContext(ctx context.Context, args []driver.NamedValue) (driver.Result, error) {
	return p.driverConn.ExecContext(ctx, p.query, args)
}

// QueryContext implements driver.StmtQueryContext.
func (p driverStmt) QueryContext(ctx context.Context, args []driver.NamedValue) (driver.Rows, error) {
	return p.driverConn.QueryContext(ctx, p.query, args)
}

type driverResult Result

// LastInsertId implements driver.Result.
func (o driverResult) LastInsertId() (int64, error) { return o.LastInsertID, nil }

// RowsAffected implements driver.Result.
func (o driverResult) RowsAffected() (int64, error) { return o.Changes, nil }

type driverRows struct {
	result Result
	left   [][]any
}

// Columns implements driver.Rows.
func (r *driverRows) Columns() []string { return r.result.Columns }

// Close implements driver.Rows.
func (r *driverRows) Close() error { return nil }

// Next implements driver.Rows. It converts text in date and timestamp columns to time.Time, which
// database/sql does not do.
func (r *driverRows) Next(into []driver.Value) error {
	if len(r.left) == 0 {
		return io.EOF
	}
	for i, value := range r.left[0] {
		into[i] = value
		if text, ok := value.(string); ok && isTime(r.result.types[i]) {
			var at time.Time
			if assignTime(&at, text) == nil {
				into[i] = at
			}
		}
	}
	r.left = r.left[1:]
	return nil
}

func isTime(declared string) bool {
	declared = strings.ToUpper(declared)
	return strings.HasPrefix(declared, "TIMESTAMP") || strings.HasPrefix(declared, "DATE")
}
