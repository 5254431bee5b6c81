package main

import (
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

func TestShutdownFinishesWaitUntil(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts real processes")
	}
	program, err := binary()
	if err != nil {
		t.Fatal(err)
	}
	bundle := filepath.Join(t.TempDir(), "script.bundle")
	output(t, ".", program, "build", "testdata/background", "--output", bundle)
	for _, tc := range []struct {
		name, stopTimeout, paths, notes string
		warnings                        int
	}{
		{"Worker", "1m", "/worker?3000 /timer?29000", "worker", 0}, // a timer alone does not delay the shutdown
		{"object", "1m", "/object?3000", "object", 0},
		{"too slow", "1s", "/worker?29000 /object?600000", "", 2},
	} {
		t.Run(tc.name, func(t *testing.T) {
			dir, client := t.TempDir(), newClient(t, nil)
			p := startProcess(t, dir, "--script", bundle, "--stop-timeout", tc.stopTimeout)
			for path := range strings.FieldsSeq(tc.paths) {
				post(t, client, p.url+path)
			}
			code := p.stop(t, syscall.SIGTERM)
			if got := strings.Count(p.stderr.String(), "waitUntil work was dropped"); code != 0 || got != tc.warnings {
				t.Errorf("exit code %d and %d warnings, want 0 and %d:\n%s", code, got, tc.warnings, p.stderr)
			}
			if notes := get(t, client, startProcess(t, dir, "--script", bundle).url); notes != tc.notes {
				t.Errorf("the notes after a restart are %q, want %q", notes, tc.notes)
			}
		})
	}
}
