package devserver

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/internal/localnode"
)

// fakeCluster has shell scripts as nodes, which record their starts and graceful stops.
type fakeCluster struct {
	*Cluster

	dir string
}

func newFakeCluster(t *testing.T, out io.Writer) *fakeCluster {
	t.Helper()
	if testing.Short() {
		t.Skip("starts processes")
	}
	o := Options{Nodes: 3, HTTPAddr: DefaultHTTPAddr}
	f := &fakeCluster{&Cluster{out: out, members: o.members(""), running: make([]*localnode.Process, o.Nodes)}, t.TempDir()}
	f.newCommand = func(i int) *exec.Cmd {
		const script = `test -e broken && exit 1; trap 'echo stop$0 >> events; exit' TERM
			echo start$0 >> events; touch $$; while :; do sleep 0.02; done`
		c := exec.Command("sh", "-c", script, fmt.Sprint(i+1))
		c.Dir = f.dir
		return c
	}
	f.probe = func(_ context.Context, i int) error {
		p := f.process(i)
		if p == nil {
			return errors.New("down")
		}
		_, err := os.Stat(filepath.Join(f.dir, fmt.Sprint(p.Cmd.Process.Pid)))
		return err
	}
	t.Cleanup(f.Close)
	if err := f.Restart(t.Context()); err != nil {
		t.Fatal(err)
	}
	f.events()
	return f
}

// events returns what the nodes have recorded since the last call.
func (f *fakeCluster) events() string {
	name := filepath.Join(f.dir, "events")
	text, _ := os.ReadFile(name)
	_ = os.Remove(name)
	return strings.Join(strings.Fields(string(text)), " ")
}

func TestRestartKeepsQuorum(t *testing.T) {
	f := newFakeCluster(t, io.Discard)
	restart := func(wantEvents string, wantFailure bool) {
		t.Helper()
		err := f.Restart(t.Context())
		if got := f.events(); got != wantEvents || (err != nil) != wantFailure {
			t.Errorf("Restart = %v after %q, want %q and failure %v", err, got, wantEvents, wantFailure)
		}
	}
	restart("stop1 start1 stop2 start2 stop3 start3", false)
	f.ReadCommands(strings.NewReader("3\n"))
	restart("start3 stop1 start1 stop2 start2", false)

	if err := os.WriteFile(filepath.Join(f.dir, "broken"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	restart("stop1", true)
	restart("", true)
}

// A node that is killed runs no BeforeDeactivate, so its rooms would rewind.
func TestCloseWaitsForGracefulShutdown(t *testing.T) {
	f := newFakeCluster(t, io.Discard)
	f.Close()
	if got := slices.Sorted(strings.FieldsSeq(f.events())); fmt.Sprint(got) != "[stop1 stop2 stop3]" {
		t.Errorf("Close returned after %v, want a graceful stop of all nodes", got)
	}
	if f.ReadCommands(strings.NewReader("1\n")); f.process(0).Running() {
		t.Error("a node has started after Close")
	}
}

// messages is an output that the test reads one write at a time.
type messages chan string

func (m messages) Write(p []byte) (int, error) {
	m <- string(p)
	return len(p), nil
}

func TestClusterTogglesNodeByNumber(t *testing.T) {
	output := make(messages, 16)
	f := newFakeCluster(t, output)
	if got := <-output; !strings.Contains(got, "Enter a node's number") {
		t.Errorf("once the nodes are ready, the output is %q", got)
	}
	for _, step := range []struct {
		line, want string
		running    bool
	}{
		{"4", "node number from 1 to 3", true},
		{"2", "node-2 exited (signal: killed); enter 2", false},
		{"2", "starting node-2", true},
	} {
		f.ReadCommands(strings.NewReader(step.line))
		select {
		case got := <-output:
			if running := f.process(1).Running(); !strings.Contains(got, step.want) || running != step.running {
				t.Errorf("after %q the output is %q and running is %v, want %q and %v", step.line, got, running, step.want, step.running)
			}
		case <-time.After(time.Minute):
			t.Fatalf("no output after %q", step.line)
		}
	}
}

func TestOnlyPublicListenerIsExposed(t *testing.T) {
	for admin, want := range map[string]string{"": "127.0.0.1:8888", "127.0.0.5:9000": "127.0.0.5:9100"} {
		m := Options{HTTPAddr: "0.0.0.0:8787", AdminAddr: admin, Nodes: 2}.members("")[1]
		if got, want := fmt.Sprintln(m.HTTP, m.Admin, m.Peer, m.Gossip), "0.0.0.0:8887 "+want+" 127.0.0.1:8889 127.0.0.1:8890\n"; got != want {
			t.Errorf("--admin %q: node 2 has the addresses %q, want %q", admin, got, want)
		}
	}
}

// A second command with --fresh must not delete the data of the first.
func TestPortInUse(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	dir := t.TempDir()
	data := filepath.Join(dir, "data")
	if err := os.WriteFile(data, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	_, err = NewCluster(Options{Nodes: 1, HTTPAddr: listener.Addr().String(), Fresh: true}, dir, Program{})
	if _, missing := os.Stat(data); err == nil || !strings.Contains(err.Error(), "--http") || missing != nil {
		t.Errorf("NewCluster = %v, and the data: %v; want advice and the data unchanged", err, missing)
	}
}
