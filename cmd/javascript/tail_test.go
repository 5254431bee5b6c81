package javascript

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/cmd"
	"github.com/holdfast-dev/holdfast/cmd/internal/command"
	"github.com/holdfast-dev/holdfast/cmd/internal/devserver"
	"github.com/holdfast-dev/holdfast/internal/deployments"
)

// The tail command receives console output from every node, including messages below the nodes' log level.
func TestTail(t *testing.T) {
	c := startCluster(t, 2)
	dir := t.TempDir()
	writeProject(t, dir, strings.Replace(counterSource(""), "return new Response(", `console.debug("object", this.state.id.name, n); return new Response(`, 1))
	c.must("deploy", dir)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	listen := func(args ...string) *bufio.Scanner {
		read, write := io.Pipe()
		capture := &writeSignal{written: make(chan struct{})}
		go func() {
			args = append(append([]string{"tail"}, args...), "--admin", c.address(0, "--admin"))
			if code := cmd.Run(ctx, testProgram(), args, testStreams(write, capture)); code != 0 {
				t.Errorf("tail exits with code %d", code)
			}
			write.Close()
		}()
		<-capture.written
		return bufio.NewScanner(read)
	}
	all, one := listen("--class", "Counter"), listen("--class", "Counter", "--object", "5")
	// Nodes learn of a subscription asynchronously, so keep sending requests that produce log
	// output.
	var talk sync.WaitGroup
	talk.Go(func() {
		for ctx.Err() == nil {
			for i := range 10 {
				if ctx.Err() == nil {
					get(t, c.url(i%2)+fmt.Sprint("/?id=", i))
				}
			}
		}
	})
	for i := range 10 {
		expectLine(t, all, fmt.Sprintf("object %d ", i))
	}
	for range 3 {
		if !one.Scan() || !strings.Contains(one.Text(), "object 5 ") {
			t.Errorf("the subscription to one object got %q", one.Text())
		}
	}
	cancel()
	talk.Wait()
	for _, s := range []*bufio.Scanner{all, one} {
		for s.Scan() { // drain the pipe, so that the command can exit
		}
	}
}

func TestTailEscapesControlCharacters(t *testing.T) {
	for _, asJSON := range []bool{false, true} {
		var out strings.Builder
		pc := &projectClient{node: new(command.AdminClient)}
		pc.node.JSON = asJSON
		entry := deployments.LogEntry{Text: "\x1b[2J\u009b\u202e"}
		err := pc.printEntry(t.Context(), testStreams(&out, &out), devserver.NewConsoleLogger(&out).Handler(), entry)
		if want := `\u001b[2J\u009b\u202e`; err != nil || !strings.Contains(out.String(), want) {
			t.Errorf("with JSON = %t, tail prints %q, %v, want %s", asJSON, &out, err, want)
		}
	}
}
