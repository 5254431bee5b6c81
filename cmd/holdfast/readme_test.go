package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/holdfast-dev/holdfast/internal/doctest"
)

// readmeBlocks returns the README's code blocks in the given language.
func readmeBlocks(t *testing.T, language string) []string {
	t.Helper()
	return doctest.Blocks(t, "../../README.md", language)
}

// The README's commands print the documented output, even if the node is killed between blocks.
func TestReadmeTour(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "data")
	client := newClient(t, nil)
	for i, block := range readmeBlocks(t, "console") {
		if strings.Contains(block, "/objects/Visits/") || strings.Contains(block, ":8180") {
			continue // TestReadmeClass and TestReadmeCluster cover these blocks
		}
		p := startProcess(t, dir, "--name", "laptop")
		addresses := strings.NewReplacer("http://127.0.0.1:8080", p.url, "http://127.0.0.1:8081", p.adminURL)
		if i == 0 {
			want := strings.NewReplacer("/home/ada/holdfast/holdfast-data", dir).Replace(addresses.Replace(block))
			if got := "$ go run ./cmd/holdfast\n" + p.banner; got != want {
				t.Errorf("the node prints\n%s\nREADME has\n%s", got, want)
			}
		} else {
			doctest.Check(t, client, addresses, block)
		}
		p.kill(t)
	}
}

// The README's cluster commands work on the cluster of "make cluster".
func TestReadmeCluster(t *testing.T) {
	t.Parallel()
	dir, client := t.TempDir(), newClient(t, nil)
	demo := startSupervisor(t, dir, "demo")
	demo.await(t, "The cluster is ready", 1)
	seen := 0
	for _, block := range readmeBlocks(t, "console") {
		if strings.Contains(block, ":8180") {
			doctest.Check(t, client, strings.NewReplacer("127.0.0.1", demo.host), block)
			seen++
		}
	}
	if seen == 0 {
		t.Error("the README does not talk to a second node")
	}

	output(t, dir, "sh", "-c", "kill -9 $(cat holdfast-cluster/node-1/PID)")
	demo.await(t, "enter 1 to restart it", 1)
	if _, err := fmt.Fprintln(demo.stdin, 1); err != nil {
		t.Fatal(err)
	}
	poll(t, "node-1 is back", func() bool { return demo.listens(0) })

	if err := errors.Join(demo.Signal(syscall.SIGINT), demo.Wait()); err != nil || demo.listens(0) || demo.listens(1) || demo.listens(2) {
		t.Errorf("after Ctrl-C the command exits with %v, want success and no nodes left", err)
	}
}

// The README's class matches the template of holdfast new and behaves as documented.
func TestReadmeClass(t *testing.T) {
	t.Parallel()
	source, err := os.ReadFile("../newmodule/visits.go")
	if err != nil {
		t.Fatal(err)
	}
	if blocks := readmeBlocks(t, "go"); len(blocks) != 1 || blocks[0] != string(source) {
		t.Error("the README's class is not cmd/newmodule/visits.go")
	}
	if testing.Short() {
		t.Skip("starts real processes")
	}
	dir := t.TempDir()
	program := filepath.Join(dir, "visits")
	output(t, "../newmodule", "go", "build", "-buildvcs=false", "-ldflags=-s -w", "-o", program, ".")
	p, err := runProcess(t, exec.Command(program, "--data", filepath.Join(dir, "data"), "--http", "127.0.0.1:0", "--admin", "127.0.0.1:0"))
	if err != nil {
		t.Fatal(err)
	}
	seen := 0
	for _, block := range readmeBlocks(t, "console") {
		if strings.Contains(block, "/objects/Visits/") {
			doctest.Check(t, newClient(t, nil), strings.NewReplacer("http://127.0.0.1:8080", p.url), block)
			seen++
		}
	}
	if seen == 0 {
		t.Error("the README does not call its class")
	}
}

// The commands in docs/guides/idempotency.md print the documented output.
func TestRequestsPage(t *testing.T) {
	m, client := newTestNode(t), newClient(t, nil)
	m.start()
	addresses := strings.NewReplacer("http://127.0.0.1:8080", m.url)
	for before := range 3 {
		doctest.Check(t, client, addresses,
			fmt.Sprintf("$ curl -X POST http://127.0.0.1:8080/objects/Counter/clicks/increment\n{\"value\":%d}\n", before+1))
	}
	blocks := doctest.Blocks(t, "../../docs/guides/idempotency.md", "console")
	for _, block := range blocks {
		doctest.Check(t, client, addresses, block)
	}
	if len(blocks) == 0 {
		t.Error("the page has no commands")
	}
}
