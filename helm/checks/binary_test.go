package checks

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
)

// binary holds freshly built holdfast and holdfast-chaos executables.
type binary struct {
	path  string
	chaos string
	flags map[string]string // defaults of the serve flags, by environment variable
}

var helpFlag = regexp.MustCompile(`(?m)^ +(?:-\w, )?--([a-z-]+) .*?(?:\(default "?([^")]*)"?\))?$`)

// buildOnce builds the executables into binaryDir on first use.
var (
	binaryDir string
	buildOnce = sync.OnceValues(func() ([]byte, error) {
		build := exec.Command("go", "build", "-ldflags=-s -w", "-o", binaryDir, "./cmd/holdfast", "./cmd/holdfast-chaos")
		build.Dir = repoDir
		return build.CombinedOutput()
	})
)

func TestMain(m *testing.M) {
	var err error
	if binaryDir, err = os.MkdirTemp("", "holdfast-chart-"); err != nil {
		panic(err)
	}
	defer os.RemoveAll(binaryDir)
	m.Run()
}

func buildBinary(t testing.TB) binary {
	t.Helper()
	if out, err := buildOnce(); err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}
	b := binary{path: filepath.Join(binaryDir, "holdfast"), chaos: filepath.Join(binaryDir, "holdfast-chaos"), flags: make(map[string]string)}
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
