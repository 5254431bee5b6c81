package main

import (
	"math/rand/v2"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/clustersim"
	"github.com/holdfast-dev/holdfast/objects/suite"
)

// The built-in classes pass the suite on the real binary.
func TestSuiteOnBinary(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "data")
	p := startProcess(t, dir)
	suite.Run(t, suite.Target{
		URL: func() string { return p.url },
		Restart: func() {
			if code := p.stop(t, syscall.SIGTERM); code != 0 {
				t.Errorf("exit code after SIGTERM = %d, want 0\n%s", code, p.stderr)
			}
			p = startProcess(t, dir)
		},
	})
	if code := p.stop(t, syscall.SIGTERM); code != 0 {
		t.Errorf("exit code after SIGTERM = %d, want 0\n%s", code, p.stderr)
	}
}

// Each case runs on its own node in virtual time.
func TestSuiteInVirtualTime(t *testing.T) {
	t.Parallel()
	for _, c := range suite.Cases() {
		t.Run(c.Name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newMemNode(t)
				m.start()
				c.Run(t, suite.Target{
					URL:     func() string { return m.url },
					Dial:    m.network.Dial,
					Elapse:  time.Sleep,
					Restart: m.restart,
				})
			})
		})
	}
}

// Each suite case runs on its own simulated cluster, through random nodes. Cases that span days of
// virtual time run only with the -days flag. They use a long heartbeat timeout.
func TestSuiteOnCluster(t *testing.T) {
	t.Parallel()
	for _, c := range suite.Cases() {
		t.Run(c.Name, func(t *testing.T) {
			t.Parallel()
			if testing.Short() || underRace {
				t.Skip("slow: one cluster per case")
			}
			if needsTime := runOnCluster(t, c, 0, nil); needsTime && *days {
				runOnCluster(t, c, 10*time.Minute, time.Sleep)
			}
		})
	}
}

// runOnCluster runs a case and reports whether it was skipped.
func runOnCluster(t *testing.T, c suite.Case, heartbeat time.Duration, elapse func(time.Duration)) (skipped bool) {
	t.Helper()
	name := "instant"
	if elapse != nil {
		name = "with elapsed time"
	}
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			s := newSimulation(t, rand.Uint64(), injectedBugs{})
			s.Network.Default, s.Heartbeat = clustersim.LinkConfig{}, heartbeat // no latency: some test cases compare timestamps
			defer s.Close()
			defer func() { skipped = t.Skipped() }()
			if err := s.Form("a", "b", "c"); err != nil {
				t.Fatal(err)
			}
			c.Run(t, suite.Target{URL: s.anyURL(), Dial: s.Network.Dial, Elapse: elapse, Restart: s.restart})
		})
	})
	return skipped
}

// anyURL returns a function that returns the URL of a random node.
func (s *simulation) anyURL() func() string {
	var mu sync.Mutex
	return func() string {
		mu.Lock()
		defer mu.Unlock()
		return "http://" + string(rune('a'+s.Random.IntN(3))) + ":80"
	}
}

// restart gracefully stops all nodes and starts them again.
func (s *simulation) restart() {
	s.t.Helper()
	var names []string
	for _, name := range s.Names() {
		_ = s.Node(name).Shutdown()
		names = append(names, name)
	}
	for _, name := range names {
		s.Node(name).StartAsync()
	}
	for _, name := range names {
		if err := s.Node(name).Wait(s.Timeout()); err != nil {
			s.t.Fatal(err)
		}
	}
	if err := s.Eventually("owners", s.Timeout(), s.Owned); err != nil {
		s.t.Fatal(err)
	}
}

// The conformance suite passes on three processes. Cases that need to advance the clock are skipped.
func TestSuiteOnProcesses(t *testing.T) {
	t.Parallel()
	c := startProcesses(t, 3)
	defer func() {
		if t.Failed() {
			t.Log(c.logs(-1))
		}
	}()
	suite.Run(t, suite.Target{URL: func() string { return c.nodes[rand.IntN(len(c.nodes))].url }, RetryNotOwner: true})
}
