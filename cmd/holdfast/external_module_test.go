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

var externalModule = flag.Bool("external-module", false, "run TestExternalModule, which rebuilds everything")

// A generated module that depends on Holdfast by version passes its tests and runs as a cluster.
func TestExternalModule(t *testing.T) {
	if !*externalModule {
		t.Skip("slow; run make external-module")
	}
	version, proxy := makeModuleProxy(t)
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
	c.startAll(t)
	client := newClient(t, nil)
	for i, want := range []string{"1\n", "2\n", "3\n"} {
		if got := post(t, client, c.url(i)+"/objects/Visits/front-page/visit"); got != want {
			t.Errorf("visit through node %d = %q, want %q", i+1, got, want)
		}
	}
	awaitSettled(t, client, c.nodes[1], len(c.nodes))
	adminURL := strings.TrimPrefix(c.nodes[1].adminURL, "http://")
	if got := output(t, dir, c.binary, "members", "--admin", adminURL); !strings.Contains(got, "node-1") {
		t.Errorf("members = %q, want all nodes", got)
	}
	awaitReady(t, client, c.nodes[1])
	if got := output(t, dir, c.binary, "health", "--admin", adminURL); !strings.HasPrefix(got, "ready: ok") {
		t.Errorf("health = %q, want it to be ready", got)
	}

	c.nodes[0].kill(t)
	// The idempotency key makes retries during the failover safe.
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, c.url(1)+"/objects/Visits/front-page/visit", http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Idempotency-Key", "fourth")
	if got := retryUntilOK(t, client, request); got != "4\n" {
		t.Errorf("visit after a node was killed = %q, want 4", got)
	}
}

// awaitReady waits up to 30 s for a node's readiness.
func awaitReady(t *testing.T, client *http.Client, p *nodeProcess) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	again := time.NewTicker(100 * time.Millisecond)
	defer again.Stop()
	for {
		_, err := tryHTTP(ctx, client, http.MethodGet, p.adminURL+"/readyz", "")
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

// makeModuleProxy creates a file-based module proxy that serves the last commit.
func makeModuleProxy(t *testing.T) (version, proxy string) {
	t.Helper()
	root := filepath.Join(t.TempDir(), "clone") // zip.CreateFromVCS does not support worktrees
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

// output runs a program and returns its output. The test fails on an error.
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

// retryUntilOK retries a request for up to 10 s.
func retryUntilOK(t *testing.T, client *http.Client, request *http.Request) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	for {
		result, err := tryRequest(client, request.Clone(ctx))
		if err == nil {
			return string(result)
		}
		if ctx.Err() != nil {
			t.Fatal(err)
		}
	}
}
