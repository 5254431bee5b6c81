package reload

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

func TestPoller(t *testing.T) {
	path := filepath.Join(t.TempDir(), "number")
	write := func(content string) {
		t.Helper()
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	parse := func(contents []string) (*int, error) {
		n, err := strconv.Atoi(contents[0])
		return &n, err
	}
	if _, err := Load("number", parse, path); err == nil || !strings.Contains(err.Error(), path) {
		t.Errorf("Load(missing file) = %v, want an error with the path", err)
	}
	write("1")
	f, err := Load("number", parse, path)
	if err != nil {
		t.Fatal(err)
	}
	poll := f.Poller()
	type state struct {
		value                     int
		reloaded, failed, invalid bool
	}
	for i, step := range []struct {
		content string
		want    state
	}{
		{"1", state{value: 1}},
		{"2", state{value: 1}}, // the first digit of a partial write
		{"23", state{value: 1}},
		{"23", state{value: 23, reloaded: true}},
		{"23", state{value: 23}},
		{"x", state{value: 23}},
		{"x", state{value: 23, failed: true, invalid: true}},
		{"x", state{value: 23, invalid: true}},
		{"23", state{value: 23}},
		{"x", state{value: 23}},
		{"x", state{value: 23, failed: true, invalid: true}},
		{"4", state{value: 23, invalid: true}},
		{"4", state{value: 4, reloaded: true}},
	} {
		write(step.content)
		reloaded, err := poll()
		if got := (state{*f.Get(), reloaded, err != nil, f.Invalid()}); got != step.want {
			t.Errorf("poll %d of %q = %+v, want %+v", i, step.content, got, step.want)
		}
	}
}
