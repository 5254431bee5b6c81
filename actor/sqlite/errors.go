package sqlite

import (
	"errors"
	"fmt"
	"runtime"
	"strings"

	"github.com/ncruces/go-sqlite3"
)

// Query errors. The first three messages match Cloudflare's, because JavaScript programs see them.
var (
	// ErrNoStatement means that the query is empty.
	ErrNoStatement = errors.New("SQL code did not contain a statement.") //nolint:revive,staticcheck // as above
	// ErrParameters means that the arguments do not match the statement's parameters.
	ErrParameters = errors.New("Wrong number of parameter bindings for SQL query.") //nolint:revive,staticcheck // as above
	// ErrEarlyParameters means that a statement before the last one has parameters.
	ErrEarlyParameters = errors.New(earlyParameters) //nolint:staticcheck // as above
	// ErrTransaction is returned for BEGIN, COMMIT, ROLLBACK and SAVEPOINT.
	ErrTransaction = errors.New("sqlite: transaction statements are not allowed; use Storage.Transaction")
	// ErrResultTooLarge means that the result exceeds MaxResultBytes.
	ErrResultTooLarge = fmt.Errorf("sqlite: the result exceeds %d bytes; use LIMIT", MaxResultBytes)
	// ErrMemory means that a statement exceeded the connection's 64 MiB memory limit.
	ErrMemory = fmt.Errorf("sqlite: the statement needs more than %d bytes of memory", maxMemory)
	// ErrNesting means that a statement overflowed SQLite's stack.
	ErrNesting = errors.New("sqlite: the statement nests too deeply; check for nested JSON and chains of triggers or foreign keys")
	// ErrTimeout means that a query ran longer than MaxStatementTime.
	ErrTimeout = fmt.Errorf("sqlite: the statement took longer than %v", MaxStatementTime)
)

const earlyParameters = "When executing multiple SQL statements in a single call, only the last statement can have parameters."

// Error is an error reported by SQLite.
type Error struct {
	Text string // SQLite's message
	Code string // primary result code, such as SQLITE_CONSTRAINT
	// Extended is the extended code of a constraint error, such as SQLITE_CONSTRAINT_UNIQUE, or
	// empty.
	Extended string

	err error
}

// Error returns the message and the result codes.
func (e *Error) Error() string {
	if e.Extended != "" {
		return fmt.Sprintf("%s: %s (extended: %s)", e.Text, e.Code, e.Extended)
	}
	return e.Text + ": " + e.Code
}

// Unwrap returns an error that matches the sqlite3.ErrorCode and any underlying storage error.
func (e *Error) Unwrap() error { return e.err }

// translateError converts a library error to an *Error or to its root cause.
func (c *queryExecution) translateError(query string, err error) error {
	var code sqlite3.ExtendedErrorCode
	if _, done := errors.AsType[*Error](err); done || !errors.As(err, &code) {
		return err
	}
	primary := sqlite3.ErrorCode(code)
	switch {
	case c.watch.cause != nil:
		return c.watch.cause
	case errors.Is(c.conn.file.storageErr, ErrPrivate):
		return c.conn.file.storageErr
	case primary == sqlite3.AUTH && c.conn.authorizer.reason != nil:
		return c.conn.authorizer.reason
	}
	e := &Error{
		Text: strings.TrimPrefix(err.Error(), code.Error()+": "), Code: codeName(primary), err: errors.Join(err, c.conn.file.storageErr),
	}
	if detail, ok := errors.AsType[*sqlite3.Error](err); ok && detail.SQL() != "" && query != "" {
		e.Text += fmt.Sprintf(" at offset %d", len(query)-len(detail.SQL()))
	}
	e.Text = strings.TrimPrefix(e.Text, "sqlite3: ")
	switch {
	case primary == sqlite3.CONSTRAINT:
		e.Extended = constraintName(code)
	case e.Text == "authorization denied":
		e.Text = "not authorized"
	case c.conn.file.storageErr != nil:
		e.Text = c.conn.file.storageErr.Error() // more specific than SQLite's I/O error or "disk is full"
	}
	return e
}

// outOfMemory reports whether p is the library's out-of-memory panic.
func outOfMemory(p any) bool {
	err, ok := p.(error)
	return ok && strings.Contains(err.Error(), "out of memory")
}

// outOfStack reports whether p is a stack overflow in SQLite, which appears as an out-of-range
// index into its memory.
func outOfStack(p any) bool {
	err, ok := p.(runtime.Error)
	return ok && strings.Contains(err.Error(), "out of range")
}

func codeName(code sqlite3.ErrorCode) string {
	names := map[sqlite3.ErrorCode]string{
		sqlite3.ERROR: "ERROR", sqlite3.INTERNAL: "INTERNAL", sqlite3.PERM: "PERM", sqlite3.ABORT: "ABORT", sqlite3.BUSY: "BUSY",
		sqlite3.LOCKED: "LOCKED", sqlite3.NOMEM: "NOMEM", sqlite3.READONLY: "READONLY", sqlite3.INTERRUPT: "INTERRUPT",
		sqlite3.IOERR: "IOERR", sqlite3.CORRUPT: "CORRUPT", sqlite3.NOTFOUND: "NOTFOUND", sqlite3.FULL: "FULL",
		sqlite3.CANTOPEN: "CANTOPEN", sqlite3.PROTOCOL: "PROTOCOL", sqlite3.SCHEMA: "SCHEMA", sqlite3.TOOBIG: "TOOBIG",
		sqlite3.CONSTRAINT: "CONSTRAINT", sqlite3.MISMATCH: "MISMATCH", sqlite3.MISUSE: "MISUSE", sqlite3.AUTH: "AUTH",
		sqlite3.RANGE: "RANGE", sqlite3.NOTADB: "NOTADB",
	}
	if name := names[code]; name != "" {
		return "SQLITE_" + name
	}
	return fmt.Sprintf("SQLITE_%d", code)
}

func constraintName(code sqlite3.ExtendedErrorCode) string {
	names := map[sqlite3.ExtendedErrorCode]string{
		sqlite3.CONSTRAINT_CHECK: "CHECK", sqlite3.CONSTRAINT_COMMITHOOK: "COMMITHOOK", sqlite3.CONSTRAINT_DATATYPE: "DATATYPE",
		sqlite3.CONSTRAINT_FOREIGNKEY: "FOREIGNKEY", sqlite3.CONSTRAINT_FUNCTION: "FUNCTION", sqlite3.CONSTRAINT_NOTNULL: "NOTNULL",
		sqlite3.CONSTRAINT_PRIMARYKEY: "PRIMARYKEY", sqlite3.CONSTRAINT_ROWID: "ROWID", sqlite3.CONSTRAINT_TRIGGER: "TRIGGER",
		sqlite3.CONSTRAINT_UNIQUE: "UNIQUE", sqlite3.CONSTRAINT_VTAB: "VTAB", sqlite3.CONSTRAINT_PINNED: "PINNED",
	}
	if name := names[code]; name != "" {
		return "SQLITE_CONSTRAINT_" + name
	}
	return ""
}
