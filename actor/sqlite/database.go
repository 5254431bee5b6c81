package sqlite

import (
	"cmp"
	"context"
	"database/sql"
	"maps"
	"sync"
	"sync/atomic"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
)

// DB is the database of an object, for as long as one activation lives. Its methods take the context
// of the event that holds the gate, and return [actor.ErrNotInHandler] otherwise. A statement that fails has written
// nothing, unless it says OR FAIL; those before it in the same call have.
type DB struct {
	pages   host.Pages
	storage actor.Storage
	restore atomic.Pointer[map[string]string] // the pragmas from before a transaction that was rolled back

	mu       sync.Mutex  // guards the following fields; held while a statement runs
	conn     *connection // nil: there is none now; the next call makes one
	undone   uint32      // host.Pages.Undone as conn knows it
	over     bool        // the activation has ended
	pool     *sql.DB     // see SQL
	settings settings
}

// Open returns the database of the object, the same one throughout an activation. It reads nothing.
func Open(state actor.State) *DB {
	pages := host.StateOf(state).Pages()
	return host.ConnOf(pages, &DB{pages: pages, storage: state.Storage()})
}

// Result is what statements have done.
type Result struct {
	Changes      int64 // rows that the last statement has inserted, updated or deleted, without those of triggers
	LastInsertID int64 // rowid of the last row that was inserted in this activation
	Columns      []string

	// Rows that all statements of the call have read and written. Read is an estimate: it has the rows of tables that
	// were read as a whole, or else those that were returned or changed. Written has those of triggers, and none of indexes.
	Read, Written int64

	types []string // declared, of the columns
}

// Exec runs one or more statements and drops their rows. Only the last one may have parameters.
func (d *DB) Exec(ctx context.Context, query string, args ...any) (Result, error) {
	c := &call{query: query, args: args, discard: true}
	if err := d.run(ctx, c); err != nil {
		return Result{}, err
	}
	return c.result, nil
}

// Rows runs one or more statements and returns the rows of the last one, at most [MaxResultBytes] of them. A
// value is nil, an int64, a float64, a string or a []byte.
func (d *DB) Rows(ctx context.Context, query string, args ...any) (rows [][]any, result Result, err error) {
	c := &call{query: query, args: args}
	if err := d.run(ctx, c); err != nil {
		return nil, Result{}, err
	}
	return c.rows, c.result, nil
}

// Size returns the size of the database in bytes.
func (d *DB) Size(ctx context.Context) (int64, error) {
	header, err := d.pages.Read(ctx, 1)
	return sizeIn(header), err
}

func (d *DB) run(ctx context.Context, c *call) error {
	undone, err := d.pages.Undone(ctx)
	if err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	defer d.account()
	if err := d.connect(ctx, undone); err != nil {
		return err
	}
	pragmas := maps.Clone(d.settings.pragmas)
	if err = c.run(d.conn, newWatchdog(ctx, d.pages.Pool(), MaxStatementTime)); err == nil {
		d.settings.inserted = c.result.LastInsertID
	}
	if !maps.Equal(pragmas, d.settings.pragmas) { // a migration that fails must not leave foreign keys off
		err = cmp.Or(err, d.pages.OnRollback(ctx, func() { d.restore.Store(new(pragmas)) }))
	}
	if d.settings.deferral != (deferral{}) {
		return cmp.Or(err, d.pages.Defer(ctx, d.checkDeferred))
	}
	return err
}

// connect makes sure that there is a connection. One that has seen pages which were taken back is replaced:
// they are in its cache, and perhaps in its schema and its prepared statements.
func (d *DB) connect(ctx context.Context, undone uint32) (err error) {
	if d.over {
		return actor.ErrEnded
	}
	if pragmas := d.restore.Swap(nil); pragmas != nil {
		d.settings.pragmas = *pragmas
		d.disconnect()
	}
	if d.undone != undone {
		d.undone = undone
		d.disconnect()
	}
	if d.conn == nil {
		d.conn, err = openConnection(ctx, d.pages, &d.settings)
	}
	return err
}

// account tells the node what the connection takes after a call, or closes it: nothing else gives back
// the memory of a large statement.
func (d *DB) account() {
	if d.conn == nil || d.conn.broken || d.conn.bytes() > maxIdleBytes {
		d.disconnect()
		d.pages.Keep(0)
		return
	}
	d.pages.Keep(d.conn.bytes())
}

func (d *DB) disconnect() {
	if d.conn != nil {
		d.settings.changes = d.conn.changes()
		d.conn.close()
		d.conn = nil
	}
}

// Free implements host.Resident.
func (d *DB) Free(wait bool) {
	if wait {
		d.mu.Lock()
		d.over = true
	} else if !d.mu.TryLock() {
		return
	}
	d.disconnect()
	pool := d.pool
	d.mu.Unlock()
	if wait && pool != nil {
		_ = pool.Close() // its connections are those of driver.go, which have nothing to close
	}
}
