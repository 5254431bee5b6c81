package javascript

import (
	"io"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
)

// sleepingCluster returns a cluster whose processes do nothing.
func sleepingCluster(t *testing.T, out io.Writer) (f *localCluster, started *atomic.Int32) {
	t.Helper()
	started = new(atomic.Int32)
	f = &localCluster{out: out, running: make([]*exec.Cmd, 3)}
	f.newCommand = func(int) *exec.Cmd {
		started.Add(1)
		return exec.Command("sleep", "600")
	}
	return f, started
}

func TestClusterTogglesNodeByNumber(t *testing.T) {
	read, write := io.Pipe()
	f, started := sleepingCluster(t, write)
	f.started = true
	said := make(chan string)
	go func() {
		defer close(said)
		buffer := make([]byte, 1024)
		for {
			n, err := read.Read(buffer)
			if err != nil {
				return
			}
			said <- string(buffer[:n])
		}
	}()
	go f.readCommands(strings.NewReader("2\nx\n"))
	for _, want := range []string{"starting node 2", "node number from 1 to 2"} {
		if got := <-said; !strings.Contains(got, want) {
			t.Errorf("the cluster printed %q, want %q", got, want)
		}
	}
	go f.readCommands(strings.NewReader("2\n"))
	if got := <-said; !strings.Contains(got, "node 2 exited: signal: killed") {
		t.Errorf("the cluster printed %q, want that node 2 was killed", got)
	}
	go f.readCommands(strings.NewReader("2\n"))
	if got := <-said; !strings.Contains(got, "starting node 2") {
		t.Errorf("the cluster printed %q, want that node 2 starts again", got)
	}
	f.close()
	write.Close()
	<-said
	if n := started.Load(); n != 2 {
		t.Errorf("%d processes were started, want 2", n)
	}
}
