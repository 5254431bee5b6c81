package blob

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func open(t *testing.T, location string) Store {
	t.Helper()
	s, err := Open(location)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s
}

// tryAll returns the error of each operation on a name.
func tryAll(t *testing.T, s Store, name string) map[string]error {
	t.Helper()
	_, getErr := s.Get(t.Context(), name)
	_, listErr := s.List(t.Context(), path.Dir(name)+"/", "")
	return map[string]error{"Get": getErr, "List": listErr, "Put": s.Put(t.Context(), name, nil), "Delete": s.Delete(t.Context(), name)}
}

func TestDirectory(t *testing.T) {
	ctx, root := t.Context(), filepath.Join(t.TempDir(), "root")
	s := open(t, root)
	for op, err := range tryAll(t, s, "a/b") {
		if !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s without the root = %v", op, err)
		}
	}
	err := errors.Join(os.Mkdir(root, 0o700), s.Put(ctx, "a/b/c", nil), s.Put(ctx, "a/b/c", []byte("new")), s.Put(ctx, "a/d", nil),
		s.Put(ctx, "a/e/f", nil), s.Delete(ctx, "a/e/f"), s.Delete(ctx, "a/e/f"))
	if err != nil {
		t.Fatal(err)
	}
	if got, err := s.Get(ctx, "a/b/c"); string(got) != "new" || err != nil {
		t.Errorf("Get = %q, %v", got, err)
	}
	for dir, want := range map[string][]string{"": {"a/"}, "a/": {"b/", "d"}, "a/e/": nil} {
		if got, err := s.List(ctx, dir, ""); !slices.Equal(got, want) || err != nil {
			t.Errorf("List(%q) = %q, %v, want %q", dir, got, err, want)
		}
	}
}

// Whoever can write to a location gains no access to the other files of a node.
func TestNamesStayInTheLocation(t *testing.T) {
	outside := t.TempDir()
	root, victim := filepath.Join(outside, "root"), filepath.Join(outside, "victim")
	if err := errors.Join(os.Mkdir(root, 0o700), os.WriteFile(victim, []byte("kept"), 0o600), os.Symlink(outside, root+"/link")); err != nil {
		t.Fatal(err)
	}
	for op, err := range tryAll(t, open(t, root), "link/victim") {
		if err == nil {
			t.Errorf("%s followed a link out of the location", op)
		}
	}
	for _, location := range []string{root, "s3://bucket/prefix?endpoint=http://127.0.0.1:1"} {
		for op, err := range tryAll(t, open(t, location), "../victim") {
			if !strings.Contains(fmt.Sprint(err), "leaves its directory") {
				t.Errorf("%s of ../victim in %s = %v", op, location, err)
			}
		}
	}
	if got, err := os.ReadFile(victim); string(got) != "kept" {
		t.Errorf("the file outside the location has %q, %v", got, err)
	}
}
