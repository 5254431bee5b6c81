package sqlite

import (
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
