package builtin

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/cmd/chaos/workload"
	"github.com/holdfast-dev/holdfast/objects"
	"github.com/holdfast-dev/holdfast/transport/client"
)

// ownCounters lets each client increment the counter of its guest. Read acts as each guest in turn.
type ownCounters struct{ counterWorkload }

func (ownCounters) Run(ctx context.Context, c *workload.Client) {
	subject, _ := c.SignInAsGuest(ctx, c.Number())
	c.Do(ctx, workload.Named("Counter", subject), "POST", "/increment", "")
}

func (ownCounters) Read(ctx context.Context, c *workload.Client) error {
	for number := range c.Number() {
		subject, err := c.SignInAsGuest(ctx, number)
		if err != nil {
			return err
		}
		c.Do(ctx, workload.Named("Counter", subject), "GET", "/get", "")
		socket, err := c.Connect(workload.Named("DocumentEditor", subject), "/", func(string, client.Status) {})
		if err != nil {
			return err
		}
		_, err = socket.Receive(ctx)
		if err = errors.Join(err, socket.Close(ctx)); err != nil {
			return err
		}
	}
	return nil
}

func TestClientsActAsGuests(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a node on a real disk")
	}
	node, err := holdfast.Start(t.Context(), holdfast.Config{
		Dir: t.TempDir(), HTTPAddr: "127.0.0.1:0", Shards: 1, Classes: objects.Classes(), Log: slog.New(slog.DiscardHandler),
		Auth: &holdfast.AuthConfig{Guests: true, Rules: `{"rules": [{"class": "*", "name": "{sub}"}]}`},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer node.Close()
	endpoints := []workload.Endpoint{{Node: "down", URL: "http://127.0.0.1:1"}, {Node: "node", URL: "http://" + node.HTTPAddr().String()}}
	run := workload.NewRun(workload.Config{
		Workloads: []workload.Workload{ownCounters{}}, Clients: 2, Every: time.Millisecond, Timeout: 10 * time.Second,
		Endpoints: func() []workload.Endpoint { return endpoints },
	})
	run.RunClients(t.Context())
	if err := run.Read(t.Context()); err != nil || len(run.History()) != 4 {
		t.Fatalf("Read: %v, with the history %+v, want 4 operations", err, run.History())
	}
	for _, o := range run.History() {
		if !o.OK() || strings.TrimSpace(o.Response) != `{"value":1}` {
			t.Errorf("%s %s = %d %s %s, want the value 1", o.Object, o.Request, o.Status, o.Response, o.Cause)
		}
	}
}

// Without faults, every workload gets responses and finds no violation.
func TestWorkloads(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for alarms in real time")
	}
	classes := objects.Classes()
	maps.Copy(classes, Classes())
	node, err := holdfast.Start(t.Context(), holdfast.Config{
		Dir: t.TempDir(), HTTPAddr: "127.0.0.1:0", AdminAddr: "127.0.0.1:0", Classes: classes, Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	defer node.Close()
	endpoint := workload.Endpoint{Node: "node", URL: "http://" + node.HTTPAddr().String()}
	run := workload.NewRun(workload.Config{
		Workloads: Workloads(), Clients: 2, Every: 5 * time.Millisecond, Timeout: 10 * time.Second, Seed: 1,
		Endpoints: func() []workload.Endpoint { return []workload.Endpoint{endpoint} },
	})
	using, stop := context.WithTimeout(t.Context(), time.Second)
	defer stop()
	run.RunClients(using)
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
			t.Errorf("%s got no response", w.Name())
		}
	}
}

// A missing class skips only the workloads that need it.
func TestMissingClass(t *testing.T) {
	node, err := holdfast.Start(t.Context(), holdfast.Config{
		Dir: t.TempDir(), HTTPAddr: "127.0.0.1:0", AdminAddr: "127.0.0.1:0", Classes: objects.Classes(), Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	defer node.Close()
	run := workload.NewRun(workload.Config{
		Workloads: []workload.Workload{alarmWorkload{}, counterWorkload{counters}},
		Clients:   1, Every: time.Millisecond, Timeout: 10 * time.Second,
		Endpoints: func() []workload.Endpoint {
			return []workload.Endpoint{{Node: "node", URL: "http://" + node.HTTPAddr().String()}}
		},
	})
	using, stop := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer stop()
	run.RunClients(using)
	if err := run.Read(t.Context()); err != nil {
		t.Errorf("Read() = %v, want the skipped workload to be ignored", err)
	}
	if run.Missing("alarms") == nil || run.Missing("counter") != nil {
		t.Errorf("skipped: alarms %v, counter %v; want only alarms", run.Missing("alarms"), run.Missing("counter"))
	}
}

// lostLateEdit simulates a lost write by recording an edit as acknowledged without sending it. The
// edit is for a document that clients use only late in a run.
type lostLateEdit struct{ documentWorkload }

func (lostLateEdit) Run(ctx context.Context, c *workload.Client) {
	if object, err := c.Object(ctx, "DocumentEditor", documentObjects); err == nil {
		c.Record(workload.Op{Object: object, Request: "POST /operations", Body: `{"content":"<1>"}`, Outcome: workload.Done, Status: 200})
	}
}

func TestLaterDocumentsAreChecked(t *testing.T) {
	node, err := holdfast.Start(t.Context(), holdfast.Config{
		Dir: t.TempDir(), HTTPAddr: "127.0.0.1:0", AdminAddr: "127.0.0.1:0", Classes: objects.Classes(), Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	defer node.Close()
	workloads := []workload.Workload{lostLateEdit{}}
	run := workload.NewRun(workload.Config{
		Workloads: workloads, Clients: 1, Every: time.Millisecond, Timeout: 10 * time.Second,
		Endpoints: func() []workload.Endpoint {
			return []workload.Endpoint{{Node: "node", URL: "http://" + node.HTTPAddr().String()}}
		},
	})
	run.RunClients(t.Context())
	if err := run.Read(t.Context()); err != nil {
		t.Fatal(err)
	}
	if found := workload.Check(workloads, run.History()); len(found) != 1 || !strings.Contains(found[0].Text, "is lost") {
		t.Errorf("Check = %+v, want one lost edit", found)
	}
}
