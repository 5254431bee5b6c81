package main

import (
	"flag"
	"os/exec"
	"strings"
	"testing"
)

var protocolsFlag = flag.Bool("protocols", false, "run TestProtocolLibraries, which needs the npm packages of testdata/protocols")

// TestProtocolLibraries calls an McpAgent with the official MCP client, and an object with a Cap'n Web
// client, through each node of a cluster.
func TestProtocolLibraries(t *testing.T) {
	if !*protocolsFlag {
		t.Skip("needs -protocols; run make protocols")
	}
	const project = "testdata/protocols"
	c := startProcesses(t, 3)
	path, err := binary()
	if err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{
		{path, "deploy", project, "--admin", strings.TrimPrefix(c.nodes[0].adminURL, "http://")},
		{"node", project + "/client.js", c.url(0), c.url(1), c.url(2)},
	} {
		if out, err := exec.CommandContext(t.Context(), args[0], args[1:]...).CombinedOutput(); err != nil {
			t.Fatalf("%v: %v\n%s\n%s", args, err, out, c.logs(-1))
		}
	}
}
