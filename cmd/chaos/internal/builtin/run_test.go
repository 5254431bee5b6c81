package builtin

import (
	"context"
	"log/slog"
	"maps"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/cmd/chaos/workload"
	"github.com/holdfast-dev/holdfast/objects"
)

// Against a node that nobody breaks every workload gets its answers, and finds nothing wrong with them.
func TestWorkloads(t *testing.T) {
	classes := objects.Classes()
	maps.Copy(classes, Classes())
	node, err := holdfast.Start(t.Context(), holdfast.Config{
		Dir: t.TempDir(), HTTPAddr: "127.0.0.1:0", AdminAddr: "127.0.0.1:0", Classes: classes, Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	defer node.Close()
	door := workload.Door{Node: "node", URL: "http://" + node.HTTPAddr().String()}
	run := workload.Begin(workload.Config{
		Workloads: Workloads(), Clients: 2, Every: 5 * time.Millisecond, Timeout: 10 * time.Second, Seed: 1,
		Doors: func() []workload.Door { return []workload.Door{door} },
	})
	using, stop := context.WithTimeout(t.Context(), time.Second)
	defer stop()
	run.Use(using)
	if err := run.Read(t.Context()); err != nil {
		t.Fatal(err)
	}
	history := run.History()
	for _, a := range workload.Check(Workloads(), history) {
		t.Errorf("%s, %s: %s", a.Workload, a.Object, a.Text)
	}
	done := make(map[string]int)
	for _, o := range history {
		if o.Outcome == workload.Done && !o.Final {
			done[o.Workload]++
		}
	}
	for _, w := range Workloads() {
		if done[w.Name()] == 0 {
			t.Errorf("%s has got no answer", w.Name())
		}
	}
}

// Nodes without a class leave out the workloads that need it, and no other.
func TestMissingClass(t *testing.T) {
	node, err := holdfast.Start(t.Context(), holdfast.Config{
		Dir: t.TempDir(), HTTPAddr: "127.0.0.1:0", AdminAddr: "127.0.0.1:0", Classes: objects.Classes(), Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	defer node.Close()
	run := workload.Begin(workload.Config{
		Workloads: []workload.Workload{alarms{}, counter{counters}}, Clients: 1, Every: time.Millisecond, Timeout: 10 * time.Second,
		Doors: func() []workload.Door {
			return []workload.Door{{Node: "node", URL: "http://" + node.HTTPAddr().String()}}
		},
	})
	using, stop := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer stop()
	run.Use(using)
	if err := run.Read(t.Context()); err != nil {
		t.Errorf("Read() = %v, want nothing of the workload that is left out", err)
	}
	if run.Missing("alarms") == nil || run.Missing("counter") != nil {
		t.Errorf("left out: alarms %v, counter %v; want the first alone", run.Missing("alarms"), run.Missing("counter"))
	}
}
