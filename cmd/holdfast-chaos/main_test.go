package main

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestProgram(t *testing.T) {
	if testing.Short() {
		t.Skip("builds and runs real processes")
	}
	binary := filepath.Join(t.TempDir(), "holdfast-chaos")
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-ldflags=-s -w", "-o", binary, ".").CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}
	t.Run("chaos", func(t *testing.T) { testChaos(t, binary) })
	t.Run("usage errors", func(t *testing.T) { testUsageErrors(t, binary) })
}

func exitCode(err error) int {
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return exit.ExitCode()
	}
	return 0
}

// A run that kills and partitions nodes passes, and the check command accepts its saved history.
func testChaos(t *testing.T, binary string) {
	t.Helper()
	report := filepath.Join(t.TempDir(), "report")
	schedule := filepath.Join(t.TempDir(), "schedule")
	if err := os.WriteFile(schedule, []byte("kill Counter/clicks 500ms\npartition owner 1s\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	// Run without namespaces, which are not available everywhere. `make chaos` tests with them.
	out, err := exec.CommandContext(t.Context(), binary, "--schedule", schedule, "--output", report, "--shards", "4", "--network=false").CombinedOutput()
	if exitCode(err) != 0 || !strings.Contains(string(out), "all guarantees held") {
		t.Fatalf("exit code %d, want 0\n%s", exitCode(err), out)
	}
	for _, name := range []string{"report.html", "result.json", "junit.xml", "schedule.txt", "history.jsonl.gz", "node-1.log"} {
		if info, err := os.Stat(filepath.Join(report, name)); err != nil || info.Size() == 0 {
			t.Errorf("%s is missing or empty: %v", name, err)
		}
	}
	out, err = exec.CommandContext(t.Context(), binary, "check", report).CombinedOutput()
	if exitCode(err) != 0 || !strings.Contains(string(out), "operations checked") {
		t.Errorf("check ends with %d, want 0\n%s", exitCode(err), out)
	}
}

// Usage errors exit with code 3 and an explanation.
func testUsageErrors(t *testing.T, binary string) {
	t.Helper()
	tests := []struct{ args, want string }{
		{"--faults break", "unknown fault"},
		{"--workloads work", "choose from counter"},
		{"--nodes 0", "want 1 to 50"},
		{"--schedule /nowhere", "no such file"},
		{"check /nowhere", "no such file"},
		{"--binary /nowhere", "start node-1"},
		{"--output /dev/null/x", "--output"},
	}
	for _, test := range tests {
		cmd := exec.CommandContext(t.Context(), binary, strings.Fields(test.args)...)
		cmd.Dir = t.TempDir()
		if out, err := cmd.CombinedOutput(); exitCode(err) != 3 || !strings.Contains(string(out), test.want) {
			t.Errorf("%s ends with %d, want 3 and %q\n%s", test.args, exitCode(err), test.want, out)
		}
	}
}
