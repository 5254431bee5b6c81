package external

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/plan"
)

func TestParse(t *testing.T) {
	const node = "[[node]]\nname = 'a'\nurl = 'http://a:1'\n"
	tests := []struct{ text, err string }{
		{node + "admin = 'a:2'\n[fault.kill]\nbegin = 'x'\nundo = 'y'", ""},
		{"", "no [[node]]"},
		{node + node, "unique"},
		{node + "admin = 'a'", "want HOST:PORT"},
		{"[[node]]\nname = 'a'\nurl = 'a:1'", "want a URL"},
		{node + "[fault.break]\nbegin = 'x'", `unknown fault "break"`},
		{node + "[fault.kill]\nundo = 'x'", "no begin command"},
		{node + "[fault.kill]\nbegin = 'x'\nend = 'y'", "end"},
		{"[[node", "toml"},
	}
	for _, test := range tests {
		_, err := parse([]byte(test.text))
		if test.err == "" && err != nil || test.err != "" && (err == nil || !strings.Contains(err.Error(), test.err)) {
			t.Errorf("parse(%q) = %v, want an error with %q", test.text, err, test.err)
		}
	}
}

// Any cluster file that parse accepts has all the fields that Inject needs.
func FuzzParse(f *testing.F) {
	f.Add([]byte("[[node]]\nname = 'a'\nurl = 'http://a:1'\n[fault.kill]\nbegin = 'x'"))
	f.Fuzz(func(t *testing.T, content []byte) {
		file, err := parse(content)
		if err != nil {
			return
		}
		for name, commands := range file.Faults {
			if _, ok := plan.KindOf(name); !ok || commands.Begin == "" || len(file.Nodes) == 0 {
				t.Errorf("parse(%q) takes %+v", content, file)
			}
		}
	})
}

// writeClusterFile writes a file with three nodes, whose commands log their environment.
func writeClusterFile(t *testing.T, undo string) (path string, output func() []string) {
	t.Helper()
	endpoint := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(endpoint.Close)
	dir := t.TempDir()
	var text strings.Builder
	for _, name := range []string{"a", "b", "c"} {
		fmt.Fprintf(&text, "[[node]]\nname = '%s'\nurl = '%s'\n", name, endpoint.URL)
	}
	fmt.Fprintf(&text, "[fault.kill]\nbegin = 'echo begin $CHAOS_FAULT $CHAOS_NODE $CHAOS_SECONDS but $CHAOS_OTHERS >>said'\nundo = '%s'\n", undo)
	text.WriteString("[fault.restart-all]\nbegin = 'echo all $CHAOS_OTHERS >>said; false'\n")
	path = filepath.Join(dir, "cluster.toml")
	if err := os.WriteFile(path, []byte(text.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	return path, func() []string {
		content, err := os.ReadFile(filepath.Join(dir, "said"))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			t.Fatal(err)
		}
		lines := strings.Split(strings.TrimSpace(string(content)), "\n")
		slices.Sort(lines)
		return lines
	}
}

const undoes = "echo undo $CHAOS_NODE >>said"

// A fault's command runs once per affected node. Undoing the fault empties the journal.
func TestInject(t *testing.T) {
	path, output := writeClusterFile(t, undoes)
	c, err := Open(t.Context(), path, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	if err := c.WaitHealthy(t.Context()); err != nil {
		t.Error(err)
	}
	if _, err := Open(t.Context(), path, io.Discard); err == nil || !strings.Contains(err.Error(), "another run") {
		t.Errorf("a second Open() = %v, want a lock error", err)
	}
	affected, undo, err := c.Inject(t.Context(), plan.Fault{Kind: "kill", Victims: plan.Majority, Length: 2 * time.Second}, "")
	if err != nil || !slices.Equal(affected, []string{"b", "c"}) {
		t.Fatalf("Inject() = %v, %v, want b and c", affected, err)
	}
	if _, err := os.Stat(path + journalSuffix); err != nil {
		t.Errorf("a crash now would leave the faults: %v", err)
	}
	if err := undo(t.Context()); err != nil {
		t.Error(err)
	}
	want := []string{"begin kill b 2 but a c", "begin kill c 2 but a b", "undo b", "undo c"}
	if got := output(); !slices.Equal(got, want) {
		t.Errorf("the commands logged %q, want %q", got, want)
	}
	if _, err := os.Stat(path + journalSuffix); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("something is left to be undone: %v", err)
	}
	if _, _, err := c.Inject(t.Context(), plan.Fault{Kind: "restart-all", Victims: plan.ClusterWide}, ""); err == nil || !strings.Contains(err.Error(), "restart-all of the cluster") {
		t.Errorf("a command that fails: %v, want an error that names it", err)
	}
	if freeze, _ := plan.KindOf("freeze"); c.Supports(t.Context(), freeze) == nil {
		t.Error("a fault without a command can be done")
	}
	if err := c.Close(); err != nil {
		t.Error(err)
	}
}

// A run undoes the faults that the previous run left.
func TestNextRunUndoes(t *testing.T) {
	path, output := writeClusterFile(t, undoes)
	c, err := Open(t.Context(), path, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	_, undo, err := c.Inject(t.Context(), plan.Fault{Kind: "kill", Victims: "a"}, "")
	if err != nil {
		t.Fatal(err)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if err := undo(ended); err == nil || !strings.Contains(err.Error(), "NOT UNDONE") {
		t.Errorf("undo that cannot run = %v, want an error with the cause", err)
	}
	c.lock.Close() // release the lock, as a crash would
	var printed strings.Builder
	c, err = Open(t.Context(), path, &printed)
	if err != nil {
		t.Fatal(err)
	}
	if got := output(); !slices.Contains(got, "undo a") || !strings.Contains(printed.String(), "kill of a") {
		t.Errorf("the next run has done %q and printed %q, want it to undo the kill of a", got, &printed)
	}
	if err := c.Close(); err != nil {
		t.Error(err)
	}
}
