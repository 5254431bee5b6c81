package metrics

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/events"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/internal/health"
	"github.com/holdfast-dev/holdfast/placement"
	"github.com/holdfast-dev/holdfast/transport/forward"
)

// Health gauges are available while the node waits for its peers.
func TestMetricsWhileWaiting(t *testing.T) {
	families, err := New(Config{Health: health.NewMonitor(nil, slog.New(slog.DiscardHandler))}).Gatherer().Gather()
	if err != nil {
		t.Fatal(err)
	}
	values := make(map[string]float64)
	for _, f := range families {
		if metric := f.GetMetric()[0]; metric.GetGauge() != nil {
			values[f.GetName()] = metric.GetGauge().GetValue()
		}
	}
	for name, want := range map[string]float64{
		"holdfast_started": 0, "holdfast_ready": 0, "holdfast_build_info": 1,
		"holdfast_peer_certificate_expiry_timestamp_seconds": math.Inf(1),
	} {
		if got, ok := values[name]; !ok || got != want {
			t.Errorf("%s = %v, %t, want %v", name, got, ok, want)
		}
	}
}

func TestEventsDoNotAllocate(t *testing.T) {
	m := New(Config{Classes: []string{"Counter", "ChatRoom"}})
	a, w, c := m.ActorEvents(), m.ServerEvents(), m.ClusterEvents()
	f, g := m.ForwardEvents(), m.GatewayEvents()
	const some = 3 * time.Millisecond
	for name, report := range map[string]func(){
		"EventDone":     func() { a.EventDone(events.Request, some, some) },
		"BatchDone":     func() { a.BatchDone(100, some, nil) },
		"Frames":        func() { a.Frames(record.FrameMessage) },
		"Broadcast":     func() { a.Broadcast("ChatRoom") },
		"Published":     func() { a.Published(record.UpdateState) },
		"Keyed":         func() { a.Idempotency(events.IdempotencyRun) },
		"Activated":     func() { a.Activated("Counter") },
		"Evicted":       func() { a.Evicted("Counter", true) },
		"Rejected":      func() { a.Rejected(actor.ErrMailboxFull) },
		"Requests":      func() { w.Requests(1) },
		"RequestDone":   func() { w.RequestDone("Counter", http.StatusOK, "", some) },
		"rejection":     func() { w.RequestDone("", http.StatusNotFound, "not_found", some) },
		"Forwarded":     func() { f.Forwarded(forward.Responded, some) },
		"MessageIn":     func() { g.MessageIn(10) },
		"FramesOut":     func() { g.FramesOut(2, 100) },
		"EntryResolved": func() { c.EntryResolved(1, 2, 100, some, nil) },
		"LogStored":     func() { c.LogStored(2, 100, some) },
	} {
		if n := testing.AllocsPerRun(1000, report); n != 0 {
			t.Errorf("%s allocates %v times", name, n)
		}
	}
}

// Every label value that a hook can produce has its own series.
func TestLabelsOfEvents(t *testing.T) {
	in := func(what string, values []string, value string) {
		t.Helper()
		if !slices.Contains(values, value) {
			t.Errorf("%s: %q is not one of %q", what, value, values)
		}
	}
	for _, err := range []error{
		actor.ErrMailboxFull, actor.ErrStuck, actor.ErrNotOwner, actor.ErrOverloaded, actor.ErrStorageFull, actor.ErrClosing, actor.ErrRejected,
		&host.QuarantineError{}, &host.StorageVersionError{}, actor.ErrDamaged, actor.ErrClassMissing,
		actor.ErrOutcomeUnknown, errors.New("anything"),
	} {
		in("rejection", rejectReasons(), rejectReason(err))
		in("commit", commitOutcomes(), commitOutcome(err))
		in("proposal", commitOutcomes(), proposalOutcome(err))
	}
	for _, err := range []error{
		&actor.FaultError{}, actor.ErrHandlerTimeout, actor.ErrAborted, actor.ErrOutcomeUnknown,
		&host.QuarantineError{}, &host.StorageVersionError{}, actor.ErrDamaged,
		actor.ErrNotOwner, actor.ErrOverloaded, actor.ErrStorageFull, actor.ErrClosing, actor.ErrRejected, errors.New("anything"),
	} {
		in("end", endCauses(), endCause(err))
	}
	for kind := range record.FrameKind(20) {
		in("frame", frameNames(), frameName(kind))
	}
	for status := range 1100 {
		in("status", statusClasses(), statusClass(status))
	}
	for code := range 5100 {
		in("close code", closeCodes(), closeCode(code))
	}
	for step := placement.StepAddNonvoter; step <= placement.StepSplit; step++ {
		in("step", stepNames(), step.String())
	}
	for _, err := range []error{group.ErrNotOwner, group.ErrOverloaded, group.ErrStorageFull, group.ErrTooLarge} {
		if got := proposalOutcome(fmt.Errorf("x: %w", err)); got != "rejected" {
			t.Errorf("proposalOutcome(%v) = %s, want rejected", err, got)
		}
	}
	if got := statusClass(204) + statusClass(0) + statusClass(999); got != "2xxaborted5xx" {
		t.Errorf("status classes of 204, 0 and 999 are %s", got)
	}
}

func TestClassesAddedAfterStartup(t *testing.T) {
	m := New(Config{Classes: []string{"Counter"}, Health: health.NewMonitor(nil, slog.New(slog.DiscardHandler))})
	events := m.ServerEvents()
	for i := range maxAddedClasses + 1 {
		m.AddClasses([]string{"Counter", fmt.Sprint("app/C", i)})
	}
	for _, i := range []int{maxAddedClasses - 1, maxAddedClasses} {
		events.RequestDone(fmt.Sprint("app/C", i), http.StatusOK, "", time.Millisecond)
	}
	families, err := m.Gatherer().Gather()
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, family := range families {
		for _, series := range family.GetMetric() {
			if family.GetName() == "holdfast_requests_total" && series.GetCounter().GetValue() > 0 {
				got = append(got, series.GetLabel()[0].GetValue())
			}
		}
	}
	if want := []string{fmt.Sprint("app/C", maxAddedClasses-1), otherClass}; !slices.Equal(got, want) {
		t.Errorf("the requests were counted for classes %q, want %q", got, want)
	}
}
