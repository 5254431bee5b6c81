package node_test

import (
	"encoding/base64"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
	"github.com/holdfast-dev/holdfast/cluster"
	internalnode "github.com/holdfast-dev/holdfast/internal/node"
	"github.com/holdfast-dev/holdfast/placement"
	"github.com/holdfast-dev/holdfast/transport/admin"
	"github.com/holdfast-dev/holdfast/transport/inspect"
)

var listObjects = flag.Int("list-objects", 0, "number of objects for TestListCost; 0 skips it")

// listedCluster is three nodes on loopback and the real disk.
type listedCluster struct {
	objects  int
	nodes    [3]*holdfast.Node
	replicas [3]*cluster.Node
	ids      record.IDSource
}

func playerName(i int) string { return fmt.Sprintf("player-%07d", i) }

func startListedCluster(t *testing.T, objects int) *listedCluster {
	t.Helper()
	c, network := &listedCluster{objects: objects}, fmt.Sprintf("127.%d.%d.", 1+rand.IntN(254), rand.IntN(255))
	var errs [3]error
	var started sync.WaitGroup
	for i := range c.nodes {
		address := network + fmt.Sprint(i+1)
		config := holdfast.Config{
			Dir: t.TempDir(), Name: fmt.Sprint("n", i), AdminAddr: address + ":0", Classes: tallyClasses(), Log: slog.New(slog.DiscardHandler),
			Cluster: &holdfast.ClusterConfig{
				Insecure: true, BootstrapExpect: 3, Join: []string{network + "1"}, PeerAddr: address + ":0", GossipAddr: address + ":7946",
			},
		}
		internalnode.ExtrasOf(&config.Internal).Opened = func(replica *cluster.Node, h *host.Host, _ *store.Store) {
			if c.replicas[i] = replica; i == 0 {
				c.ids, _ = h.IDs("Tally")
			}
		}
		started.Go(func() {
			if c.nodes[i], errs[i] = holdfast.Start(t.Context(), config); errs[i] == nil {
				t.Cleanup(func() { c.nodes[i].Close() })
			}
		})
	}
	if started.Wait(); errors.Join(errs[:]...) != nil {
		t.Fatal(errors.Join(errs[:]...))
	}
	c.fill(t)
	return c
}

// fill commits the batch that each object's first write would produce, without running the objects.
func (c *listedCluster) fill(t *testing.T) {
	t.Helper()
	const writers = 2048
	var filled sync.WaitGroup
	for first := range writers {
		filled.Go(func() {
			for i := first; i < c.objects; i += writers {
				id, _ := c.ids.Named(playerName(i))
				b := record.Batch{Object: id, Class: "Tally", Name: playerName(i), Writes: []record.Write{{Key: "n", Value: []byte("\x011")}}}
				for !c.commit(placement.ShardOf(id, c.replicas[0].Shards()), b.Append(nil)) {
					select {
					case <-time.After(100 * time.Millisecond):
					case <-t.Context().Done():
						return
					}
				}
			}
		})
	}
	filled.Wait()
}

func (c *listedCluster) commit(shard placement.ShardID, batch []byte) bool {
	for _, replica := range c.replicas {
		if ownership, err := replica.Ownership(shard); err == nil {
			done := make(chan error, 1)
			replica.Propose(shard, ownership, batch, func(err error) { done <- err })
			return <-done == nil
		}
	}
	return false
}

// page returns the time for a full page of 100 objects at a random place in the list.
func (c *listedCluster) page(t *testing.T, client *http.Client) time.Duration {
	t.Helper()
	url := fmt.Sprintf("http://%s%s/objects?class=Tally", c.nodes[rand.IntN(len(c.nodes))].AdminAddr(), admin.Prefix)
	before := rand.IntN(c.objects - inspect.DefaultPageSize)
	id, _ := c.ids.Named(playerName(before))
	url += "&cursor=" + base64.RawURLEncoding.EncodeToString([]byte(store.ListedObject{Name: playerName(before), ID: id}.SortKey()))
	var list inspect.ObjectList
	began := time.Now()
	err := callJSON(client, http.MethodGet, url, &list)
	took := time.Since(began)
	if err != nil || len(list.Objects) != inspect.DefaultPageSize || list.Objects[0].Name != playerName(before+1) {
		t.Fatalf("the page after %s has %d objects, %v", playerName(before), len(list.Objects), err)
	}
	return took
}

// A page of a large list costs at most twice as much as a page of 1,000 objects. See make bench-list.
func TestListCost(t *testing.T) {
	if *listObjects == 0 {
		t.Skip("needs -list-objects")
	}
	began := time.Now()
	clusters := []*listedCluster{startListedCluster(t, 1000), startListedCluster(t, *listObjects)}
	t.Logf("filled in %v", time.Since(began).Round(time.Second))
	client := &http.Client{Transport: &http.Transport{}}
	defer client.CloseIdleConnections()
	const pages = 1000
	var times [2][]time.Duration
	for range pages {
		for i, c := range clusters {
			times[i] = append(times[i], c.page(t, client))
		}
	}
	for i, c := range clusters {
		slices.Sort(times[i])
		t.Logf("%d objects: a page takes %v (median), %v (p99)", c.objects, times[i][pages/2], times[i][pages*99/100])
	}
	ratio := float64(times[1][pages/2]) / float64(times[0][pages/2])
	if t.Logf("ratio of the medians: %.2f", ratio); ratio > 2 {
		t.Errorf("the ratio is %.2f, want at most 2", ratio)
	}
}
