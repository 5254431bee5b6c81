package main

import (
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

func TestCheckCommand(t *testing.T) {
	p := startProcess(t, filepath.Join(t.TempDir(), "data"))
	code, stdout, stderr := command(t, nil, "check", p.url)
	if code != 0 || !strings.Contains(stdout, "read it through "+p.url) || !strings.Contains(stdout, "serve the same object") {
		t.Errorf("check = %d, %q, %q", code, stdout, stderr)
	}
	if code := p.stop(t, syscall.SIGTERM); code != 0 {
		t.Errorf("exit code = %d\n%s", code, p.stderr)
	}
}
