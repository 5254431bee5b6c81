package main

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/cmd"
	"github.com/holdfast-dev/holdfast/internal/doctest"
)

// The curl commands in the guide print the documented output.
func TestTranscript(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	output, stdout := io.Pipe()
	exited := make(chan int)
	go func() {
		code := cmd.Run(ctx, cmd.Program{Name: "auction", Classes: classes()},
			[]string{"--http", "127.0.0.1:0", "--admin", "127.0.0.1:0", "--data", t.TempDir(), "--log-level", "error"},
			cmd.IOStreams{
				LookupEnv: func(string) (string, bool) { return "", false }, Stdout: stdout, Stderr: t.Output(),
				Die: func() { panic("fatal disk error") },
			})
		_ = stdout.Close()
		exited <- code
	}()
	url := ""
	for lines := bufio.NewScanner(output); url == "" && lines.Scan(); {
		if words := strings.Fields(lines.Text()); len(words) == 2 && words[0] == "clients" {
			url = words[1]
		}
	}
	go func() { _, _ = io.Copy(io.Discard, output) }()

	blocks := doctest.Blocks(t, "../../guides/classes.md", "console")
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	for _, block := range blocks {
		if strings.HasPrefix(block, "$ curl") {
			doctest.Check(t, client, strings.NewReplacer("http://127.0.0.1:8080", url), block)
		}
	}
	if len(blocks) == 0 {
		t.Error("the page has no commands")
	}
	stop()
	if code := <-exited; code != 0 {
		t.Errorf("exit code %d", code)
	}
}
