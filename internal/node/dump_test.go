package node_test

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/cluster/clustersim"
	"github.com/holdfast-dev/holdfast/transport/admin"
	"github.com/holdfast-dev/holdfast/transport/inspect"
)

// An owner fails while a client reads the dump.
func TestDumpThroughFailovers(t *testing.T) {
	if testing.Short() {
		t.Skip("dumps 20 MB twice")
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
		for _, fail := range []func(){func() { c.Partition("b") }, func() { c.Heal(); c.Node("b").Kill() }} {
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
