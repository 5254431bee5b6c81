package activity

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/internal/backup"
	"github.com/holdfast-dev/holdfast/placement"
	"github.com/holdfast-dev/holdfast/transport/admin"
	"github.com/holdfast-dev/holdfast/transport/peers"
)

// testCluster connects services through pipes. Gossip sees n1, n2 and "frozen", which accepts
// connections but never responds. The member "down" is not running.
type testCluster struct {
	t     *testing.T
	nodes sync.Map // name to *testNode
	dials atomic.Int64
}

type testNode struct {
	*Service

	logger *slog.Logger
	rpc    *peers.AdminRPC
	stop   func()
}

func (c *testCluster) dial(_ context.Context, name string) (net.Conn, error) {
	client, server := net.Pipe()
	value, _ := c.nodes.Load(name)
	if node, ok := value.(*testNode); ok {
		c.dials.Add(1)
		node.rpc.Accept(server)
	}
	return client, nil
}

func (c *testCluster) start(name string) *testNode {
	logger, buffer := captureOnly()
	n := &testNode{Service: New(buffer), logger: logger, rpc: peers.NewRPC(c.dial, slog.New(slog.DiscardHandler))}
	others := slices.DeleteFunc([]peers.NodeIncarnation{{Node: "n1"}, {Node: "n2"}, {Node: "frozen"}},
		func(m peers.NodeIncarnation) bool { return m.Node == name })
	n.Attach(Sources{
		Objects:   func() int { return 7 },
		Problems:  func() []string { return nil },
		Resources: func() Resources { return Resources{} },
		Backup: func() backup.Stats {
			return backup.Stats{Interval: time.Hour, Health: backup.Health{RestorableUntil: time.Unix(1000, 0)}}
		},
		Peers: n.rpc,
		Members: peers.MembershipView{
			Node: name, Others: func() []peers.NodeIncarnation { return others }, Absent: func() []string { return []string{"down"} },
		},
	})
	served := make(chan error, 1)
	go func() { served <- n.rpc.Serve() }()
	n.stop = sync.OnceFunc(func() {
		n.Close()
		if err := errors.Join(n.rpc.Shutdown(context.WithoutCancel(c.t.Context())), <-served); err != nil {
			c.t.Errorf("stopping %s: %v", name, err)
		}
	})
	c.t.Cleanup(n.stop)
	c.nodes.Store(name, n)
	return n
}

func (n *testNode) report(t *testing.T, query string) Report {
	t.Helper()
	report, err := n.Report(httptest.NewRequest(http.MethodGet, "/activity"+query, nil))
	if err != nil {
		t.Fatal(err)
	}
	return report
}

func TestReportCoversAllNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &testCluster{t: t}
		n1, n2 := c.start("n1"), c.start("n2")
		events := cluster.Events{Events: group.Events{}.WithDefaults(), ShardStepped: func(placement.ShardID, placement.StepKind, error) {}}
		n2.ObserveCluster(&events)
		events.OwnershipBegan(4, group.StartElected)
		time.Sleep(time.Hour)
		events.ShardStepped(4, placement.StepPromote, errors.New("not completed"))
		events.OwnershipEnded(4, group.EndHandedOver)
		events.OwnershipChanged(4, 0)

		began := time.Now()
		report := n1.report(t, "")
		if took := time.Since(began); took != peerTimeout || !slices.Equal(report.Unreachable, []string{"down", "frozen"}) {
			t.Errorf("after %v, Unreachable = %v, want down and frozen after %v", took, report.Unreachable, peerTimeout)
		}
		if len(report.Nodes) != 2 || report.Nodes[1].Node != "n2" || report.Nodes[1].Backup.RestorableUntil.Unix() != 1000 {
			t.Fatalf("Nodes = %+v, want n1 and n2 with their backup state", report.Nodes)
		}
		want := []Event{
			{1, began.Add(-time.Hour).UTC(), OwnershipAcquired, 4, "elected"}, {2, began.UTC(), OwnershipEnded, 4, "handed_over"},
		}
		if got := report.Nodes[1].Events; !reflect.DeepEqual(got, want) {
			t.Errorf("all events = %+v, want %+v", got, want)
		}
		if got := n1.report(t, "?seconds=5").Nodes[1].Events; !reflect.DeepEqual(got, want[1:]) {
			t.Errorf("recent events = %+v, want %+v", got, want[1:])
		}
		if dials := c.dials.Load(); dials != 1 {
			t.Errorf("two reports opened %d connections to n2, want 1", dials)
		}
		for _, seconds := range []string{"0", "-1", "301", "x"} {
			if _, err := n1.Report(httptest.NewRequest(http.MethodGet, "/activity?seconds="+seconds, nil)); err == nil {
				t.Errorf("seconds=%s was accepted", seconds)
			}
		}
	})
}

func TestTrafficIsCountedBySecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		counted, first := newTraffic(), time.Now().Unix()
		counted.addRequest(http.StatusNotFound, firstBound)
		counted.addRequest(0, 2*firstBound-time.Microsecond)
		counted.addRequest(http.StatusServiceUnavailable, 0) // shed
		if got := counted.samples(time.Now(), 10); len(got) != 0 {
			t.Errorf("samples during the first second = %+v, want none", got)
		}
		time.Sleep(2 * time.Second)
		counted.addMessage()
		counted.addTick(firstBound + time.Microsecond)
		time.Sleep(time.Second)
		want := []Sample{{first, 3, 2, 0, []uint32{1, 0, 1}, []uint32{}}, {first + 2, 0, 0, 1, []uint32{}, []uint32{0, 1}}}
		if got := counted.samples(time.Now(), 10); !reflect.DeepEqual(got, want) {
			t.Errorf("samples = %+v, want %+v", got, want)
		}

		time.Sleep((trafficSeconds - 2) * time.Second) // reuses the slot of the first second
		counted.addRequest(http.StatusOK, time.Hour)
		time.Sleep(time.Second)
		got := counted.samples(time.Now(), 2*trafficSeconds)
		if len(got) != 2 || got[1].Requests != 1 || len(got[1].Latency) != latencyBuckets {
			t.Errorf("samples after %d s = %+v, want the message and one slow request", trafficSeconds, got)
		}
	})
}

// stream starts a log stream. The returned function waits for its end, and returns its entries as
// "node/number/i", where i is the value of the entry's attribute.
func (n *testNode) stream(t *testing.T) func() ([]string, error) {
	t.Helper()
	response, done := httptest.NewRecorder(), make(chan error, 1)
	go func() { done <- n.StreamLogs(response, httptest.NewRequest(http.MethodGet, "/logs", nil)) }()
	synctest.Wait()
	return func() (entries []string, err error) {
		err = <-done
		for lines := json.NewDecoder(response.Body); err == nil && lines.More(); {
			var page LogPage
			err = lines.Decode(&page)
			for _, log := range page.Nodes {
				for _, e := range log.Entries {
					entries = append(entries, fmt.Sprintf("%s/%d/%s", log.Node, e.Number, e.Attributes[0].Value))
				}
			}
		}
		return entries, err
	}
}

func TestLogStreamSendsEachEntryOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &testCluster{t: t}
		n1, n2 := c.start("n1"), c.start("n2")
		n1.logger.Info("line", "i", "a")
		n2.logger.Info("line", "i", "b")
		began, wait := time.Now(), n1.stream(t)
		time.Sleep(10*time.Second + time.Millisecond)
		n2.logger.Info("line", "i", "c")
		time.Sleep(10 * time.Second)
		n2.stop()
		c.start("n2").logger.Info("line", "i", "d")
		got, err := wait()
		if want := []string{"n1/1/a", "n2/1/b", "n2/2/c", "n2/1/d"}; err != nil || !slices.Equal(got, want) {
			t.Errorf("entries = %v, %v, want %v", got, err, want)
		}
		if took := time.Since(began); took != streamLifetime {
			t.Errorf("the stream lasted %v, want %v", took, streamLifetime)
		}
	})
}

func TestLogStreamsAreLimitedAndEndOnClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := (&testCluster{t: t}).start("n1")
		var waits []func() ([]string, error)
		for range maxStreams {
			waits = append(waits, n.stream(t))
		}
		_, err := n.stream(t)()
		if rejected, ok := errors.AsType[*admin.Error](err); !ok || rejected.Status != http.StatusTooManyRequests {
			t.Errorf("one stream too many = %v, want status 429", err)
		}
		began := time.Now()
		n.stop()
		for _, wait := range waits {
			if _, err := wait(); err != nil || time.Since(began) > peerTimeout {
				t.Errorf("a stream ended %v after Close, with %v", time.Since(began), err)
			}
		}
	})
}
