package sqlite

import (
	"context"
	"errors"
	"fmt"

	"github.com/ncruces/go-sqlite3"
)

// deferredForeignKeys tracks deferred foreign keys. SQLite commits after every statement, but these
// constraints need to hold only when the object's transaction or batch ends. A statement that
// violates one is therefore allowed to commit, and checkDeferred checks the tables at the end.
type deferredForeignKeys struct {
	all      bool // PRAGMA defer_foreign_keys is on
	violated bool // a statement violated a deferred key, although a later one may have fixed that
}

// commit runs a statement in its own SQLite transaction.
func (c *queryExecution) commit(s *sqlite3.Stmt, keep bool) error {
	d := &c.conn.authorizer.session.deferral
	if !d.all || s.ReadOnly() {
		// Try without an explicit transaction first. If the statement violates a foreign key, the
		// code below runs it again in a transaction, where it succeeds if that key is deferred.
		if err := c.step(s, keep); err == nil || !errors.Is(err, sqlite3.CONSTRAINT_FOREIGNKEY) {
			return err
		}
	}
	if err := c.conn.privileged(fmt.Sprintf("BEGIN; PRAGMA defer_foreign_keys=%t", d.all)); err != nil {
		return err
	}
	if err := c.step(s, keep); err != nil {
		_ = c.conn.privileged("ROLLBACK") // if the rollback fails, guard marks the connection broken
		return err
	}
	violations, _, err := c.conn.db.Status(sqlite3.DBSTATUS_DEFERRED_FKS, false)
	if err != nil {
		return err
	}
	d.violated = d.violated || violations > 0
	return c.conn.privileged("PRAGMA defer_foreign_keys=false; COMMIT") // the pragma resets SQLite's violation count
}

// checkDeferred ends the deferral and fails if a foreign key is still violated.
func (d *DB) checkDeferred(ctx context.Context) error {
	d.mu.Lock()
	violated := d.session.deferral.violated
	d.session.deferral = deferredForeignKeys{}
	d.mu.Unlock()
	if !violated {
		return nil
	}
	rows, _, err := d.Rows(ctx, `SELECT "table", parent FROM pragma_foreign_key_check LIMIT 1`)
	if err != nil || len(rows) == 0 {
		return err
	}
	return &Error{
		Text: fmt.Sprintf("FOREIGN KEY constraint failed: a row of %s has no parent in %s", rows[0]...),
		Code: codeName(sqlite3.CONSTRAINT), Extended: constraintName(sqlite3.CONSTRAINT_FOREIGNKEY), err: sqlite3.CONSTRAINT_FOREIGNKEY,
	}
}
