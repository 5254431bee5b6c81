package local

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/plan"
)

// Every kind of fault has an injector, and every injector belongs to a kind of fault.
func TestFaultsAreKinds(t *testing.T) {
	all := injectors()
	for _, kind := range plan.Kinds() {
		if all[kind.Name] == nil {
			t.Errorf("%s has no injector", kind.Name)
		}
		delete(all, kind.Name)
	}
	for name := range all {
		t.Errorf("%s is not in plan.Kinds", name)
	}
}

// corrupt overwrites bytes at the given offset, and does not change the size of the file.
func TestCorrupt(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	before := bytes.Repeat([]byte("x"), 1000)
	if err := os.WriteFile(path, before, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := corrupt(path, 500); err != nil {
		t.Fatal(err)
	}
	after, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(after[:500], before[:500]) || after[500] == 'x' || len(after) != 1000 || after[999] != 'x' {
		t.Errorf("%q", after)
	}
}
