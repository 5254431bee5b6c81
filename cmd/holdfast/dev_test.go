package main

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/cmd"
	"github.com/holdfast-dev/holdfast/cmd/internal/devserver"
	"github.com/holdfast-dev/holdfast/cmd/internal/localnode"
)

// supervisor is a running 'holdfast dev' or 'holdfast demo'. It has the default ports, on an address of its own.
type supervisor struct {
	*localnode.Process

	host   string
	stdin  io.Writer
	output *safeBuffer
}

func startSupervisor(t *testing.T, dir string, args ...string) *supervisor {
	t.Helper()
	if testing.Short() {
		t.Skip("starts real processes")
	}
	program, err := binary()
	if err != nil {
		t.Fatal(err)
	}
	s := &supervisor{host: localnode.Loopback().String(), output: new(safeBuffer)}
	if s.host == "127.0.0.1" {
		t.Skip("needs a loopback address of its own")
	}
	c := exec.Command(program, append(args, "--http", s.host+":8080")...)
	c.Dir, c.Stdout, c.Stderr = dir, s.output, s.output
	if s.stdin, err = c.StdinPipe(); err == nil {
		s.Process, err = localnode.Start(c)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := errors.Join(s.Signal(syscall.SIGINT), s.KillAfter(time.Minute)); err != nil || t.Failed() {
			t.Errorf("%v; the output:\n%s", err, s.output)
		}
	})
	return s
}

func (s *supervisor) url(i int) string { return fmt.Sprintf("http://%s:%d", s.host, 8080+100*i) }

// await waits until the text has been printed count times. The time allows for a build.
func (s *supervisor) await(t *testing.T, text string, count int) {
	t.Helper()
	poll(t, "the output has "+text, func() bool { return strings.Count(s.output.String(), text) >= count || !s.Running() })
	if !s.Running() {
		t.Fatalf("the command has exited: %v", s.Wait())
	}
}

func poll(t *testing.T, description string, done func() bool) {
	t.Helper()
	again := time.NewTicker(20 * time.Millisecond)
	defer again.Stop()
	for deadline := time.After(5 * time.Minute); !done(); {
		select {
		case <-again.C:
		case <-deadline:
			t.Fatalf("timed out waiting until %s", description)
		}
	}
}

func (s *supervisor) listens(i int) bool {
	conn, err := net.Dial("tcp", strings.TrimPrefix(s.url(i), "http://"))
	return err == nil && conn.Close() == nil
}

// devProgram has no JavaScript extension. Its verbs are a JSON name, and an expression for the count.
const devProgram = `package main

import (
	"context"
	_ "embed"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/cmd"
)

//go:embed web/greeting.txt
var greeting string

type Reply struct {
	Greeting string
	Count    int ` + "`json:\"%s\"`" + `
}

func (v *Visits) Greet(ctx context.Context, _ struct{}) (Reply, error) {
	count, err := v.Visit(ctx, struct{}{})
	return Reply{greeting, %s}, err
}

func main() {
	cmd.Main(cmd.Program{Classes: map[string]actor.Class{"Visits": actor.ClassOf(NewVisits, actor.Method("greet", (*Visits).Greet))}})
}
`

// A developer edits a generated module while it runs on three nodes.
func TestDevRebuildsGoProgram(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("builds a program")
	}
	program, err := binary()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	output(t, dir, program, "new", "visits")
	dir = filepath.Join(dir, "visits")
	write := func(name, text string) {
		t.Helper()
		name = filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	write("main.go", fmt.Sprintf(devProgram, "count", "count"))
	write("web/greeting.txt", "hello")
	dev, client, count := startSupervisor(t, dir, "dev", "--nodes", "3"), newClient(t, nil), 0
	greet := func(greeting, field string) {
		t.Helper()
		for i := range 3 {
			count++
			request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, dev.url(i)+"/objects/Visits/a/greet", http.NoBody)
			if err != nil {
				t.Fatal(err)
			}
			request.Header.Set("Idempotency-Key", fmt.Sprint("greet-", count))
			if got, want := retryUntilOK(t, client, request), fmt.Sprintf("{\"Greeting\":%q,%q:%d}\n", greeting, field, count); got != want {
				t.Fatalf("node %d responds %q, want %q", i+1, got, want)
			}
		}
	}
	const ready = "visits runs the latest build"
	dev.await(t, ready, 1)
	greet("hello", "count")
	output(t, dir, ".holdfast/program", "types", "--output", "web/api.d.ts")

	write("main.go", fmt.Sprintf(devProgram, "visits", "typo"))
	dev.await(t, "undefined: typo", 1)
	greet("hello", "count")

	write("main.go", fmt.Sprintf(devProgram, "visits", "count"))
	dev.await(t, ready, 2)
	greet("hello", "visits")
	output(t, dir, ".holdfast/program", "types", "--output", "web/api.d.ts", "--check")

	write("web/greeting.txt", "welcome")
	dev.await(t, ready, 3)
	greet("welcome", "visits")
	if text := dev.output.String(); strings.Count(text, "restarting node-1") != 2 || strings.Contains(text, "exited") {
		t.Error("want one graceful restart for each of the two changes")
	}

	if err := dev.Kill(); err != nil {
		t.Fatal(err)
	}
	poll(t, "the nodes have died with the command", func() bool { return !dev.listens(0) && !dev.listens(1) && !dev.listens(2) })
}

// Only Linux kills the children of a dead process, so the nodes also watch a pipe.
func TestNodeExitsWithSupervisor(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a real process")
	}
	program, err := binary()
	if err != nil {
		t.Fatal(err)
	}
	c := exec.Command(program, standaloneFlags(t.TempDir())...)
	c.Env = append(os.Environ(), devserver.SupervisedVariable+"=1")
	stdin, err := c.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	p, err := runProcess(t, c)
	if err == nil {
		err = errors.Join(stdin.Close(), p.KillAfter(time.Minute))
	}
	if err != nil {
		t.Error(err)
	}
}

func TestDemoOnlyOnLoopback(t *testing.T) {
	for _, address := range []string{"0.0.0.0:8080", ":8080", "192.0.2.1:8080", "example.com:8080"} {
		demo := newDemoCommand(cmd.IOStreams{})
		demo.SetArgs([]string{"--http", address})
		demo.SilenceErrors, demo.SilenceUsage = true, true
		if err := demo.ExecuteContext(t.Context()); err == nil || !strings.Contains(err.Error(), "loopback") {
			t.Errorf("demo --http %s = %v, want a refusal", address, err)
		}
	}
}
