package sqlite

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"
)

// limitedWrite is an UPDATE or DELETE with ORDER BY or LIMIT. Cloudflare's SQLite is compiled with
// these clauses and ours is not, so they are moved into a subquery. See DESIGN.md.
//
// Its slices are parts of tokens, and include their leading keywords.
type limitedWrite struct {
	query  string
	tokens []token
	tail   string // the text after the statement

	verb      string  // UPDATE or DELETE
	head      []token // from the start of the statement through the target
	target    []token // the table's name and alias, without the schema
	indexedBy []token
	set       []token
	where     []token
	returning []token
	limit     []token // ORDER BY, LIMIT and OFFSET
}

// parseLimitedWrite returns the first statement of query if it is a limited write that SQLite has
// refused with err only because of these clauses. Otherwise it returns nil.
func parseLimitedWrite(query string, err error) *limitedWrite {
	refusal, ok := errors.AsType[*sqlite3.Error](err)
	if !ok || refusal.SQL() == "" {
		return nil
	}
	tokens, tail := tokenize(query)
	w := &limitedWrite{query: query, tokens: tokens, tail: tail}
	if tokens, w.limit = cutAt(tokens, "ORDER", "LIMIT"); len(w.limit) == 0 || w.limit[0].offset != len(query)-len(refusal.SQL()) {
		return nil
	}
	tokens, w.returning = cutAt(tokens, "RETURNING")
	tokens, w.where = cutAt(tokens, "WHERE")
	tokens, w.set = cutAt(tokens, "SET")

	// In other statements that contain UPDATE or DELETE, one of the other three words comes first.
	_, rest := cutAt(tokens, "UPDATE", "DELETE", "INTO", "CREATE", "ALTER")
	skip := func(words ...string) bool { // a keyword that is followed by at least one more token
		found := len(rest) > 1 && rest[0].is(words...)
		if found {
			rest = rest[1:]
		}
		return found
	}
	switch {
	case skip("DELETE") && skip("FROM"):
		w.verb = "DELETE"
	case len(w.set) > 0 && skip("UPDATE"):
		w.verb = "UPDATE"
		if skip("OR") && !skip("ROLLBACK", "ABORT", "FAIL", "IGNORE", "REPLACE") {
			return nil
		}
	default:
		return nil
	}
	if len(rest) > 2 && rest[1].is(".") {
		rest = rest[2:]
	}
	n := 1
	if len(rest) > 2 && rest[1].is("AS") {
		n = 3
	}
	w.target, w.indexedBy = rest[:n], rest[n:]
	w.head = tokens[:len(tokens)-len(w.indexedBy)]
	return w
}

// cutAt splits tokens before the first of these keywords that is outside parentheses.
func cutAt(tokens []token, keywords ...string) (before, from []token) {
	if i := slices.IndexFunc(tokens, func(t token) bool { return t.is(keywords...) }); i >= 0 {
		return tokens[:i], tokens[i:]
	}
	return tokens, nil
}

// prepare compiles the equivalent statement for the table's current definition.
func (w *limitedWrite) prepare(db *sqlite3.Conn) (*sqlite3.Stmt, error) {
	if _, limit := cutAt(w.limit, "LIMIT"); len(limit) == 0 {
		return nil, sqlError("ORDER BY without LIMIT on " + w.verb)
	}
	for i := 1; i < len(w.set); i++ {
		if w.set[i].is("FROM") && !w.set[i-1].is("DISTINCT") {
			return nil, sqlError("LIMIT on UPDATE ... FROM is not supported; select the rows with a subquery")
		}
	}
	key, err := rowKeyOf(db, w.target[0].text)
	if err != nil {
		return nil, err
	}
	window, returning := w.movedParameters()
	// The schema is named because a common table expression could hide the table in the subquery.
	s, _, err := db.Prepare(fmt.Sprintf("%s %s WHERE (%s) IN (SELECT %s FROM main.%s %s %s %s %s) %s",
		w.text(w.head), w.text(w.set), strings.Join(key.columns, ","), strings.Join(key.collated, ","),
		w.text(w.target), w.text(w.indexedBy), w.text(w.where), window, w.text(w.limit), returning))
	return s, err
}

// text returns the part of the query that tokens span.
func (w *limitedWrite) text(tokens []token) string {
	if len(tokens) == 0 {
		return ""
	}
	return w.query[tokens[0].offset:tokens[len(tokens)-1].end()]
}

// movedParameters returns a WINDOW clause for the subquery, and the RETURNING clause. Parameters are
// numbered in the order of their first appearance, and RETURNING moves behind LIMIT. If both have
// parameters, an unused window mentions those of RETURNING at their original place.
func (w *limitedWrite) movedParameters() (window, returning string) {
	if !slices.ContainsFunc(w.returning, token.isParameter) || !slices.ContainsFunc(w.limit, token.isParameter) {
		return "", w.text(w.returning)
	}
	var (
		parameters []string
		numbered   strings.Builder
	)
	numbers, copied := parameterNumbers(w.tokens), w.returning[0].offset
	for _, t := range w.returning {
		numbered.WriteString(w.query[copied:t.end()])
		copied = t.end()
		if t.text == "?" {
			fmt.Fprint(&numbered, numbers[t.offset])
		}
		if t.isParameter() {
			parameters = append(parameters, t.text)
		}
	}
	return "WINDOW unused AS (ORDER BY " + strings.Join(parameters, ",") + ")", numbered.String()
}

// rowKey holds the SQL expressions that identify a row of a table.
type rowKey struct {
	columns  []string
	collated []string // the same, with the collations under which the key is unique
}

// rowKeyOf returns the rowid, or the primary key of a table without one. table is an SQL token. A
// table that does not exist is left for SQLite to report.
func rowKeyOf(db *sqlite3.Conn, table string) (key rowKey, err error) {
	pragma := func(name string, row func(s *sqlite3.Stmt)) error {
		s, _, err := db.Prepare("PRAGMA main." + name + "(" + table + ")")
		if err != nil {
			return err
		}
		defer finalize(s)
		for s.Step() {
			row(s)
		}
		return s.Err()
	}
	var view, withoutRowid bool
	err = pragma("table_list", func(s *sqlite3.Stmt) { view, withoutRowid = s.ColumnText(2) == "view", s.ColumnBool(4) })
	switch {
	case err != nil:
		return key, err
	case view:
		return key, sqlError("LIMIT on a write to a view is not supported; select the rows with a subquery")
	case withoutRowid:
		err = pragma("index_xinfo", func(s *sqlite3.Stmt) {
			if column, collation, isKey := sqlite3.QuoteIdentifier(s.ColumnText(2)), s.ColumnText(4), s.ColumnBool(5); isKey {
				key.columns = append(key.columns, column)
				key.collated = append(key.collated, column+" COLLATE "+sqlite3.QuoteIdentifier(collation))
			}
		})
		return key, err
	}
	names := []string{"rowid", "_rowid_", "oid"} // a column of the same name hides the rowid
	err = pragma("table_xinfo", func(s *sqlite3.Stmt) {
		names = slices.DeleteFunc(names, func(name string) bool { return strings.EqualFold(name, s.ColumnText(1)) })
	})
	if err != nil || len(names) == 0 {
		return key, cmp.Or(err, sqlError("LIMIT on a write is not supported if the table has the columns rowid, _rowid_ and oid"))
	}
	return rowKey{columns: names[:1], collated: names[:1]}, nil
}

func sqlError(text string) error {
	return &Error{Text: text, Code: codeName(sqlite3.ERROR), err: sqlite3.ERROR}
}
