package health

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/cluster"
)

// fakeMember is the only node of a cluster.
type fakeMember struct {
	state    string
	draining bool
}

func (m *fakeMember) Name() string { return "a" }

func (m *fakeMember) Status() cluster.Status {
	return cluster.Status{Nodes: []cluster.NodeStatus{{Node: "a", State: m.state}}}
}
func (m *fakeMember) Draining() bool                            { return m.draining }
func (m *fakeMember) Overview(context.Context) cluster.Overview { return cluster.Overview{} }

func TestReadinessLifecycle(t *testing.T) {
	h := NewMonitor(nil, slog.New(slog.DiscardHandler))
	m := new(fakeMember)
	want := func(ready string) {
		t.Helper()
		if err := h.Ready(); err == nil && ready != "" || err != nil && (ready == "" || !strings.Contains(err.Error(), ready)) {
			t.Errorf("ready = %v, want %q", err, ready)
		}
	}
	want("starting")
	if err := h.Live(t.Context()); err != nil {
		t.Errorf("Live before Opened = %v, want nil", err)
	}
	hangs := errors.New("it hangs")
	h.Opened(m, func(context.Context) error { return hangs })
	want("starting")
	if err := h.Live(t.Context()); !errors.Is(err, hangs) {
		t.Errorf("Live = %v, want the probe's error", err)
	}
	h.Started(0, MemoryUsage)
	want("")
	m.state = "left"
	want("decommissioned")
	m.state, m.draining = "", true
	want("draining")
	h.SelfDrain("too many handlers")
	want("too many handlers")
	h.Stopping()
	want("stopping")
	h.Close()
}
