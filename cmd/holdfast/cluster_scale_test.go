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
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/cluster/clustertest"
	internalnode "github.com/holdfast-dev/holdfast/internal/node"
	"github.com/holdfast-dev/holdfast/objects"
	"github.com/holdfast-dev/holdfast/placement"
)

// Which large clusters live in virtual time; `make scale` and `make scale-table` say so.
var (
	scaleNodes   = flag.String("nodes", "", "sizes of clusters, as 3,5,10: TestClusterScale measures each, TestClusterBig plays the last")
	scaleShards  = flag.Int("shards", 256, "shards of those clusters")
	scaleObjects = flag.Int("objects", 0, "idle objects that TestClusterBig has")
)

const (
	scaleZones  = 5
	scaleGrace  = 2 * time.Second  // then others take the replicas of a node that is gone
	scaleLimit  = 20 * time.Minute // of virtual time, for all shards to get where they belong
	scaleSample = 100              // objects that are read
)

// large is a cluster of many nodes in zones, and what it has done so far.
type large struct {
	*clustertest.Cluster

	t         *testing.T
	elections atomic.Int64
	steps     atomic.Int64
	first     atomic.Pointer[[]byte] // the newest batch of an object
}

func newLarge(t *testing.T, shards int) *large {
	t.Helper()
	l := &large{t: t}
	l.Cluster = clustertest.New(t, 1, l.configure)
	l.Shards = shards
	return l
}

func (l *large) configure(node string, c *holdfast.Config) {
	c.Log = slog.New(slog.NewTextHandler(l.t.Output(), &slog.HandlerOptions{Level: slog.LevelError})).With("node", node)
	c.Classes = objects.Classes()
	number, _ := strconv.Atoi(strings.TrimPrefix(node, "n"))
	c.Cluster.Zone = fmt.Sprint("zone-", number%scaleZones)
	c.Cluster.GracePeriod = scaleGrace
	c.Platform.Hooks = internalnode.TestHooks{
		Cluster: l.count,
		Host:    func(c *actor.Config) { c.Committer = batchKeeper{c.Committer, &l.first} },
	}
}

func (l *large) count(c *cluster.Config) {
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

// batchKeeper keeps the newest batch, for more objects of the same kind.
type batchKeeper struct {
	actor.Committer

	newest *atomic.Pointer[[]byte]
}

func (k batchKeeper) Commit(object actor.ID, ownership uint64, batch []byte, done func(error)) {
	kept := slices.Clone(batch)
	k.newest.Store(&kept)
	k.Committer.Commit(object, ownership, batch, done)
}

// machineName names the nodes so that their order is that of the numbers.
func machineName(number int) string { return fmt.Sprintf("n%02d", number) }

func machineNames(from, to int) (names []string) {
	for i := from; i < to; i++ {
		names = append(names, machineName(i))
	}
	return names
}

// form has nodes form a cluster together.
func (l *large) form(nodes int) error {
	names := machineNames(0, nodes)
	for _, name := range names {
		l.Add(name, nodes, names...).StartAsync()
	}
	return l.started(names)
}

// join has more nodes join.
func (l *large) join(from, to int) error {
	names := machineNames(from, to)
	for _, name := range names {
		l.Add(name, 0, l.Up()[:3]...).StartAsync()
	}
	return l.started(names)
}

func (l *large) started(names []string) error {
	var errs []error
	for _, name := range names {
		errs = append(errs, l.Node(name).Wait(scaleLimit))
	}
	return errors.Join(errs...)
}

// placed waits until all shards are where they belong, in a cluster of so many nodes.
func (l *large) placed(nodes int) error {
	return l.Eventually("all shards in their places", scaleLimit, func() error {
		replicas, settled := 0, false
		for _, name := range l.Up() {
			s := l.Node(name).Internals().Cluster.Status()
			replicas += len(s.Shards)
			settled = settled || s.LeadsControl && s.Rebalance.Settled && len(s.Nodes) == nodes
		}
		if want := l.Shards * min(placement.ReplicationFactor, nodes); !settled || replicas != want {
			return fmt.Errorf("%d replicas, want %d; the control leader has nothing left to do: %v", replicas, want, settled)
		}
		return l.Owned()
	})
}

// fill writes down objects as the first write of a counter does, from the proposal on. They
// are never in memory.
func (l *large) fill(count int) error {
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
	// In the order of their keys, so that the databases have little to search and to compact.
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

// propose has the owner of each shard commit batches.
func (l *large) propose(batches [][][]byte) error {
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

// read asks a counter, through any node.
func (l *large) read(method, name, verb string) (string, error) {
	client := l.Client()
	defer client.CloseIdleConnections()
	up := l.Up()
	door := l.Node(up[l.Random.IntN(len(up))])
	ctx, cancel := context.WithTimeout(l.t.Context(), simPatience)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, door.URL()+"/objects/Counter/"+name+"/"+verb, nil)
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
		err = fmt.Errorf("%s of %s through %s: %s: %s", verb, name, door.Name(), response.Status, body)
	}
	return strings.TrimSpace(string(body)), err
}

// whole checks that every object is there, and reads some as clients do.
func (l *large) whole(count int) error {
	if count == 0 {
		return nil
	}
	found := 0
	for shard := range placement.ShardID(l.Shards) {
		err := l.Node(l.OwnerOf(shard)).Internals().Store.Objects(uint32(shard), record.ID{}, func(record.ID, store.ObjectRecord) bool {
			found++
			return true
		})
		if err != nil {
			return err
		}
	}
	if found != count+1 { // and the first one
		return fmt.Errorf("there are %d objects, want %d", found, count+1)
	}
	for range min(scaleSample, count) {
		name := strconv.Itoa(l.Random.IntN(count))
		if got, err := l.read(http.MethodGet, name, "get"); err != nil || got != `{"value":1}` {
			return fmt.Errorf("object %s says %q, want its value: %w", name, got, err)
		}
	}
	return nil
}

// tableBytes returns how large the table is that all nodes keep.
func (l *large) tableBytes() int64 {
	info, err := l.Node(l.Up()[0]).Disk.Stat("/data/control/table.json")
	if err != nil {
		l.t.Fatal(err)
	}
	return info.Size()
}

// figures are what a stage of a cluster's life took.
type figures struct {
	took      time.Duration
	elections int64
	steps     int64
	gossip    float64 // bytes a second of each node
}

// stage has something happen and measures it.
func (l *large) stage(what string, happens func() error) figures {
	l.t.Helper()
	began, elections, steps, gossip := time.Now(), l.elections.Load(), l.steps.Load(), l.Network.GossipBytes()
	cpu := processorTime()
	if err := happens(); err != nil {
		l.t.Fatalf("%s: %v", what, err)
	}
	f := figures{took: time.Since(began), elections: l.elections.Load() - elections, steps: l.steps.Load() - steps}
	f.gossip = float64(l.Network.GossipBytes()-gossip) / f.took.Seconds() / float64(len(l.Up()))
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	fmt.Fprintf(os.Stdout, "%-45s %8.1f s, %5d elections, %5d steps, %6.0f B/s of gossip a node, table %d KiB; %.0f s of CPU, heap %d MiB\n",
		what, f.took.Seconds(), f.elections, f.steps, f.gossip, l.tableBytes()>>10, (processorTime() - cpu).Seconds(),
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
func TestClusterBig(t *testing.T) {
	if *scaleNodes == "" {
		t.Skip("takes long: make scale")
	}
	sizes := sizesOf(t, *scaleNodes)
	nodes := sizes[len(sizes)-1]
	more := nodes + max(1, nodes/3)
	clustertest.Bubble(t, func(t *testing.T) {
		l := newLarge(t, *scaleShards)
		defer l.Close()
		l.stage(fmt.Sprintf("%d nodes form a cluster", nodes), func() error { return errors.Join(l.form(nodes), l.placed(nodes)) })
		l.stage(fmt.Sprintf("%d objects are written", *scaleObjects), func() error { return l.fill(*scaleObjects) })
		var lost []string
		for _, name := range machineNames(0, nodes) {
			if number, _ := strconv.Atoi(name[1:]); number%scaleZones == 1 {
				lost = append(lost, name)
			}
		}
		l.stage(fmt.Sprintf("a zone with %d nodes loses its power", len(lost)), func() error {
			for _, name := range lost {
				l.Node(name).PowerOff()
			}
			return l.Eventually("owners of all shards", ownerless+time.Second, l.Owned)
		})
		l.stage("others take its replicas", func() error {
			return errors.Join(l.placed(nodes), l.whole(*scaleObjects))
		})
		l.stage("the zone is back", func() error {
			for _, name := range lost {
				l.Node(name).StartAsync()
			}
			return errors.Join(l.started(lost), l.placed(nodes))
		})
		l.stage(fmt.Sprintf("%d more join", more-nodes), func() error { return errors.Join(l.join(nodes, more), l.placed(more)) })
		l.stage("they leave again", func() error { return errors.Join(l.leave(nodes, more), l.placed(nodes)) })
		l.stage("all objects are there", func() error { return l.whole(*scaleObjects) })
	})
}

// leave lets nodes go for good.
func (l *large) leave(from, to int) error {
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

// TestClusterScale prints how what a cluster does grows with its nodes.
func TestClusterScale(t *testing.T) {
	if *scaleNodes == "" {
		t.Skip("takes long: make scale-table")
	}
	const rest = 20 * time.Second
	rows := []string{
		"| Nodes | Forming | elections | steps | Gossip, each node | Table | One more joins | steps | One is lost: owners after | elections |",
		"|---|---|---|---|---|---|---|---|---|---|",
	}
	for _, nodes := range sizesOf(t, *scaleNodes) {
		clustertest.Bubble(t, func(t *testing.T) {
			l := newLarge(t, *scaleShards)
			defer l.Close()
			formed := l.stage(fmt.Sprintf("%d nodes form", nodes), func() error { return errors.Join(l.form(nodes), l.placed(nodes)) })
			idle := l.stage("they rest", func() error {
				time.Sleep(rest)
				return nil
			})
			table := l.tableBytes()
			joined := l.stage("one more joins", func() error { return errors.Join(l.join(nodes, nodes+1), l.placed(nodes+1)) })
			lost := l.stage("one is killed", func() error {
				l.Node(machineName(0)).Kill()
				return l.Eventually("owners of all shards", ownerless, l.Owned)
			})
			rows = append(rows, fmt.Sprintf("| %d | %.1f s | %d | %d | %.1f KB/s | %d KB | %.1f s | %d | %.2f s | %d |", nodes,
				formed.took.Seconds(), formed.elections, formed.steps, idle.gossip/1000, table/1000, joined.took.Seconds(), joined.steps,
				lost.took.Seconds(), lost.elections))
		})
	}
	fmt.Fprintln(os.Stdout, strings.Join(rows, "\n"))
}
