package sqlite

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/ext/fts5"
	"github.com/ncruces/go-sqlite3/vfs"
)

// connection is an SQLite instance with its page and statement caches. All lasting state is in the
// object's pages or in sessionState, so a connection can be closed between any two queries.
type connection struct {
	db         *sqlite3.Conn
	file       *pageFile
	name       string // VFS name, unique in the process
	authorizer *authorizer
	statements statementCache
	heap       reflect.Value // see heapOf
	wrote      bool          // it has run a statement that is not read-only
	broken     bool          // it must be closed
}

// sessionState is the per-connection SQLite state that is carried over to the next connection.
type sessionState struct {
	pragmas      map[string]string
	lastInsertID int64        // last_insert_rowid()
	changes      changeCounts // totals of closed connections
	deferral     deferredForeignKeys
}

func openConnection(ctx context.Context, pages pageStore, s *sessionState) (*connection, error) {
	f := &pageFile{pages: pages}
	f.begin(ctx)
	c := &connection{file: f, name: fmt.Sprintf("holdfast-%p", f), authorizer: &authorizer{session: s}}
	vfs.Register(c.name, f)
	db, err := sqlite3.OpenContext(sqlite3.WithMaxMemory(ctx, maxMemory), "file:object?vfs="+c.name)
	if err != nil {
		vfs.Unregister(c.name)
		return nil, fmt.Errorf("sqlite: open the object's database: %w", errors.Join(err, f.storageErr))
	}
	c.db, c.heap = db, heapOf(db)
	if err := c.guard(func() error { return c.configure(s) }); err != nil {
		c.close()
		return nil, fmt.Errorf("sqlite: open the object's database: %w", errors.Join(err, f.storageErr))
	}
	return c, nil
}

func (c *connection) configure(s *sessionState) error {
	if err := setDialect(c.db); err != nil {
		return err
	}
	setup := []string{fmt.Sprintf("PRAGMA page_size=%d; PRAGMA temp_store=memory; PRAGMA cache_size=-%d", PageBytes, cacheBytes>>10)}
	for name, value := range s.pragmas {
		setup = append(setup, fmt.Sprintf("PRAGMA %s=%s", name, sqlite3.Quote(value)))
	}
	if err := c.db.Exec(strings.Join(setup, ";")); err != nil {
		return err
	}
	c.db.SetLastInsertRowID(s.lastInsertID)
	if s.changes.total > 0 {
		if err := c.overrideChangeFunctions(); err != nil {
			return err
		}
	}
	return c.db.SetAuthorizer(c.authorizer.allow)
}

// setDialect applies the SQL dialect and limits. As in Cloudflare's runtime, strings may be
// double-quoted, and views and triggers may call any function. Allowing those calls is safe,
// because no function has effects outside the database.
func setDialect(db *sqlite3.Conn) error {
	setLimits(db)
	for _, option := range []sqlite3.DBConfig{
		sqlite3.DBCONFIG_DEFENSIVE, sqlite3.DBCONFIG_DQS_DDL, sqlite3.DBCONFIG_DQS_DML, sqlite3.DBCONFIG_TRUSTED_SCHEMA,
	} {
		if _, err := db.Config(option, true); err != nil {
			return err
		}
	}
	return fts5.Register(db)
}

// guard runs f and records whether the connection is still usable. The library panics when it runs
// out of heap or stack; guard returns ErrMemory or ErrNesting instead.
func (c *connection) guard(f func() error) (err error) {
	defer func() {
		if p := recover(); outOfMemory(p) {
			err = ErrMemory
		} else if outOfStack(p) {
			err = ErrNesting
		} else if p != nil {
			panic(p)
		}
	}()
	c.broken = true
	err = f()
	c.broken = err != nil && (c.file.storageErr != nil || !c.db.GetAutocommit())
	return err
}

func (c *connection) privileged(query string) error {
	c.authorizer.off = true
	defer func() { c.authorizer.off = false }()
	return c.db.Exec(query)
}

// heapOf returns the slice that backs a connection's SQLite heap. The heap never shrinks, so its
// length is the connection's real memory use. The field is unexported and is read by reflection. If
// a library upgrade moves it, this package's tests fail.
func heapOf(db *sqlite3.Conn) reflect.Value {
	return reflect.ValueOf(db).Elem().FieldByName("wrp").Elem().FieldByName("Buf")
}

func (c *connection) bytes() int64 { return connectionBytes + int64(c.heap.Len()) }

func (c *connection) close() {
	for _, s := range slices.Collect(c.db.Stmts()) { // including any leaked by a panic
		finalize(s)
	}
	_ = c.db.Close() // fails only if a statement is open
	vfs.Unregister(c.name)
}

// finalize closes a statement. The result of Close is ignored: it only repeats the last run's error
// or out-of-memory panic, which was already reported.
func finalize(s *sqlite3.Stmt) {
	defer func() { _ = recover() }()
	_ = s.Close()
}

// changeCounts holds the results of changes() and total_changes(). SQLite tracks them per
// connection, but an object's connection can be replaced between any two queries.
type changeCounts struct{ last, total int64 }

// changes returns the counts across this connection and its predecessors.
func (c *connection) changes() changeCounts {
	all := c.authorizer.session.changes
	if c.wrote {
		all = changeCounts{last: c.db.Changes(), total: all.total + c.db.TotalChanges()}
	}
	return all
}

// overrideChangeFunctions replaces changes() and total_changes(), because SQLite's counters cannot be set.
func (c *connection) overrideChangeFunctions() error {
	last := func(result sqlite3.Context, _ ...sqlite3.Value) { result.ResultInt64(c.changes().last) }
	total := func(result sqlite3.Context, _ ...sqlite3.Value) { result.ResultInt64(c.changes().total) }
	return errors.Join(
		c.db.CreateFunction("changes", 0, sqlite3.INNOCUOUS, last), c.db.CreateFunction("total_changes", 0, sqlite3.INNOCUOUS, total),
	)
}

// Database limits, for both Go and JavaScript classes.
const (
	PageBytes         = 4096
	MaxDatabaseBytes  = 10 << 30
	MaxStatementBytes = 100_000
	MaxColumns        = 100 // per table, index or result
	MaxParameters     = 100 // per statement
	MaxPatternBytes   = 50  // LIKE and GLOB patterns
	MaxDepth          = 100 // expression nesting
	MaxRowBytes       = 4 << 20
	MaxResultBytes    = 32 << 20         // per query
	MaxStatementTime  = 10 * time.Second // per query, across all its statements
)

// Connection limits.
const (
	maxMemory       = 64 << 20 // SQLite heap, including sorts
	cacheBytes      = 1 << 20  // page cache
	connectionBytes = 32 << 10 // fixed overhead on the Go heap
	maxIdleBytes    = 8 << 20  // a larger connection is closed after the query
	maxStatements   = 32       // prepared statement cache
)

func setLimits(c *sqlite3.Conn) {
	c.Limit(sqlite3.LIMIT_SQL_LENGTH, MaxStatementBytes)
	c.Limit(sqlite3.LIMIT_COLUMN, MaxColumns)
	c.Limit(sqlite3.LIMIT_VARIABLE_NUMBER, MaxParameters)
	c.Limit(sqlite3.LIMIT_LIKE_PATTERN_LENGTH, MaxPatternBytes)
	c.Limit(sqlite3.LIMIT_EXPR_DEPTH, MaxDepth)
	c.Limit(sqlite3.LIMIT_LENGTH, MaxRowBytes)
	c.Limit(sqlite3.LIMIT_ATTACHED, 0)
	c.Limit(sqlite3.LIMIT_WORKER_THREADS, 0)
}

// statementCache is an LRU cache of prepared statements, most recently used first.
type statementCache []cachedStatement

type cachedStatement struct {
	query     string
	statement *sqlite3.Stmt
}

func (c *statementCache) find(query string) *sqlite3.Stmt {
	all := *c
	for i, cached := range all {
		if cached.query == query {
			copy(all[1:], all[:i])
			all[0] = cached
			return cached.statement
		}
	}
	return nil
}

// add caches a single-statement query and takes ownership of s.
func (c *statementCache) add(query string, s *sqlite3.Stmt) {
	if len(*c) == maxStatements {
		finalize((*c)[maxStatements-1].statement)
		*c = (*c)[:maxStatements-1]
	}
	*c = slices.Insert(*c, 0, cachedStatement{query, s})
}
