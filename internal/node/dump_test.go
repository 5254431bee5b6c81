package node_test

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/cluster/clustersim"
	"github.com/holdfast-dev/holdfast/transport/admin"
	"github.com/holdfast-dev/holdfast/transport/inspect"
)

// An owner fails while a client reads the dump.
func TestDumpThroughFailovers(t *testing.T) {
	if testing.Short() {
		t.Skip("dumps 20 MB three times")
	}
	const objects, keys = 40, 5
	large := actor.Class{New: func(_ context.Context, s actor.State) (http.Handler, error) {
		return http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			for i := range keys {
				actor.Put(r.Context(), s.Storage(), fmt.Sprint(i), strings.Repeat("x", 100_000))
			}
		}), nil
	}}
	clustersim.Run(t, 3, map[string]actor.Class{"Tally": large}, func(t *testing.T, sim *clustersim.Cluster) {
		c := tallyCluster{sim, t}
		for i := range objects {
			c.add("a", fmt.Sprint(i))
		}
		split := func() {
			if err := errors.Join(c.GrowShards(16), c.Eventually("splits", time.Minute, func() error { return c.Settled("a", "b", "c") })); err != nil {
				t.Fatal(err)
			}
			time.Sleep(10 * time.Second)
		}
		for _, fail := range []func(){split, func() { c.Partition("b") }, func() { c.Heal(); c.Node("b").Kill() }} {
			response, err := c.Client().Post(c.Node("a").AdminURL()+admin.Prefix+"/objects/dump?class=Tally", "", http.NoBody)
			if err != nil {
				t.Fatal(err)
			}
			lines, count := bufio.NewScanner(response.Body), make(map[string]int)
			lines.Buffer(nil, 1<<20)
			var line inspect.DumpLine
			for i := 0; lines.Scan(); i++ {
				if line = (inspect.DumpLine{}); json.Unmarshal(lines.Bytes(), &line) == nil && line.ObjectRef != nil {
					count[line.Name]++
				}
				if i == 0 {
					fail()
				}
			}
			response.Body.Close()
			if lines.Err() != nil || line.Type != inspect.LineCursor || line.Next != "" {
				t.Errorf("the dump ended with %+v, %v", line, lines.Err())
			}
			for i := range objects {
				if got := count[fmt.Sprint(i)]; got != 1+keys {
					t.Errorf("object %d has %d lines, want %d", i, got, 1+keys)
				}
			}
		}
	})
}

// Every listing during splits has every object once.
func TestListDuringSplits(t *testing.T) {
	const objects = 40
	class := actor.Class{New: func(_ context.Context, s actor.State) (http.Handler, error) {
		return http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { actor.Put(r.Context(), s.Storage(), "k", 1) }), nil
	}}
	clustersim.Run(t, 4, map[string]actor.Class{"Tally": class}, func(t *testing.T, sim *clustersim.Cluster) {
		c, client := tallyCluster{sim, t}, sim.Client()
		for i := range objects {
			c.add("a", fmt.Sprint(i))
		}
		if err := c.GrowShards(16); err != nil {
			t.Fatal(err)
		}
		for deadline := time.Now().Add(time.Minute); c.ShardCount() < 16 && time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
			response, err := client.Get(c.Node(c.Up()[c.Random.IntN(4)]).AdminURL() + admin.Prefix + "/objects?class=Tally")
			if err != nil {
				t.Fatal(err)
			}
			var list inspect.ObjectList
			if err := errors.Join(json.NewDecoder(response.Body).Decode(&list), response.Body.Close()); err != nil || len(list.Objects) != objects {
				t.Fatalf("with %d shards: %s, %d objects, %v", c.ShardCount(), response.Status, len(list.Objects), err)
			}
		}
	})
}
