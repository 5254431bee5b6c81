package archtest

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"testing"
)

// Assembly and linkname depend on the processor and on the internals of one Go release. The test
// covers the files of all platforms and modules.
func TestNoAssemblyOrLinkname(t *testing.T) {
	root, directive := os.DirFS(moduleRoot), regexp.MustCompile(`(?m)^\s*//go:linkname`)
	err := fs.WalkDir(root, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() && name != "." && generated(name) {
			return fs.SkipDir
		}
		switch path.Ext(name) {
		case ".s", ".S", ".sx", ".syso":
			t.Errorf("%s is assembly or machine code", name)
		case ".go":
			source, err := fs.ReadFile(root, name)
			if directive.Match(source) {
				t.Errorf("%s uses linkname", name)
			}
			return err
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
