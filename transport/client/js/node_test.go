package js

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

func TestSocket(t *testing.T) {
	if _, err := exec.LookPath("node"); err != nil || testing.Short() {
		t.Skip("needs Node.js")
	}
	if out, err := exec.Command("node", "client.test.mjs").CombinedOutput(); err != nil {
		t.Errorf("node client.test.mjs: %v\n%s", err, out)
	}
}

// A program that installs the packed client can import it, and the compiler checks its calls.
func TestPackage(t *testing.T) {
	tsc, err := filepath.Abs("node_modules/.bin/tsc")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(tsc); err != nil || testing.Short() {
		t.Skip("needs npm packages: run make test-all")
	}
	app := t.TempDir()
	installed := filepath.Join(app, "node_modules", "@holdfast-dev", "client")
	if err := os.MkdirAll(installed, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.CopyFS(app, os.DirFS("testdata")); err != nil {
		t.Fatal(err)
	}
	run := func(dir, name string, args ...string) {
		t.Helper()
		c := exec.Command(name, args...)
		c.Dir = dir
		if out, err := c.CombinedOutput(); err != nil {
			t.Fatalf("%s %q: %v\n%s", name, args, err, out)
		}
	}
	run(".", "npm", "pack", "--pack-destination", app) // also checks the types of client.ts
	archives, _ := filepath.Glob(filepath.Join(app, "*.tgz"))
	run(installed, "tar", append([]string{"--strip-components=1", "-xzf"}, archives...)...)
	run(app, tsc, "--strict", "--skipDefaultLibCheck", "--target", "es2022", "--module", "nodenext", "app.mts")
	run(app, "node", "app.mjs")
}
