package cmd

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
)

// By default, "holdfast new" creates a module that needs no files outside its own directory, so
// that it can be built in a container. The resulting program has the JavaScript commands.
func TestNewFromCheckout(t *testing.T) {
	if testing.Short() {
		t.Skip("builds a program")
	}
	checkout, err := filepath.Abs("..")
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(t.TempDir())
	if code, _, stderr := runCommand(t, nil, "new", "example.com/games/quiz"); code != 0 {
		t.Fatalf("new = %d, %s", code, stderr)
	}
	if err := os.Rename("quiz", "context"); err != nil {
		t.Fatal(err)
	}
	t.Chdir("context")
	runGo := func(goos string, args ...string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), "go", args...)
		cmd.Env = append(cmd.Environ(), "GOOS="+goos)
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("go %v: %v\n%s", args, err, out)
		}
		return strings.TrimSpace(string(out))
	}
	if dir := runGo("", "list", "-m", "-f", "{{.Replace.Path}}", holdfastModule); !filepath.IsLocal(dir) {
		t.Errorf("Holdfast is at %s, outside the build context", dir)
	}

	// The build cache depends on the directory, so compiling the copy would take minutes. The test
	// instead checks that the compiler would get the same files as from the checkout.
	inputs := func() (all []string) {
		const format = "{{.ImportPath}} {{.GoFiles}} {{.SFiles}} {{.EmbedFiles}}"
		for _, goos := range []string{"linux", "darwin"} {
			all = slices.AppendSeq(all, strings.Lines(runGo(goos, "list", "-deps", "-test", "-f", format, "./...")))
		}
		return all
	}
	copied := inputs()
	runGo("", "mod", "edit", "-replace", holdfastModule+"="+checkout)
	for _, want := range inputs() {
		if !slices.Contains(copied, want) {
			t.Errorf("the copy lacks files of %s", want)
		}
	}

	runGo("", "test", "-vet=off", "./...")
	help := runGo("", "run", ".", "--help")
	for _, name := range []string{"status", "dev", "build", "deploy", "rollback", "secret"} {
		if !strings.Contains(help, "\n  "+name+" ") {
			t.Errorf("the program has no %s command:\n%s", name, help)
		}
	}
}

func TestNewFailureLeavesNothing(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("PATH", "") // makes the go command fail
	for _, args := range [][]string{{"new", "quiz"}, {"new", "quiz", "--version", "v1.0.0"}} {
		code, _, stderr := runCommand(t, nil, args...)
		if left, err := os.ReadDir("."); code != exitFailure || err != nil || len(left) != 0 {
			t.Errorf("%v = %d, %q, and left %v, %v; want a failure and no files", args, code, stderr, left, err)
		}
	}
}

func TestNewKeepsExistingDirectory(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.MkdirAll("quiz/work", 0o700); err != nil {
		t.Fatal(err)
	}
	code, _, _ := runCommand(t, nil, "new", "quiz")
	if left, err := os.ReadDir("quiz"); code != exitFailure || len(left) != 1 {
		t.Errorf("new = %d, and left %v, %v; want a failure and the directory unchanged", code, left, err)
	}
}

func TestDetectOrigin(t *testing.T) {
	root, err := filepath.Abs("..")
	if err != nil {
		t.Fatal(err)
	}
	local := debug.Module{Path: holdfastModule, Version: "v0.0.0-20260101000000-0123456789ab"}
	published := debug.Module{Path: holdfastModule, Version: "v1.2.3", Sum: "h1:x"}
	inside := []string{holdfastModule + "/cmd/new.go", filepath.Join(root, "bin", "holdfast")}
	outside := []string{"", t.TempDir()}
	for name, tc := range map[string]struct {
		info            *debug.BuildInfo
		hints           []string
		version, source string
	}{
		"built in a checkout":       {&debug.BuildInfo{Main: local}, inside, "", root},
		"go install":                {&debug.BuildInfo{Main: published}, inside, "v1.2.3", ""},
		"dependency":                {&debug.BuildInfo{Deps: []*debug.Module{&published}}, inside, "v1.2.3", ""},
		"release archive":           {&debug.BuildInfo{Main: local}, outside, "v9.0.0", ""},
		"another program's release": {&debug.BuildInfo{Main: debug.Module{Path: "quiz"}}, outside, "latest", ""},
		"no build info":             {nil, outside, "latest", ""},
	} {
		if version, source := detectOrigin(tc.info, "v9.0.0", tc.hints); version != tc.version || source != tc.source {
			t.Errorf("%s: detectOrigin = %q, %q, want %q, %q", name, version, source, tc.version, tc.source)
		}
	}
}
