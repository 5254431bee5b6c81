package sqlite

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"
)

func (s Snapshot) private(table string) bool {
	return slices.ContainsFunc(s.Private, func(name string) bool { return strings.EqualFold(name, table) })
}

// privateRoots maps the root page of every B-tree with private data to its table name. That covers
// private tables, their indexes and FTS shadow tables, and ANALYZE samples. Any access to a row
// reads its root page, so views and pragmas cannot bypass the check.
func (s Snapshot) privateRoots(ctx context.Context, conn *connection) (map[uint32]string, error) {
	trees := &execution{query: `SELECT rootpage, tbl_name, tbl_name IN (SELECT name FROM pragma_table_list WHERE type = 'shadow')
		FROM sqlite_schema WHERE rootpage > 0`}
	if err := trees.run(conn, newWatchdog(ctx, s.Pool, MaxStatementTime)); err != nil {
		return nil, err
	}
	roots := make(map[uint32]string)
	for _, tree := range trees.rows {
		root, _ := tree[0].(int64)
		table := fmt.Sprint(tree[1])
		if suffix := strings.LastIndexByte(table, '_'); tree[2] == int64(1) && suffix > 0 && !s.private(table) {
			table = table[:suffix]
		}
		if s.private(table) || table == "sqlite_stat4" {
			roots[uint32(root)] = table
		}
	}
	_, err := conn.db.FileControl("main", sqlite3.FCNTL_RESET_CACHE) // reading the schema cached some of the roots
	return roots, err
}
