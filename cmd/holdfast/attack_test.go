package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"
)

var attacks = flag.Duration("attacks", 0, "duration of each attack in TestAttacks; 0 skips the test")

// attackMemory is each node's memory limit, as in the Helm chart. A cgroup enforces it if possible.
const attackMemory = 2 << 30

// smallMemory is the minimum that a node needs to survive a burst of large messages.
const smallMemory = 600 << 20

// One node is under a denial-of-service attack while clients write through all three. No node may
// exit or exceed its memory limit, and no write may be lost.
func TestAttacks(t *testing.T) { runAttacks(t, attackMemory, allAttacks()) }

// The most memory-intensive attacks, against nodes with little memory.
func TestAttacksOnSmallNodes(t *testing.T) {
	runAttacks(t, smallMemory, []clusterAttack{
		{"a burst of messages", messageBurst}, {"large messages", largeMessages}, {"unread frames", unreadFrames},
	})
}

func runAttacks(t *testing.T, memory int, all []clusterAttack) {
	t.Helper()
	if *attacks == 0 {
		t.Skip("slow; run make attacks")
	}
	t.Setenv("GOMEMLIMIT", strconv.Itoa(memory/100*80))
	c := startProcesses(t, 3, "--shards", fmt.Sprint(loadShards), "--max-memory-bytes", fmt.Sprint(memory/2))
	for _, p := range c.nodes {
		limitMemory(t, p, memory)
	}
	l := startCounterLoad(t, c)
	awaitSettled(t, l.client, c.nodes[0], len(c.nodes))
	sleepRealTime(t, *attacks) // baseline
	t.Logf("%-24s %s", "nothing", l.latencies.reset())
	for _, a := range all {
		t.Run(a.name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), *attacks)
			defer cancel()
			a.run(ctx, newAttacker(t, c))
			t.Logf("%-24s %s; %s", a.name, l.latencies.reset(), checkPeakMemory(t, c, memory))
			for i, p := range c.nodes {
				if err := p.cmd.Process.Signal(noSignal); err != nil {
					t.Fatalf("node %d has ended: %v\n%s", i+1, err, p.stderr)
				}
			}
		})
		if t.Failed() {
			return
		}
		awaitSettled(t, l.client, c.nodes[0], len(c.nodes))
		l.latencies.reset()
	}
	l.stop()
	t.Logf("%d writes, %d unknown, %d refused", len(l.history.Copy()), l.unknown.Load(), l.refused.Load())
}

// sleepRealTime sleeps for d or until the test ends.
func sleepRealTime(t *testing.T, d time.Duration) {
	t.Helper()
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-t.Context().Done():
	}
}

// limitMemory moves a process into a memory cgroup. Without permission to do so, only
// checkPeakMemory enforces the limit.
func limitMemory(t *testing.T, p *nodeProcess, memory int) {
	t.Helper()
	const groups = "/sys/fs/cgroup/memory"
	dir, err := os.MkdirTemp(groups, "holdfast-attack-") //nolint:usetesting // cgroups must be created there
	if err != nil {
		t.Logf("no cgroup for process %d: %v", p.cmd.Process.Pid, err)
		return
	}
	t.Cleanup(func() { os.Remove(dir) })
	for file, value := range map[string]int{"memory.limit_in_bytes": memory, "cgroup.procs": p.cmd.Process.Pid} {
		if err := os.WriteFile(filepath.Join(dir, file), []byte(strconv.Itoa(value)), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// checkPeakMemory checks, formats and resets each node's peak memory.
func checkPeakMemory(t *testing.T, c *processCluster, memory int) string {
	t.Helper()
	var text strings.Builder
	text.WriteString("memory")
	for i, p := range c.nodes {
		peak := peakMemory(t, p)
		// Reset the peak; see clear_refs in proc(5).
		if err := os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", p.cmd.Process.Pid), []byte("5"), 0o200); err != nil {
			t.Errorf("node %d has ended: %v\n%s", i+1, err, p.stderr)
			continue
		}
		if peak > memory {
			t.Errorf("node %d took %d MiB, want at most %d", i+1, peak>>20, memory>>20)
		}
		fmt.Fprintf(&text, " %d", peak>>20)
	}
	return text.String() + " MiB"
}
