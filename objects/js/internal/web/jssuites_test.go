package web

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/synctest"
)

// TestSuites runs the JavaScript tests in testdata/suites. An unhandled rejection fails a test.
func TestSuites(t *testing.T) {
	for _, suite := range []string{"globals", "streams", "urlpattern"} {
		t.Run(suite, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { runSuite(t, "testdata/suites/"+suite+".js") })
		})
	}
}

func runSuite(t *testing.T, file string) {
	t.Helper()
	w := newTestHost(t)
	for _, name := range []string{"testdata/assert.js", file} {
		source, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := w.vm.Eval(name, string(source)); err != nil {
			t.Fatal(err)
		}
	}
	names, err := w.run(`return [...tests.keys()].join('\n')`)
	if err != nil {
		t.Fatal(err)
	}
	for name := range strings.SplitSeq(names, "\n") {
		w.rejected = nil
		if _, err := w.run(fmt.Sprintf("await tests.get(%q)(); await idle()", name)); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if len(w.rejected) > 0 {
			t.Errorf("%s: unhandled rejections: %q", name, w.rejected)
		}
	}
}
