package sqlite

import (
	"errors"

	"github.com/ncruces/go-sqlite3"
)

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

// overrideChangeFunctions replaces both SQL functions, because SQLite's counters cannot be set.
func (c *connection) overrideChangeFunctions() error {
	last := func(result sqlite3.Context, _ ...sqlite3.Value) { result.ResultInt64(c.changes().last) }
	total := func(result sqlite3.Context, _ ...sqlite3.Value) { result.ResultInt64(c.changes().total) }
	return errors.Join(
		c.db.CreateFunction("changes", 0, sqlite3.INNOCUOUS, last), c.db.CreateFunction("total_changes", 0, sqlite3.INNOCUOUS, total),
	)
}
