package node_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/cluster/clustersim"
	internalnode "github.com/holdfast-dev/holdfast/internal/node"
)

// jar is a counter whose class changes between the versions in classVersions.
type jar struct{ storage actor.Storage }

func newJar(_ context.Context, state actor.State) (*jar, error) { return &jar{state.Storage()}, nil }

// add returns a method that increments the given storage key.
func add(key string) func(j *jar, ctx context.Context, n int) (int, error) {
	return func(j *jar, ctx context.Context, n int) (int, error) {
		have, _, err := actor.Get[int](ctx, j.storage, key)
		return have + n, errors.Join(err, actor.Put(ctx, j.storage, key, have+n))
	}
}

// classVersions returns the classes before and after an upgrade: one is renamed and migrated, one
// added, one removed and one unchanged.
func classVersions() (before, after map[string]actor.Class) {
	class := func(key string) actor.Class { return actor.ClassOf(newJar, actor.Method("add", add(key))) }
	jars := class("sweets")
	jars.IDName, jars.Version = "Jar", 1
	jars.Migrate = func(ctx context.Context, state actor.State, _ int) error {
		have, _, err := actor.Get[int](ctx, state.Storage(), "count")
		_, gone := state.Storage().Delete(ctx, "count")
		return errors.Join(err, gone, actor.Put(ctx, state.Storage(), "sweets", have))
	}
	same := class("count")
	return map[string]actor.Class{"Jar": class("count"), "Old": class("count"), "Same": same},
		map[string]actor.Class{"Sweets": jars, "New": class("count"), "Same": same}
}

// During a rolling upgrade no write is lost, and a class that any node has is never reported as
// unknown.
func TestRollingClassUpgrade(t *testing.T) {
	clustersim.Bubble(t, func(t *testing.T) {
		before, after := classVersions()
		program := map[string]map[string]actor.Class{"a": before, "b": before, "c": before}
		c := clustersim.New(t, 1, func(node string, config *holdfast.Config) {
			config.Classes = program[node]
			config.Log = slog.New(slog.DiscardHandler)
		})
		defer c.Close()
		if err := c.Form("a", "b", "c"); err != nil {
			t.Fatal(err)
		}
		client := c.Client()
		send := func(node, method, path, body string) (status int, response string) {
			t.Helper()
			r, err := http.NewRequestWithContext(t.Context(), method, path, strings.NewReader(body))
			if err != nil {
				t.Fatal(err)
			}
			resp, err := client.Do(r)
			if err != nil {
				t.Fatalf("%s at %s: %v", path, node, err)
			}
			defer resp.Body.Close()
			data, err := io.ReadAll(resp.Body)
			if err != nil {
				t.Fatal(err)
			}
			return resp.StatusCode, string(data)
		}
		// addAll increments several objects of each class through every running node. counts
		// records the successful increments.
		counts := make(map[string]int)
		addAll := func(expected map[string]string) {
			t.Helper()
			for class, want := range expected {
				for _, node := range c.Up() {
					for i := range 4 {
						object := fmt.Sprint(strings.Replace(class, "Sweets", "Jar", 1), i)
						status, response := send(node, "POST", c.Node(node).URL()+"/objects/"+class+"/"+fmt.Sprint(i)+"/add", "1")
						got := fmt.Sprint(status)
						if status == http.StatusOK {
							counts[object]++
							if sum := strings.TrimSpace(response); sum != fmt.Sprint(counts[object]) {
								t.Errorf("%s %d at %s has %s, want %d", class, i, node, sum, counts[object])
							}
						} else {
							var e struct{ Error struct{ Code string } }
							_ = json.Unmarshal([]byte(response), &e)
							got += " " + e.Error.Code
						}
						if !strings.Contains(want, got) {
							t.Errorf("%s %d at %s, with %v up: %s; want %s", class, i, node, c.Up(), got, want)
						}
					}
				}
			}
		}
		const (
			renamed = "200, 503 class_outdated" // 503 if a migrated object moved back to an old node
			maybe   = "200, 503 class_missing"
		)
		addAll(map[string]string{"Jar": "200", "Old": "200", "Same": "200", "Sweets": "404 unknown_class", "New": "404 unknown_class"})
		for i, node := range []string{"a", "b", "c"} {
			c.Node(node).Stop()
			program[node] = after
			c.Node(node).Start()
			if err := c.Eventually("the shards are back", c.Timeout(), func() error { return c.Settled("a", "b", "c") }); err != nil {
				t.Fatal(err)
			}
			if i < 2 {
				addAll(map[string]string{"Jar": renamed, "Sweets": renamed, "Old": maybe, "New": maybe, "Same": "200"})
			}
		}
		addAll(map[string]string{"Sweets": "200", "New": "200", "Same": "200", "Jar": "404 unknown_class", "Old": "404 unknown_class"})

		list, err := (*internalnode.Node)(c.Any()).Admin().Classes.List(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		objects := make(map[string]string)
		for _, class := range list.Classes {
			objects[class.Name] = fmt.Sprint(class.Objects, len(class.Nodes))
		}
		if want := map[string]string{
			"New": "4 3", "Old": "4 0", "Same": "4 3",
			"Sweets": "4 3",
		}; !maps.Equal(objects, want) || len(list.Unreachable) > 0 || list.Uncounted > 0 {
			t.Errorf("Classes() = %+v, want objects and nodes %v", list, want)
		}
		if status, response := send("a", "POST", c.Node("a").AdminURL()+"/api/v1/classes/Old/delete?objects=4",
			""); status != http.StatusOK || !strings.Contains(response, `"deleted": 4`) {
			t.Errorf("the deletion of the remaining objects = %d %s, want 4", status, response)
		}
		time.Sleep(time.Second)
		if list, err := (*internalnode.Node)(c.Any()).Admin().Classes.List(t.Context()); err != nil || len(list.Classes) != 3 {
			t.Errorf("Classes() after it = %+v, %v; want 3", list, err)
		}
	})
}

func TestInternalClassRejectsClients(t *testing.T) {
	class := actor.ClassOf(newJar, actor.Method("add", add("count")))
	class.Internal = true
	clustersim.Run(t, 1, map[string]actor.Class{"Jar": class}, func(t *testing.T, c *clustersim.Cluster) {
		for method, path := range map[string]string{"POST": "/ids/Jar", "GET": "/objects/Jar/a/"} {
			r, err := http.NewRequestWithContext(t.Context(), method, c.Node("a").URL()+path, http.NoBody)
			if err != nil {
				t.Fatal(err)
			}
			resp, err := c.Client().Do(r)
			if err != nil {
				t.Fatal(err)
			}
			resp.Body.Close()
			if resp.StatusCode != http.StatusForbidden {
				t.Errorf("%s %s = %d, want 403", method, path, resp.StatusCode)
			}
		}
	})
}
