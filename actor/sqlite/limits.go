package sqlite

import (
	"time"

	"github.com/ncruces/go-sqlite3"
)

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
