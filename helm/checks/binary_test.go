package checks

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// binary holds freshly built holdfast and holdfast-chaos executables.
type binary struct {
	path  string
	chaos string
	flags map[string]string // defaults of the serve flags, by environment variable
}

var helpFlag = regexp.MustCompile(`(?m)^ +(?:-\w, )?--([a-z-]+) .*?(?:\(default "?([^")]*)"?\))?$`)

func buildBinary(t testing.TB) binary {
	t.Helper()
	dir := t.TempDir()
	b := binary{path: filepath.Join(dir, "holdfast"), chaos: filepath.Join(dir, "holdfast-chaos"), flags: make(map[string]string)}
	build := exec.CommandContext(t.Context(), "go", "build", "-o", dir, "./cmd/holdfast", "./cmd/holdfast-chaos")
	build.Dir = repoDir
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}
	client, _ := b.run(t, nil, "status", "--help") // its flags also have variables
	help, _ := b.run(t, nil, "serve", "--help")
	help = client + help
	for _, flag := range helpFlag.FindAllStringSubmatch(help, -1) {
		b.flags["HOLDFAST_"+strings.ToUpper(strings.ReplaceAll(flag[1], "-", "_"))] = flag[2]
	}
	if b.flags["HOLDFAST_STOP_TIMEOUT"] != "20s" || len(b.flags) < 20 {
		t.Fatalf("parsed flags %v; has the help format changed?\n%s", b.flags, help)
	}
	return b
}

// run returns a command's combined output and exit code.
func (b binary) run(t testing.TB, environment map[string]string, args ...string) (output string, code int) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), b.path, args...)
	cmd.Env = []string{"HOME=" + os.Getenv("HOME")}
	for name, value := range environment {
		cmd.Env = append(cmd.Env, name+"="+value)
	}
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := cmd.Run(); err != nil && cmd.ProcessState == nil {
		t.Fatal(err)
	}
	return out.String(), cmd.ProcessState.ExitCode()
}
