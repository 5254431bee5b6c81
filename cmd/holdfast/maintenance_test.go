package main

import (
	"fmt"
	"maps"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

// During a rolling restart, all requests sent through the running nodes succeed.
func TestRollingRestart(t *testing.T) {
	if !*maintenance {
		t.Skip("needs an idle machine; run make maintenance")
	}
	l := startCounterLoad(t, startProcesses(t, 3, "--shards", fmt.Sprint(loadShards)))
	l.strict.Store(true)
	var pauses, others []time.Duration
	for i := range l.cluster.nodes {
		l.avoidNode(i)
		moving := l.settled(3, i)
		began := time.Now()
		if code := l.cluster.nodes[i].stop(t, syscall.SIGTERM); code != 0 {
			t.Errorf("exit code of node %d after SIGTERM = %d, want 0\n%s", i+1, code, l.cluster.nodes[i].stderr)
		}
		pauses = append(pauses, l.slowest(began, func(shard int) bool { return slices.Contains(moving, shard) })...)
		others = append(others, l.slowest(began, func(shard int) bool { return !slices.Contains(moving, shard) })...)
		l.cluster.start(t, i)
		l.settled(3, -1)
	}
	l.stop()
	t.Logf("slowest write of each shard while a node stopped: of those that moved %s; of the others %s; %d writes",
		summary(pauses), summary(others), len(l.history.Copy()))
}

// slowest returns the longest write latency of each selected shard. It ignores writes that ended
// before the given time.
func (l *counterLoad) slowest(since time.Time, kind func(shard int) bool) []time.Duration {
	longest := make(map[int]time.Duration)
	for _, w := range l.history.Copy() {
		if shard := shardOfHex(w.Object); w.Acknowledged() && w.Ended.After(since) && kind(shard) {
			longest[shard] = max(longest[shard], w.Ended.Sub(w.Started))
		}
	}
	return slices.Collect(maps.Values(longest))
}

// No request fails while the cluster grows from 1 to 3 to 5 nodes and shrinks back to 3.
func TestGrowAndShrink(t *testing.T) {
	if !*maintenance {
		t.Skip("needs an idle machine; run make maintenance")
	}
	c := prepareProcesses(t, 5, "--shards", fmt.Sprint(loadShards))
	c.start(t, 0)
	l := startCounterLoad(t, c)
	l.strict.Store(true)
	for _, more := range [][]int{{1, 2}, {3, 4}} {
		for _, i := range more {
			c.start(t, i)
		}
		l.settled(more[1]+1, -1)
		l.avoidNode(-1)
	}
	for _, i := range []int{4, 3} {
		l.avoidNode(i)
		name := fmt.Sprintf("node-%d", i+1)
		if _, err := tryHTTP(t.Context(), l.client, http.MethodPost, c.nodes[0].adminURL+"/api/v1/nodes/"+name+"/decommission", ""); err != nil {
			t.Fatal(err)
		}
		l.settled(i, -1)
		if code := c.nodes[i].stop(t, syscall.SIGTERM); code != 0 {
			t.Errorf("exit code of %s after SIGTERM = %d, want 0\n%s", name, code, c.nodes[i].stderr)
		}
		c.nodes[i] = nil
	}
	l.stop()
	t.Logf("%d writes", len(l.history.Copy()))
}

// No request fails during the three steps of a cluster key rotation, even if nodes restart between
// the steps.
func TestClusterKeyRotation(t *testing.T) {
	if !*maintenance {
		t.Skip("needs an idle machine; run make maintenance")
	}
	c := startProcesses(t, 3, "--shards", fmt.Sprint(loadShards))
	l := startCounterLoad(t, c)
	l.strict.Store(true)
	file := c.args[0][slices.Index(c.args[0], "--cluster-key-file")+1]
	before, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	after := strings.Repeat("n", 44)
	step := func(content, accepted string) {
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, p := range c.nodes {
			p.stderr.await(t, "accepted="+accepted)
		}
	}
	restart := func(i int) {
		l.avoidNode(i)
		l.settled(3, i)
		if code := c.nodes[i].stop(t, syscall.SIGTERM); code != 0 {
			t.Errorf("exit code of node %d after SIGTERM = %d, want 0\n%s", i+1, code, c.nodes[i].stderr)
		}
		c.start(t, i)
		l.settled(3, -1)
	}
	step(string(before)+"\n"+after, `"[`)
	found := regexp.MustCompile(`accepted="\[(\w+) (\w+)\]"`).FindStringSubmatch(c.nodes[0].stderr.String())
	if found == nil {
		t.Fatalf("the log does not identify the keys:\n%s", c.nodes[0].stderr)
	}
	restart(0)
	step(after+"\n"+string(before), fmt.Sprintf(`"[%s %s]"`, found[2], found[1]))
	restart(1)
	step(after, "["+found[2]+"]")
	restart(2)
	l.stop()
	t.Logf("%d writes", len(l.history.Copy()))
}
