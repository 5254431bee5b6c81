package cmd

import (
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"strings"
	"testing"
	"testing/fstest"
)

// runIn runs a program in the current directory and returns its output.
func runIn(t *testing.T, name string, args ...string) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), name, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %v: %v\n%s", name, args, err, out)
	}
	return strings.TrimSpace(string(out))
}

// By default, a module refers to the clone and holds none of its source. It can be moved.
func TestNewFromCheckout(t *testing.T) {
	if testing.Short() {
		t.Skip("builds a program")
	}
	t.Chdir(t.TempDir())
	if code, _, stderr := runCommand(t, nil, "new", "example.com/games/quiz"); code != 0 {
		t.Fatalf("new = %d, %s", code, stderr)
	}
	moved := filepath.Join(t.TempDir(), "moved")
	if err := os.Rename("quiz", moved); err != nil {
		t.Fatal(err)
	}
	t.Chdir(moved)
	const want = ".gitignore Dockerfile Makefile README.md go.mod go.sum main.go values.yaml visits.go visits_test.go"
	if got, err := filepath.Glob("*"); err != nil || strings.Join(got, " ") != want {
		t.Errorf("the module has %v, %v; want %s", got, err, want)
	}
	runIn(t, "go", "test", "-vet=off", "./...")
	help := runIn(t, "go", "run", ".", "--help")
	for _, name := range []string{"status", "dev", "build", "deploy", "rollback", "secret"} {
		if !strings.Contains(help, "\n  "+name+" ") {
			t.Errorf("the program has no %s command:\n%s", name, help)
		}
	}
}

// The game has no dependency on its original, or on anything that only this module may import.
func TestNewGame(t *testing.T) {
	if testing.Short() {
		t.Skip("builds a program")
	}
	t.Chdir(t.TempDir())
	if code, _, stderr := runCommand(t, nil, "new", "--template", "game", "example.com/mygame"); code != 0 {
		t.Fatalf("new = %d, %s", code, stderr)
	}
	t.Chdir("mygame")
	if deps := runIn(t, "go", "list", "-deps", "-test", "./..."); strings.Contains(deps, holdfastModule+"/objects") {
		t.Errorf("the module depends on Holdfast's copy of the game:\n%s", deps)
	}
	for name, want := range map[string]string{"Makefile": "mygame:devel", "values.yaml": "repository: mygame", "main.go": "Command mygame "} {
		if text, err := os.ReadFile(name); !strings.Contains(string(text), want) {
			t.Errorf("%s lacks %q: %v", name, want, err)
		}
	}
	runIn(t, "go", "test", "-vet=off", "./...")
}

func TestCopyTemplate(t *testing.T) {
	const dir = "objects/demos/arena"
	source := fstest.MapFS{
		basicTemplateDir + "/Dockerfile": {Data: []byte("shared")},
		basicTemplateDir + "/.gitignore": {Data: []byte("shared")},
		basicTemplateDir + "/Makefile":   {Data: []byte("newmodule:devel")},
		basicTemplateDir + "/visits.go":  {Data: []byte("package main")},

		dir + "/.gitignore":          {Data: []byte("own")},
		dir + "/main.go":             {Data: []byte("package main\nimport (\n\"fmt\"\n\"" + holdfastModule + "/" + dir + "/game\"\n)")},
		dir + "/game/web/index.html": {Data: []byte("page")},

		dir + "/arena":                        {Data: make([]byte, maxTemplateFileBytes+1)},
		dir + "/holdfast-cluster/cluster.key": {},
		dir + "/.holdfast/cluster.key":        {},
	}
	g := moduleGenerator{modulePath: "example.com/quiz", dir: "quiz", templateDir: dir}
	t.Chdir(t.TempDir())
	if err := g.copyTemplate(source); err != nil {
		t.Fatal(err)
	}
	got := map[string]string{}
	err := fs.WalkDir(os.DirFS(g.dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			var data []byte
			data, err = os.ReadFile(filepath.Join(g.dir, name))
			got[name] = string(data)
		}
		return err
	})
	want := map[string]string{
		"Dockerfile": "shared", ".gitignore": "own", "Makefile": "quiz:devel", "game/web/index.html": "page",
		"main.go": "package main\n\nimport (\n\t\"example.com/quiz/game\"\n\t\"fmt\"\n)\n",
	}
	if err != nil || !maps.Equal(got, want) {
		t.Errorf("the module has %q, %v; want %q", got, err, want)
	}
}

// A failure says what to do, and leaves no files.
func TestNewFailures(t *testing.T) {
	for _, tc := range []struct{ variable, value, flag, want string }{
		{"PATH", "", "--template=basic", "install Go"},
		{"GOPROXY", "off", "--version=v1.0.0", "holdfast new --source holdfast quiz"},
		{"GOPROXY", "off", "--template=chess", "want basic or game"},
	} {
		t.Run(tc.flag, func(t *testing.T) {
			t.Chdir(t.TempDir())
			t.Setenv(tc.variable, tc.value)
			code, _, stderr := runCommand(t, nil, "new", "quiz", tc.flag)
			if left, err := os.ReadDir("."); code == 0 || !strings.Contains(stderr, tc.want) || err != nil || len(left) != 0 {
				t.Errorf("new = %d, %q, and left %v, %v; want a failure with %q and no files", code, stderr, left, err, tc.want)
			}
		})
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
