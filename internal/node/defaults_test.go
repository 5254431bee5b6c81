package node_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor/store"
	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/internal/node"
	"github.com/holdfast-dev/holdfast/placement"
)

// The sum of all memory limits must fit in the container. Memory allocated by class code cannot be
// limited and is not included.
func TestDefaultLimitsFitChartMemory(t *testing.T) {
	manifest, err := os.ReadFile(filepath.Join("..", "..", "deploy", "kubernetes", "statefulset.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	found := regexp.MustCompile(`limits:\s+memory: "?(\d+)Gi`).FindSubmatch(manifest)
	documented := regexp.MustCompile(`HOLDFAST_MAX_MEMORY_BYTES\s+value: "(\d+)"`).FindSubmatch(manifest)
	if found == nil || documented == nil {
		t.Fatal("the manifest has no memory limit, or no HOLDFAST_MAX_MEMORY_BYTES")
	}
	gib, _ := strconv.ParseInt(string(found[1]), 10, 64)
	for limit := gib << 30; limit <= 64<<30; limit *= 2 {
		cfg := holdfast.Config{}.WithDefaults()
		budget, inFlight, err := node.Allocate(uint64(limit))
		if err != nil {
			t.Fatal(err)
		}
		if chart := string(documented[1]); limit == gib<<30 && strconv.FormatInt(budget, 10) != chart {
			t.Errorf("Limits.MemoryBytes is %d by default, and %s in the chart", budget, chart)
		}
		const collected = 95        // percentage of the container limit that serve sets as GOMEMLIMIT
		const objectBytes = 2 << 10 // runtime overhead of an idle activation
		const process = 40 << 20    // an empty node: binary, runtime, stacks
		const gossip = 16 << 20     // state exchanges and queued packets
		parts := map[string]int64{
			"memory budget":               budget,
			"an empty process":            process,
			"the state database":          store.CacheBytes,
			"the logs":                    cluster.LogMemoryBytes(placement.DefaultShards),
			"entries with batches":        inFlight,     // in addition to the batches themselves
			"entries of two other owners": 2 * inFlight, // until they are written to disk
			"idle objects":                int64(cfg.Limits.Objects) * objectBytes,
			"gossip":                      gossip,
		}
		sum := int64(0)
		for _, bytes := range parts {
			sum += bytes
		}
		if sum > limit/100*collected {
			t.Errorf("the limits add up to %d MiB, but the process has %d MiB: %v", sum>>20, limit>>20, parts)
		}
	}
}

func TestShutdownTimeIsDocumented(t *testing.T) {
	guide, err := os.ReadFile("../../docs/operations/operating.md")
	if err != nil {
		t.Fatal(err)
	}
	limits := holdfast.Config{}.WithDefaults().Limits
	cleanup := node.CleanupTimeout + group.CloseTimeout
	for _, want := range []string{
		fmt.Sprintf("%.0f s + `--stop-timeout` + `--close-spread` + %.0f s", node.DrainTimeout.Seconds(), cleanup.Seconds()),
		fmt.Sprintf("%.0f s with the defaults", (node.DrainTimeout + limits.StopTimeout + limits.CloseSpread + cleanup).Seconds()),
	} {
		if !strings.Contains(string(guide), want) {
			t.Errorf("docs/operations/operating.md does not have %q", want)
		}
	}
}
