package devserver

import (
	"bufio"
	"io"
	"os/exec"
	"testing"

	"github.com/holdfast-dev/holdfast/cmd/internal/localnode"
)

// A node that is killed runs no BeforeDeactivate, so its rooms would rewind.
func TestCloseWaitsForGracefulShutdown(t *testing.T) {
	node := exec.Command("sh", "-c", `trap 'exit 7' TERM; echo ready; while :; do sleep 0.05; done`)
	output, err := node.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	cluster := &localCluster{out: io.Discard, running: make([]*localnode.Process, 2), started: true}
	cluster.newCommand = func(int) *exec.Cmd { return node }
	if err := cluster.toggle(1); err != nil {
		t.Fatal(err)
	}
	if !bufio.NewScanner(output).Scan() {
		t.Error("the node has not started")
	}
	cluster.close()
	if node.ProcessState.ExitCode() != 7 {
		t.Errorf("the node ended with %v, want its own exit status 7", node.ProcessState)
	}
}
