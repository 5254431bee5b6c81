package main

import (
	"encoding/json"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// Each startup error prints one line, exits with code 1 and changes no data.
func TestStartupErrors(t *testing.T) {
	client := newClient(t, nil)
	dir := filepath.Join(t.TempDir(), "data")
	running := startProcess(t, dir, "--name", "first")

	foreign := t.TempDir()
	precious := filepath.Join(foreign, "precious.txt")
	if err := os.WriteFile(precious, []byte("mine"), 0o600); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	port := taken.Addr().String()

	tests := []struct {
		name string
		args []string
		want []string
	}{
		{"directory in use", []string{"--data", dir}, []string{"in use", dir}},
		{"foreign directory", []string{"--data", foreign}, []string{foreign, "precious.txt"}},
		{"a file", []string{"--data", file}, []string{file}},
		{"port in use", []string{"--data", filepath.Join(t.TempDir(), "a"), "--http", port}, []string{"--http", port, "in use"}},
		{"admin port in use", []string{"--data", filepath.Join(t.TempDir(), "b"), "--admin", port}, []string{"--admin", port, "in use"}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			p, err := tryProcess(t, append([]string{"--http", "127.0.0.1:0", "--admin", "127.0.0.1:0"}, test.args...)...)
			if err == nil {
				t.Fatalf("the binary started with %v, want it to fail", test.args)
			}
			if code := p.Cmd.ProcessState.ExitCode(); code != exitFailure {
				t.Errorf("exit code = %d, want %d", code, exitFailure)
			}
			if lines := strings.Count(err.Error(), "\n"); lines != 1 {
				t.Errorf("stderr has %d lines, want 1:\n%s", lines, err)
			}
			for _, want := range test.want {
				if !strings.Contains(err.Error(), want) {
					t.Errorf("stderr = %q, want %q in it", err, want)
				}
			}
		})
	}
	if names, err := os.ReadDir(foreign); err != nil || len(names) != 1 {
		t.Errorf("foreign directory holds %v (%v), want it unchanged", names, err)
	}

	// The running node is unaffected.
	if got := post(t, client, running.url+"/objects/Counter/still/increment"); got != `{"value":1}` {
		t.Errorf("increment = %s, want 1", got)
	}
	if code := running.stop(t, syscall.SIGTERM); code != 0 {
		t.Errorf("exit code after SIGTERM = %d, want 0\n%s", code, running.stderr)
	}

	if _, err := tryProcess(t, "--data", dir, "--name", "second", "--http", "127.0.0.1:0", "--admin",
		"127.0.0.1:0"); err == nil || !strings.Contains(err.Error(), `"first"`) {
		t.Errorf("start under another name = %v, want an error that gives the recorded name", err)
	}
	again := startProcess(t, dir)
	if got := post(t, client, again.url+"/objects/Counter/still/increment"); got != `{"value":2}` {
		t.Errorf("increment after a restart = %s, want 2", got)
	}
	if code := again.stop(t, syscall.SIGINT); code != 0 {
		t.Errorf("exit code after SIGINT = %d, want 0\n%s", code, again.stderr)
	}
}

func TestAdminEndpoints(t *testing.T) {
	client := newClient(t, nil)
	p := startProcess(t, filepath.Join(t.TempDir(), "data"), "--log-format", "json")
	for _, path := range []string{"/livez", "/readyz", "/startupz"} {
		if got := get(t, client, p.adminURL+path); got != "ok\n" {
			t.Errorf("GET %s = %q, want ok", path, got)
		}
	}
	post(t, client, p.url+"/objects/Counter/a/increment")
	metrics := get(t, client, p.adminURL+"/metrics")
	for _, want := range []string{
		"holdfast_build_info{", "holdfast_activations 1", `holdfast_commit_duration_seconds_count{outcome="committed"} 1`,
		`holdfast_requests_total{class="Counter",code="2xx"} 1`, "holdfast_shards_owned 32", "go_goroutines", "process_open_fds",
	} {
		if !strings.Contains(metrics, want) {
			t.Errorf("metrics lack %q", want)
		}
	}
	if code := p.stop(t, syscall.SIGTERM); code != 0 {
		t.Errorf("exit code after SIGTERM = %d, want 0", code)
	}
	for line := range strings.Lines(p.stderr.String()) {
		if !json.Valid([]byte(line)) {
			t.Errorf("log line %q is not JSON", line)
		}
	}
}

// A second signal aborts a graceful shutdown.
func TestSecondSignalAbortsShutdown(t *testing.T) {
	p := startProcess(t, filepath.Join(t.TempDir(), "data"), "--stop-timeout", "10m")
	conn, err := net.Dial("tcp", strings.TrimPrefix(p.url, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	// A request with a missing body blocks the shutdown.
	io.WriteString(conn, "POST /objects/Counter/a/increment HTTP/1.1\r\nHost: x\r\nContent-Length: 10\r\n\r\n")
	p.Cmd.Process.Signal(syscall.SIGTERM)
	p.stderr.await(t, "a second signal to exit immediately")
	if code := p.stop(t, syscall.SIGTERM); code == 0 {
		t.Error("exit code after a second signal = 0, want it to be an end by signal")
	}
}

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

// Only the file owner can access the data files. This protects them even if the directory is copied
// or made readable.
func TestDataFilesArePrivate(t *testing.T) {
	p := startProcess(t, filepath.Join(t.TempDir(), "data"))
	err := filepath.WalkDir(p.data, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return nil //nolint:nilerr // it is gone already
		}
		if info, err := d.Info(); err == nil && info.Mode().Perm()&0o077 != 0 {
			t.Errorf("%s has mode %v, want no group or other permissions", path, info.Mode())
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
