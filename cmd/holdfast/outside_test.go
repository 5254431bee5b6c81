package main

import (
	"context"
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	modules "golang.org/x/mod/module"
	"golang.org/x/mod/zip"
)

const module = "github.com/holdfast-dev/holdfast"

var outside = flag.Bool("outside", false, "run TestModuleOfAUser, which compiles everything anew")

// A module that depends on ours by its version only has a class of its own, tests it
// with both harnesses, and is a program that stands where ours does.
func TestModuleOfAUser(t *testing.T) {
	if !*outside {
		t.Skip("takes minutes: make outside")
	}
	version, proxy := pack(t)
	for name, value := range map[string]string{
		"GOPROXY": "file://" + proxy + "," + output(t, ".", "go", "env", "GOPROXY"), "GONOSUMDB": module, "GOFLAGS": "-buildvcs=false",
	} {
		t.Setenv(name, value)
	}
	own, err := binary()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	began := time.Now()
	t.Log(output(t, dir, own, "new", "example.com/games/visits", "--version", version))
	dir = filepath.Join(dir, "visits")
	output(t, dir, "go", "vet", "./...")
	t.Log(output(t, dir, "go", "test", "./..."))
	if _, err := exec.LookPath("gcc"); err == nil {
		t.Setenv("CGO_ENABLED", "1")
		t.Log(output(t, dir, "go", "test", "-race", "-cpu=1", "./..."))
	}
	t.Setenv("CGO_ENABLED", "0")
	output(t, dir, "go", "build", "-o", "bin/holdfast", ".")
	t.Logf("from nothing to a program that is tested: %v", time.Since(began).Round(time.Second))

	c := prepareProcesses(t, 3)
	c.binary = filepath.Join(dir, "bin", "holdfast")
	c.begin(t)
	client := newClient(t, nil)
	for i, want := range []string{"1\n", "2\n", "3\n"} {
		if got := post(t, client, c.url(i)+"/objects/Visits/front-page/visit"); got != want {
			t.Errorf("visit through node %d = %q, want %q", i+1, got, want)
		}
	}
	awaitSettled(t, client, c.nodes[1], len(c.nodes))
	operators := strings.TrimPrefix(c.nodes[1].operators, "http://")
	if got := output(t, dir, c.binary, "members", "--admin", operators); !strings.Contains(got, "node-1") {
		t.Errorf("members = %q, want all nodes", got)
	}
	awaitReady(t, client, c.nodes[1])
	if got := output(t, dir, c.binary, "health", "--admin", operators); !strings.HasPrefix(got, "ready: ok") {
		t.Errorf("health = %q, want it to be ready", got)
	}

	c.nodes[0].kill(t)
	// A keyed call is safe to repeat until somebody has taken over.
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, c.url(1)+"/objects/Visits/front-page/visit", http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Idempotency-Key", "fourth")
	if got := insistently(t, client, request); got != "4\n" {
		t.Errorf("visit after a node was killed = %q, want 4", got)
	}
}

// awaitReady waits until clients may be sent to a node, half a minute at most.
func awaitReady(t *testing.T, client *http.Client, p *process) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	again := time.NewTicker(100 * time.Millisecond)
	defer again.Stop()
	for {
		_, err := tryCall(ctx, client, http.MethodGet, p.operators+"/readyz", "")
		if err == nil {
			return
		}
		select {
		case <-again.C:
		case <-ctx.Done():
			t.Fatal(err)
		}
	}
}

// pack makes a module proxy in a folder, which has the last commit as the proxies of the
// world would.
func pack(t *testing.T) (version, proxy string) {
	t.Helper()
	root := filepath.Join(t.TempDir(), "clone") // the library does not know work trees
	output(t, ".", "git", "clone", "--quiet", output(t, ".", "git", "rev-parse", "--show-toplevel"), root)
	version = "v0.0.0-" + output(t, root, "git", "log", "-1", "--date=format-local:%Y%m%d%H%M%S", "--format=%cd-%H")[:14+1+12]
	proxy = t.TempDir()
	dir := filepath.Join(proxy, module, "@v")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	archive, err := os.Create(filepath.Join(dir, version+".zip"))
	if err != nil {
		t.Fatal(err)
	}
	if err := zip.CreateFromVCS(archive, modules.Version{Path: module, Version: version}, root, "HEAD", ""); err != nil {
		t.Fatal(err)
	}
	if err := archive.Close(); err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{
		"list": version + "\n", version + ".mod": output(t, root, "git", "show", "HEAD:go.mod") + "\n",
		version + ".info": fmt.Sprintf(`{"Version":%q,"Time":%q}`, version,
			output(t, root, "git", "log", "-1", "--date=format-local:%Y-%m-%dT%H:%M:%SZ", "--format=%cd")),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return version, proxy
}

// output runs a program, which has to succeed, and returns what it prints.
func output(t *testing.T, dir, name string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "TZ=UTC")
	text, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, text)
	}
	return strings.TrimSpace(string(text))
}

// insistently asks until there is a 200, for ten seconds.
func insistently(t *testing.T, client *http.Client, request *http.Request) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	for {
		answer, err := tryRequest(client, request.Clone(ctx))
		if err == nil {
			return string(answer)
		}
		if ctx.Err() != nil {
			t.Fatal(err)
		}
	}
}
