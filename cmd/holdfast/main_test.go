package main

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"github.com/holdfast-dev/holdfast/cluster/clustersim"
)

var kills = flag.Int("kills", 3, "how often TestKill kills the node")

var failovers = flag.Int("failovers", 3, "how often TestFailover kills a node; it freezes one a third as often")

var sockets = flag.Int("sockets", 50, "how many sockets TestSocketsSurviveFailover opens")

// The maintenance tests allow no failed request. They need an idle machine, because CPU load can
// cause leader elections.
var maintenance = flag.Bool("maintenance", false, "run the rolling restart, resize and key rotation tests")

// binary builds the program into testDir on first use.
var (
	testDir string
	binary  = sync.OnceValues(func() (string, error) {
		path := filepath.Join(testDir, "holdfast")
		// Build without tags, as for a release. Debug information would double the time to link.
		out, err := exec.Command("go", "build", "-tags=", "-buildvcs=false", "-ldflags=-w", "-o", path, ".").CombinedOutput()
		if err != nil {
			return "", fmt.Errorf("go build: %w\n%s", err, out)
		}
		return path, nil
	})
)

func TestMain(m *testing.M) {
	os.Exit(runTests(m))
}

func runTests(m *testing.M) int {
	var err error
	if testDir, err = os.MkdirTemp("", "holdfast-test-"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(testDir)
	code := m.Run()
	if code == 0 {
		if err := clustersim.FindLeaks(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
	}
	return code
}
