package sqlite

import (
	"cmp"
	"context"
	"database/sql"
	"maps"
	"sync"
	"sync/atomic"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/host"
)

// DB is an object's SQL database. It is valid for one activation. Its methods need the context of
// the running handler. With any other context they return [actor.ErrNotInHandler].
//
// A failed statement writes nothing unless it uses OR FAIL. Earlier statements in the same query
// keep their effects.
//
// Arguments are bound by position or with [sql.Named]. They may be numbers, strings, byte slices,
// booleans (stored as 0 or 1), times (stored as RFC 3339 in UTC), nil, pointers to these, or a
// driver.Valuer.
type DB struct {
	pages   host.SQLPageStore
	storage actor.Storage
	restore atomic.Pointer[map[string]string] // pragmas to restore after a rollback

	mu        sync.Mutex  // guards the following fields; held while a statement runs
	conn      *connection // opened on demand
	rollbacks uint32      // page rollback count for which conn is valid
	closed    bool        // the activation has ended
	pool      *sql.DB     // see SQL
	session   sessionState
}

// Open returns the object's database. It performs no I/O, and returns the same DB throughout an
// activation.
func Open(state actor.State) *DB {
	pages := host.StateOf(state).Pages()
	return host.ConnOf(pages, &DB{pages: pages, storage: state.Storage()})
}

// Result summarizes an executed query.
type Result struct {
	Changes      int64 // rows inserted, updated or deleted by the last statement, excluding triggers
	LastInsertID int64 // rowid of the most recent insert in this activation
	Columns      []string

	// Read and Written count rows across all statements. Read is an estimate: for each statement,
	// it takes the rows visited by full table scans, the rows returned or the rows changed,
	// whichever is largest. Written includes rows changed by triggers, but not index entries.
	Read, Written int64

	types []string // declared column types
}

// Exec runs one or more statements and discards their rows. Only the last may have parameters.
func (d *DB) Exec(ctx context.Context, query string, args ...any) (Result, error) {
	c := &queryExecution{query: query, args: args, discard: true}
	if err := d.run(ctx, c); err != nil {
		return Result{}, err
	}
	return c.result, nil
}

// Rows runs one or more statements and returns the rows of the last. Each value is nil, int64,
// float64, string or []byte. It returns [ErrResultTooLarge] if the rows exceed [MaxResultBytes].
func (d *DB) Rows(ctx context.Context, query string, args ...any) (rows [][]any, result Result, err error) {
	c := &queryExecution{query: query, args: args}
	if err := d.run(ctx, c); err != nil {
		return nil, Result{}, err
	}
	return c.rows, c.result, nil
}

// Size returns the size of the database in bytes.
func (d *DB) Size(ctx context.Context) (int64, error) {
	header, err := d.pages.Read(ctx, 1)
	return databaseSize(header), err
}

func (d *DB) run(ctx context.Context, c *queryExecution) error {
	rollbacks, err := d.pages.Undone(ctx)
	if err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	defer d.reportMemory()
	if err := d.connect(ctx, rollbacks); err != nil {
		return err
	}
	pragmas := maps.Clone(d.session.pragmas)
	if err = c.run(d.conn, newWatchdog(ctx, new(d.pages.Pool().Begin()), MaxStatementTime)); err == nil {
		d.session.lastInsertID = c.result.LastInsertID
	}
	d.pages.ReportUsage(events.LimitQueryResultBytes, c.watch.rowBytes, MaxResultBytes)
	if !maps.Equal(pragmas, d.session.pragmas) { // a rollback must undo pragmas, or a failed migration could leave foreign keys off
		err = cmp.Or(err, d.pages.OnRollback(ctx, func() { d.restore.Store(new(pragmas)) }))
	}
	if d.session.deferral != (deferredForeignKeys{}) {
		return cmp.Or(err, d.pages.Defer(ctx, d.checkDeferred))
	}
	return err
}

// connect opens a connection if necessary. After a rollback it replaces the connection, because the
// cached pages, schema and prepared statements are no longer valid.
func (d *DB) connect(ctx context.Context, rollbacks uint32) (err error) {
	if d.closed {
		return actor.ErrEnded
	}
	if pragmas := d.restore.Swap(nil); pragmas != nil {
		d.session.pragmas = *pragmas
		d.disconnect()
	}
	if d.rollbacks != rollbacks {
		d.rollbacks = rollbacks
		d.disconnect()
	}
	if d.conn == nil {
		d.conn, err = openConnection(ctx, d.pages, &d.session)
	}
	return err
}

// reportMemory reports the connection's size to the host. It closes a broken or oversized
// connection, since closing is the only way to shrink its heap.
func (d *DB) reportMemory() {
	if d.conn == nil || d.conn.broken || d.conn.bytes() > maxIdleBytes {
		d.disconnect()
		d.pages.Keep(0)
		return
	}
	d.pages.Keep(d.conn.bytes())
}

func (d *DB) disconnect() {
	if d.conn != nil {
		d.session.changes = d.conn.changes()
		d.conn.close()
		d.conn = nil
	}
}

// Free releases the connection. It is called by the runtime, not by classes.
func (d *DB) Free(wait bool) {
	if wait {
		d.mu.Lock()
		d.closed = true
	} else if !d.mu.TryLock() {
		return
	}
	d.disconnect()
	pool := d.pool
	d.mu.Unlock()
	if wait && pool != nil {
		_ = pool.Close() // driverConn.Close cannot fail
	}
}
