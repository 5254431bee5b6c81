package peers

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/objectadmin"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/transport/admin"
)

// classNode is a fake node with registered classes and stored objects.
type classNode struct {
	classes []record.ClassInfo
	objects map[string]int
	slow    time.Duration // delay before listing its classes
	asked   int
	absent  bool
	taken   int // number of shards taken over from other nodes
	down    bool
	start   uint64

	directory string
}

func (n *classNode) IDsFrom(idName string) record.IDSource {
	return record.NewIDSource(make([]byte, record.IDSecretBytes), idName)
}

func (n *classNode) List() []record.ClassInfo {
	n.asked++
	time.Sleep(n.slow)
	return n.classes
}

func (n *classNode) CountObjects(context.Context) (map[string]int, int, error) {
	return n.objects, 2 + n.taken, nil
}

func (n *classNode) DeleteObjects(_ context.Context, idName string) (int, error) {
	if slices.ContainsFunc(n.classes, func(info record.ClassInfo) bool { return info.IDName == idName }) {
		return 0, objectadmin.ErrClassServed
	}
	deleted := min(n.objects[idName], 10)
	n.objects[idName] -= deleted
	return deleted, nil
}

type classCluster struct {
	nodes map[string]*classNode
	of    map[string]*ClassDirectory
}

func named(names ...string) (all []record.ClassInfo) {
	for _, name := range names {
		name, idName, renamed := strings.Cut(name, "=")
		if !renamed {
			idName = name
		}
		all = append(all, record.ClassInfo{Name: name, IDName: idName, Version: len(name)})
	}
	return all
}

func newClassCluster(t *testing.T, nodes map[string]*classNode) *classCluster {
	t.Helper()
	f := &classCluster{nodes: nodes, of: make(map[string]*ClassDirectory)}
	links := make(map[string]*AdminRPC)
	dial := func(_ context.Context, node string) (net.Conn, error) {
		if nodes[node].down {
			return nil, errors.New("no route")
		}
		mine, theirs := net.Pipe()
		links[node].Accept(theirs)
		return mine, nil
	}
	for name, node := range nodes {
		node.start = 1
		links[name] = NewRPC(dial, slog.New(slog.DiscardHandler))
		others := func() (all []NodeIncarnation) {
			for other, n := range nodes {
				if other != name && !n.absent {
					all = append(all, NodeIncarnation{Node: other, Directory: n.directory, Start: n.start})
				}
			}
			return all
		}
		absent := func() (all []string) {
			for other, n := range nodes {
				if n.absent {
					all = append(all, other)
				}
			}
			return all
		}
		f.of[name] = NewClassDirectory(links[name], node, MembershipView{
			Node: name, Shards: func() int { return 2 * len(nodes) }, Others: others, Absent: absent,
		})
	}
	served := make(chan error, len(links))
	for _, link := range links {
		go func() { served <- link.Serve() }()
	}
	t.Cleanup(func() {
		for _, link := range links {
			if err := errors.Join(link.Shutdown(context.Background()), <-served); err != nil {
				t.Error(err)
			}
		}
	})
	return f
}

// A class is unknown only if no running node has it.
func TestAClassOfAnotherNodeIsFound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newClassCluster(t, map[string]*classNode{
			"a": {classes: named("Chat")}, "b": {classes: named("Chat", "Room=Hall")},
			"c": {classes: named("Chat")},
		})
		find := func(class string, want error) {
			t.Helper()
			ids, err := f.of["a"].Find(t.Context(), class)
			if !errors.Is(err, want) || err == nil && ids.IDName() != "Hall" {
				t.Errorf("Find(%s) = IDs of %q, %v; want those of Hall, or %v", class, ids.IDName(), err, want)
			}
		}
		find("Room", nil)
		find("Hall", actor.ErrUnknownClass)
		if asked := f.nodes["b"].asked + f.nodes["c"].asked; asked != 2 {
			t.Errorf("two nodes were asked %d times, want once each", asked)
		}
		// A restarted node may have different classes.
		f.nodes["c"].start, f.nodes["c"].classes = 2, named("Hut=Hall")
		find("Hut", nil)
		// A node with a new data directory may have different classes even if its start number is
		// the same.
		f.nodes["c"].directory, f.nodes["c"].classes = "new", named("Den=Hall")
		find("Den", nil)
		// An unresponsive node may have the class.
		f.nodes["c"].start, f.nodes["c"].down = 3, true
		find("None", actor.ErrClassMissing)
		find("Room", nil)
		f.nodes["c"].down = false
		find("None", actor.ErrClassMissing) // the failure is cached
		time.Sleep(classesBackoff)
		find("None", actor.ErrUnknownClass)
		f.nodes["b"].start, f.nodes["b"].slow = 2, time.Minute
		began := time.Now()
		find("None", actor.ErrClassMissing)
		if took := time.Since(began); took != classesTimeout {
			t.Errorf("a node that does not respond took %v, want %v", took, classesTimeout)
		}
		time.Sleep(time.Minute)
	})
}

func TestAdminListsAndDeletesClasses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newClassCluster(t, map[string]*classNode{
			"a": {classes: named("Chat"), objects: map[string]int{"Chat": 1, "Gone": 12}},
			"b": {classes: named("Talk=Chat"), objects: map[string]int{"Chat": 2, "Gone": 3}},
		})
		list := func() string {
			t.Helper()
			l, err := f.of["a"].List(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			text, _ := json.Marshal(l)
			return string(text)
		}
		want := `{"classes":[{"name":"Chat","id_name":"Chat","version":4,"objects":3,"nodes":["a"]},` +
			`{"name":"Gone","id_name":"Gone","version":0,"objects":15,"nodes":[]},` +
			`{"name":"Talk","id_name":"Chat","version":4,"objects":3,"nodes":["b"]}],"unreachable":[],"uncounted_shards":0}`
		if got := list(); got != want {
			t.Errorf("List() = %s\nwant %s", got, want)
		}
		remove := func(class, query, want string) {
			t.Helper()
			r := httptest.NewRequest("POST", "/classes/"+class+"/delete"+query, nil)
			r.SetPathValue("class", class)
			done, err := f.of["b"].Delete(r)
			got := fmt.Sprint(done)
			if rejected, ok := errors.AsType[*admin.Error](err); ok {
				got = rejected.Code
			}
			if got != want {
				t.Errorf("delete %s%s = %s, %v; want %s", class, query, got, err, want)
			}
		}
		remove("Gone", "", "bad_objects")
		remove("Gone", "?objects=14", "count_mismatch")
		remove("Chat", "?objects=3", "class_served")
		remove("None", "?objects=0", "unknown_class")
		f.nodes["a"].down = true
		remove("Gone", "?objects=15", "cluster_incomplete")
		f.nodes["a"].down = false
		// A node that is down may have the class.
		f.nodes["a"].absent, f.nodes["b"].taken, f.nodes["b"].objects["Gone"] = true, 2, 15
		remove("Gone", "?objects=15", "cluster_incomplete")
		f.nodes["a"].absent, f.nodes["b"].taken, f.nodes["b"].objects["Gone"] = false, 0, 3
		remove("Gone", "?objects=15", "{Gone 13 2}")
		remove("Gone", "?objects=2", "{Gone 2 0}")
	})
}
