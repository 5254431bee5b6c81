package main

import (
	"io/fs"
	"path/filepath"
	"testing"
)

// Every file is private to its owner, in case the directory is copied or its mode relaxed.
func TestDataFilesArePrivate(t *testing.T) {
	p := startProcess(t, filepath.Join(t.TempDir(), "data"))
	err := filepath.WalkDir(p.data, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return nil //nolint:nilerr // it is gone already
		}
		if info, err := d.Info(); err == nil && info.Mode().Perm()&0o077 != 0 {
			t.Errorf("%s has mode %v, want no group or other permissions", path, info.Mode())
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
