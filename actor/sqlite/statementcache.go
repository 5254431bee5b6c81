package sqlite

import (
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"
)

// statementCache is an LRU cache of prepared statements, most recently used first.
type statementCache []cachedStatement

type cachedStatement struct {
	query     string
	statement *sqlite3.Stmt
}

// find returns the cached statement for query, or nil.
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

// isBlank reports whether rest contains only whitespace and comments. Preparing it to find out
// would execute a PRAGMA before the preceding statement has run.
func isBlank(rest string) bool {
	for {
		rest = strings.TrimLeft(rest, " \t\n\f\r")
		switch {
		case strings.HasPrefix(rest, "--"):
			_, rest, _ = strings.Cut(rest, "\n")
		case strings.HasPrefix(rest, "/*") && len(rest) > len("/*"):
			_, rest, _ = strings.Cut(rest[len("/*"):], "*/")
		default:
			return rest == ""
		}
	}
}
