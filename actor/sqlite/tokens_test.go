package sqlite

import (
	"strings"
	"testing"

	"github.com/ncruces/go-sqlite3"
)

// Text that isBlank accepts must contain no statement according to SQLite.
func FuzzBlank(f *testing.F) {
	for _, seed := range []string{"", " -- a\n", "/* a */ SELECT 1", "/*/ SELECT 1", "/*", "--\nx"} {
		f.Add(seed)
	}
	db, err := sqlite3.Open(":memory:")
	if err != nil {
		f.Fatal(err)
	}
	defer db.Close()
	f.Fuzz(func(t *testing.T, rest string) {
		if !isBlank(rest) {
			return
		}
		if s, _, _ := db.Prepare(rest); s != nil {
			finalize(s)
			t.Errorf("isBlank(%q) = true, but it has a statement", rest)
		}
	})
}

// For a statement that SQLite accepts, tokenize must find the same end and the same parameters.
func FuzzTokenize(f *testing.F) {
	for _, seed := range []string{
		`1; SELECT 2`, `'a'';' AS "b"";", 2 AS [;(], 3 AS ` + "`)`;", `?, :a, ?7, :a, (?), @a /* ? */ -- ;`, `$a::b(';), ?; x`, `x'3b', 1.5e3, ?2limit 1`,
	} {
		f.Add(seed)
	}
	db, err := sqlite3.Open(":memory:")
	if err != nil {
		f.Fatal(err)
	}
	defer db.Close()
	f.Fuzz(func(t *testing.T, text string) {
		query := "SELECT " + text
		tokens, tail := tokenize(query)
		if len(query) > 200 || strings.ContainsAny(query, "\x00\ufeff") { // SQLite reads these as the end and as a space
			return
		}
		s, want, _ := db.Prepare(query)
		if s == nil {
			return
		}
		defer finalize(s)
		if len(tokens) == 0 || tail != want {
			t.Fatalf("tokenize(%q) = %v, %q, want the tail %q", query, tokens, tail, want)
		}
		// Another "?" gets the number after the highest.
		if got := parameterNumbers(append(tokens, token{text: "?", offset: -1}))[-1] - 1; got != s.BindCount() {
			t.Errorf("%q has %d parameters, want %d", query, got, s.BindCount())
		}
	})
}
