package devserver

import (
	"io"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/holdfast-dev/holdfast/cmd/internal/localnode"
)

// sleepingCluster returns a cluster whose processes do nothing.
func sleepingCluster(t *testing.T, out io.Writer) (f *localCluster, started *atomic.Int32) {
	t.Helper()
	started = new(atomic.Int32)
	f = &localCluster{out: out, running: make([]*localnode.Process, 3)}
	f.newCommand = func(int) *exec.Cmd {
		started.Add(1)
		return exec.Command("sleep", "600")
	}
	return f, started
}

func TestClusterTogglesNodeByNumber(t *testing.T) {
	if testing.Short() {
		t.Skip("starts processes")
	}
	read, write := io.Pipe()
	f, started := sleepingCluster(t, write)
	f.started = true
	output := make(chan string)
	go func() {
		defer close(output)
		buffer := make([]byte, 1024)
		for {
			n, err := read.Read(buffer)
			if err != nil {
				return
			}
			output <- string(buffer[:n])
		}
	}()
	go f.readCommands(strings.NewReader("2\nx\n"))
	for _, want := range []string{"starting node 2", "node number from 1 to 2"} {
		if got := <-output; !strings.Contains(got, want) {
			t.Errorf("the cluster printed %q, want %q", got, want)
		}
	}
	go f.readCommands(strings.NewReader("2\n"))
	if got := <-output; !strings.Contains(got, "node 2 exited: signal: killed") {
		t.Errorf("the cluster printed %q, want that node 2 was killed", got)
	}
	go f.readCommands(strings.NewReader("2\n"))
	if got := <-output; !strings.Contains(got, "starting node 2") {
		t.Errorf("the cluster printed %q, want that node 2 starts again", got)
	}
	f.close()
	write.Close()
	<-output
	if n := started.Load(); n != 2 {
		t.Errorf("%d processes were started, want 2", n)
	}
}

func TestClusterAdminAddresses(t *testing.T) {
	for admin, want := range map[string]string{"": "127.0.0.1:8797", "127.0.0.5:9000": "127.0.0.5:9001"} {
		var out strings.Builder
		cluster, err := newLocalCluster(&Server{HTTPAddr: "0.0.0.0:8787", AdminAddr: admin, Nodes: 2, Stdout: &out}, t.TempDir(), nil)
		if err != nil {
			t.Fatal(err)
		}
		args := cluster.newCommand(2).String()
		if !strings.Contains(args, "--admin "+want) || !strings.Contains(out.String(), ":8788  admin "+want) {
			t.Errorf("--admin %q: node 2 runs %q and the output is %q, want %s in both", admin, args, &out, want)
		}
	}
}
