package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/cluster/clustersim"
	internalnode "github.com/holdfast-dev/holdfast/internal/node"
	"github.com/holdfast-dev/holdfast/internal/retry"
	"github.com/holdfast-dev/holdfast/objects"
	"github.com/holdfast-dev/holdfast/placement"
)

// Set by make scale and make scale-table.
var (
	scaleNodes   = flag.String("nodes", "", "cluster sizes, such as 3,5,10; TestClusterScale measures each, TestLargeCluster uses the last")
	scaleShards  = flag.Int("shards", 256, "shards of those clusters")
	scaleObjects = flag.Int("objects", 0, "number of idle objects in TestLargeCluster")
)

const (
	scaleZones  = 5
	scaleGrace  = 2 * time.Second
	scaleLimit  = 20 * time.Minute // timeout of a rebalance, in virtual time
	scaleSample = 100              // number of objects that checkObjects reads over HTTP
)

// largeCluster is a multi-zone cluster with event counters.
type largeCluster struct {
	*clustersim.Cluster

	t         *testing.T
	live      int // counters that keepWriting has created
	elections atomic.Int64
	steps     atomic.Int64
	first     atomic.Pointer[[]byte] // the most recent write batch, which fill uses as a template
}

func newLargeCluster(t *testing.T, shards int) *largeCluster {
	t.Helper()
	l := &largeCluster{t: t}
	l.Cluster = clustersim.New(t, 1, l.configure)
	l.Shards = shards
	return l
}

func (l *largeCluster) configure(node string, c *holdfast.Config) {
	c.Log = slog.New(slog.NewTextHandler(l.t.Output(), &slog.HandlerOptions{Level: slog.LevelError})).With("node", node)
	c.Classes = objects.Classes()
	number, _ := strconv.Atoi(strings.TrimPrefix(node, "n"))
	c.Cluster.Zone = fmt.Sprint("zone-", number%scaleZones)
	c.Cluster.GracePeriod = scaleGrace
	extras := internalnode.ExtrasOf(&c.Internal)
	extras.Cluster = l.count
	extras.Host = func(c *host.Config) { c.Committer = batchRecorder{c.Committer, &l.first} }
}

func (l *largeCluster) count(c *cluster.Config) {
	events := c.Events
	c.Events.LeadershipChanged = func(shard placement.ShardID, leader bool) {
		if leader {
			l.elections.Add(1)
		}
		events.LeadershipChanged(shard, leader)
	}
	c.Events.ShardStepped = func(shard placement.ShardID, step placement.StepKind, err error) {
		l.steps.Add(1)
		events.ShardStepped(shard, step, err)
	}
}

// batchRecorder saves the last committed batch.
type batchRecorder struct {
	host.Committer

	newest *atomic.Pointer[[]byte]
}

func (k batchRecorder) Commit(object actor.ID, ownership uint64, batch []byte, done func(error)) {
	kept := slices.Clone(batch)
	k.newest.Store(&kept)
	k.Committer.Commit(object, ownership, batch, done)
}

// machineName returns a zero-padded node name, so that names sort in numeric order.
func machineName(number int) string { return fmt.Sprintf("n%02d", number) }

func machineNames(from, to int) (names []string) {
	for i := from; i < to; i++ {
		names = append(names, machineName(i))
	}
	return names
}

func (l *largeCluster) form(nodes int) error {
	names := machineNames(0, nodes)
	for _, name := range names {
		l.Add(name, nodes, names...).StartAsync()
	}
	return l.started(names)
}

func (l *largeCluster) join(from, to int) error {
	names := machineNames(from, to)
	for _, name := range names {
		l.Add(name, 0, l.Up()[:3]...).StartAsync()
	}
	return l.started(names)
}

func (l *largeCluster) started(names []string) error {
	var errs []error
	for _, name := range names {
		errs = append(errs, l.Node(name).Wait(scaleLimit))
	}
	return errors.Join(errs...)
}

// awaitBalanced waits until a cluster of the given size has finished rebalancing.
func (l *largeCluster) awaitBalanced(nodes int) error {
	return l.Eventually("rebalance", scaleLimit, func() error {
		replicas, settled := 0, false
		for _, name := range l.Up() {
			s := l.Node(name).Internals().Cluster.Status()
			replicas += len(s.Shards)
			settled = settled || s.LeadsControl && s.Rebalance.Settled && len(s.Nodes) == nodes
		}
		if want := l.ShardCount() * min(placement.ReplicationFactor, nodes); !settled || replicas != want {
			return fmt.Errorf("%d replicas, want %d; settled: %v", replicas, want, settled)
		}
		return l.Owned()
	})
}

// fill creates many counters without activating them. It increments one counter, and then proposes a
// copy of the resulting write batch for each new counter.
func (l *largeCluster) fill(count int) error {
	if _, err := l.read(http.MethodPost, "first", "increment"); err != nil {
		return err
	}
	ids, _ := l.Node(l.Up()[0]).Internals().Host.IDs("Counter")
	b, err := record.DecodeBatch(*l.first.Load())
	if err != nil {
		return err
	}
	targets := make([]record.Target, count)
	for i := range targets {
		targets[i].Name = strconv.Itoa(i)
		if targets[i].ID, err = ids.Named(targets[i].Name); err != nil {
			return err
		}
	}
	// Writing in key order minimizes compaction work.
	slices.SortFunc(targets, func(a, b record.Target) int {
		return cmp.Or(cmp.Compare(placement.ShardOf(a.ID, l.Shards), placement.ShardOf(b.ID, l.Shards)), bytes.Compare(a.ID[:], b.ID[:]))
	})
	for chunk := range slices.Chunk(targets, 1<<14) {
		batches := make([][][]byte, l.Shards)
		for _, target := range chunk {
			b.Object, b.Name = target.ID, target.Name
			shard := placement.ShardOf(b.Object, l.Shards)
			batches[shard] = append(batches[shard], b.Append(nil))
		}
		if err := l.propose(batches); err != nil {
			return err
		}
	}
	return nil
}

// propose commits the batches. batches[i] holds the batches of shard i.
func (l *largeCluster) propose(batches [][][]byte) error {
	var waiting sync.WaitGroup
	errs := make([]error, len(batches))
	for shard, of := range batches {
		if len(of) == 0 {
			continue
		}
		id := placement.ShardID(shard)
		node := l.Node(l.OwnerOf(id)).Internals().Cluster
		ownership, err := node.Ownership(id)
		if err != nil {
			return err
		}
		var mu sync.Mutex // guards the shard's error
		for _, batch := range of {
			waiting.Add(1)
			node.Propose(id, ownership, batch, func(err error) {
				defer waiting.Done()
				mu.Lock()
				defer mu.Unlock()
				errs[shard] = errors.Join(errs[shard], err)
			})
		}
	}
	waiting.Wait()
	return errors.Join(errs...)
}

// read sends a request to a counter through a random node.
func (l *largeCluster) read(method, name, verb string) (string, error) {
	client := l.Client()
	defer client.CloseIdleConnections()
	up := l.Up()
	gateway := l.Node(up[l.Random.IntN(len(up))])
	ctx, cancel := context.WithTimeout(l.t.Context(), simTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, gateway.URL()+"/objects/Counter/"+name+"/"+verb, nil)
	if err != nil {
		return "", err
	}
	response, err := client.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s of %s through %s: %s: %s", verb, name, gateway.Name(), response.Status, body)
	}
	return strings.TrimSpace(string(body)), err
}

// checkObjects counts the stored objects and reads a sample over HTTP.
func (l *largeCluster) checkObjects(count int) error {
	if count == 0 {
		return nil
	}
	found := 0
	for shard := range placement.ShardID(l.ShardCount()) {
		err := l.Node(l.OwnerOf(shard)).Internals().Store.Objects(uint32(shard), actor.ID{}, func(actor.ID, store.ObjectRecord) bool {
			found++
			return true
		})
		if err != nil {
			return err
		}
	}
	if found != count+1+l.live { // fill creates one extra counter as its template
		return fmt.Errorf("there are %d objects, want %d", found, count+1+l.live)
	}
	for range min(scaleSample, count) {
		name := strconv.Itoa(l.Random.IntN(count))
		if got, err := l.read(http.MethodGet, name, "get"); err != nil || got != `{"value":1}` {
			return fmt.Errorf("object %s returns %q, want its value: %w", name, got, err)
		}
	}
	return nil
}

// tableBytes returns the size of the cluster table.
func (l *largeCluster) tableBytes() int64 {
	info, err := l.Node(l.Up()[0]).Disk.Stat("/data/control/table.json")
	if err != nil {
		l.t.Fatal(err)
	}
	return info.Size()
}

// phaseStats are the measurements of one phase of a test.
type phaseStats struct {
	took      time.Duration
	elections int64
	steps     int64
	gossip    float64 // bytes per second per node
}

// measure runs one phase and prints its statistics.
func (l *largeCluster) measure(what string, happens func() error) phaseStats {
	l.t.Helper()
	began, elections, steps, gossip := time.Now(), l.elections.Load(), l.steps.Load(), l.Network.GossipBytes()
	cpu := cpuTime()
	if err := happens(); err != nil {
		l.t.Fatalf("%s: %v", what, err)
	}
	f := phaseStats{took: time.Since(began), elections: l.elections.Load() - elections, steps: l.steps.Load() - steps}
	f.gossip = float64(l.Network.GossipBytes()-gossip) / f.took.Seconds() / float64(len(l.Up()))
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	fmt.Fprintf(os.Stdout, "%-45s %8.1f s, %5d elections, %5d steps, %6.0f B/s of gossip a node, table %d KiB; %.0f s of CPU, heap %d MiB\n",
		what, f.took.Seconds(), f.elections, f.steps, f.gossip, l.tableBytes()>>10, (cpuTime() - cpu).Seconds(),
		memory.HeapAlloc>>20)
	return f
}

func sizesOf(t *testing.T, text string) (sizes []int) {
	t.Helper()
	for word := range strings.SplitSeq(text, ",") {
		size, err := strconv.Atoi(word)
		if err != nil || size < 1 {
			t.Fatalf("-nodes=%s: want numbers, as 3,5,10", text)
		}
		sizes = append(sizes, size)
	}
	return sizes
}

// A large cluster forms, loses a zone, grows by a third and shrinks again, and every object is
// still there.
func TestLargeCluster(t *testing.T) {
	if *scaleNodes == "" {
		t.Skip("slow; run make scale")
	}
	sizes := sizesOf(t, *scaleNodes)
	nodes := sizes[len(sizes)-1]
	more := nodes + max(1, nodes/3)
	clustersim.Bubble(t, func(t *testing.T) {
		l := newLargeCluster(t, *scaleShards)
		defer l.Close()
		l.measure(fmt.Sprintf("%d nodes form a cluster", nodes), func() error { return errors.Join(l.form(nodes), l.awaitBalanced(nodes)) })
		l.measure(fmt.Sprintf("%d objects are written", *scaleObjects), func() error { return l.fill(*scaleObjects) })
		var lost []string
		for _, name := range machineNames(0, nodes) {
			if number, _ := strconv.Atoi(name[1:]); number%scaleZones == 1 {
				lost = append(lost, name)
			}
		}
		l.measure(fmt.Sprintf("a zone with %d nodes loses its power", len(lost)), func() error {
			for _, name := range lost {
				l.Node(name).PowerOff()
			}
			return l.Eventually("owners of all shards", maxOwnerless+time.Second, l.Owned)
		})
		l.measure("others take its replicas", func() error {
			return errors.Join(l.awaitBalanced(nodes), l.checkObjects(*scaleObjects))
		})
		l.measure("the zone is back", func() error {
			for _, name := range lost {
				l.Node(name).StartAsync()
			}
			return errors.Join(l.started(lost), l.awaitBalanced(nodes))
		})
		l.measure(fmt.Sprintf("%d more join", more-nodes), func() error { return errors.Join(l.join(nodes, more), l.awaitBalanced(more)) })
		l.measure("they leave again", func() error { return errors.Join(l.leave(nodes, more), l.awaitBalanced(nodes)) })
		l.measure("all objects are there", func() error { return l.checkObjects(*scaleObjects) })
	})
}

// A cluster that began with three nodes grows through the given sizes, and doubles its shards whenever its status
// advises that. A client writes throughout, and none of its requests fails.
func TestClusterGrowsOnline(t *testing.T) {
	if *scaleNodes == "" {
		t.Skip("slow; run make scale-growth")
	}
	clustersim.Bubble(t, func(t *testing.T) {
		nodes, l := placement.ReplicationFactor, newLargeCluster(t, placement.ShardsFor(placement.ReplicationFactor))
		defer l.Close()
		l.measure("3 nodes form a cluster", func() error { return errors.Join(l.form(nodes), l.awaitBalanced(nodes), l.fill(*scaleObjects)) })
		stop := l.keepWriting()
		defer stop()
		for _, size := range sizesOf(t, *scaleNodes) {
			for placement.TooFewShards(l.ShardCount(), size) {
				shards := 2 * l.ShardCount()
				l.measure(fmt.Sprintf("%d nodes get %d shards", nodes, shards), func() error {
					return errors.Join(l.GrowShards(shards), l.Eventually("splits", scaleLimit, func() error {
						if l.ShardCount() < shards {
							return fmt.Errorf("%d shards", l.ShardCount())
						}
						return nil
					}), l.awaitBalanced(nodes))
				})
			}
			l.measure(fmt.Sprintf("%d nodes become %d", nodes, size), func() error { return errors.Join(l.join(nodes, size), l.awaitBalanced(size)) })
			nodes = size
		}
		stop()
		l.measure("all objects are there", func() error { return l.checkObjects(*scaleObjects) })
	})
}

// keepWriting increments some further counters in turn, through the first node, until stop is called.
func (l *largeCluster) keepWriting() (stop func()) {
	const counters = 64
	ctx, cancel := context.WithCancel(l.t.Context())
	var writing sync.WaitGroup
	node := l.Node(machineName(0)).Running()
	writing.Go(func() {
		for i := 0; retry.Sleep(ctx, 50*time.Millisecond); i++ {
			request, _ := http.NewRequestWithContext(l.t.Context(), http.MethodPost, "/increment", nil)
			response, err := node.Object("Counter", fmt.Sprint("live-", i%counters)).Do(l.t.Context(), request)
			if err != nil {
				l.t.Errorf("write %d: %v", i, err)
				return
			}
			body, err := io.ReadAll(response.Body)
			if want := fmt.Sprintf(`{"value":%d}`, i/counters+1); errors.Join(err, response.Body.Close()) != nil || strings.TrimSpace(string(body)) != want {
				l.t.Errorf("write %d: %s, %v, want %s", i, body, err, want)
				return
			}
			l.live = min(i+1, counters)
		}
	})
	return func() { cancel(); writing.Wait() }
}

// leave decommissions and stops nodes.
func (l *largeCluster) leave(from, to int) error {
	names := machineNames(from, to)
	for _, name := range names {
		err := l.Eventually("decommission "+name, time.Minute, func() error {
			ctx, cancel := context.WithTimeout(l.t.Context(), 10*time.Second)
			defer cancel()
			return l.Node(machineName(0)).Internals().Cluster.Decommission(ctx, placement.NodeID(name), false)
		})
		if err != nil {
			return err
		}
	}
	err := l.Eventually("the nodes have left", scaleLimit, func() error {
		if left := len(l.Node(machineName(0)).Internals().Cluster.Status().Nodes); left != from {
			return fmt.Errorf("the table has %d nodes, want %d", left, from)
		}
		return nil
	})
	for _, name := range names {
		l.Node(name).Stop()
		l.Remove(name)
	}
	return err
}

// TestClusterScale prints a table of control plane costs by cluster size.
func TestClusterScale(t *testing.T) {
	if *scaleNodes == "" {
		t.Skip("slow; run make scale-table")
	}
	const rest = 20 * time.Second
	rows := []string{
		"| Nodes | Forming | elections | steps | Gossip, each node | Table | One more joins | steps | One is lost: owners after | elections |",
		"|---|---|---|---|---|---|---|---|---|---|",
	}
	for _, nodes := range sizesOf(t, *scaleNodes) {
		clustersim.Bubble(t, func(t *testing.T) {
			l := newLargeCluster(t, *scaleShards)
			defer l.Close()
			formed := l.measure(fmt.Sprintf("%d nodes form", nodes), func() error { return errors.Join(l.form(nodes), l.awaitBalanced(nodes)) })
			idle := l.measure("they rest", func() error {
				time.Sleep(rest)
				return nil
			})
			table := l.tableBytes()
			joined := l.measure("one more joins", func() error { return errors.Join(l.join(nodes, nodes+1), l.awaitBalanced(nodes+1)) })
			lost := l.measure("one is killed", func() error {
				l.Node(machineName(0)).Kill()
				return l.Eventually("owners of all shards", maxOwnerless, l.Owned)
			})
			rows = append(rows, fmt.Sprintf("| %d | %.1f s | %d | %d | %.1f KB/s | %d KB | %.1f s | %d | %.2f s | %d |", nodes,
				formed.took.Seconds(), formed.elections, formed.steps, idle.gossip/1000, table/1000, joined.took.Seconds(), joined.steps,
				lost.took.Seconds(), lost.elections))
		})
	}
	fmt.Fprintln(os.Stdout, strings.Join(rows, "\n"))
}
