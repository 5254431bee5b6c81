package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// Failover clients write without pausing.
const (
	failoverObjects = 64
	failoverPace    = time.Nanosecond
)

// Nodes are repeatedly killed or frozen under load. No acknowledged write is lost, no counter value
// repeats, and a thawed node serves no stale read.
func TestFailover(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts real processes")
	}
	for _, how := range []failureMode{{"kill", *failovers, syscall.SIGKILL}, {"freeze", (*failovers + 2) / 3, syscall.SIGSTOP}} {
		t.Run(how.name, func(t *testing.T) {
			t.Parallel()
			f := &failoverTest{steps: make([][]time.Duration, len(electionSteps)), counterLoad: startCounters(t,
				startProcesses(t, 3, "--shards", fmt.Sprint(loadShards), "--log-level", "debug"), failoverObjects, failoverPace)}
			for round := range how.rounds {
				f.round(how, round%len(f.cluster.nodes))
			}
			f.stop()
			t.Logf("%s, %d rounds: the longest time between two acknowledged writes of a counter: %s; %d writes, %d unknown, %d rejected",
				how.name, how.rounds, summary(f.longest), len(f.history.Copy()), f.unknown.Load(), f.rejected.Load())
			for i, step := range electionSteps {
				t.Logf("until %q: %s", step, summary(f.steps[i]))
			}
			t.Logf("until a counter accepts a write: %s; the slowest:\n%s", summary(f.took), f.slowestTimeline)
		})
	}
}

// failoverTest is a counterLoad with failover measurements.
type failoverTest struct {
	*counterLoad

	longest         []time.Duration   // for each round, the longest interval between two acknowledged writes to a counter
	took            []time.Duration   // time from the failure to the first successful write, for each affected counter
	steps           [][]time.Duration // time from the failure to each of electionSteps
	slowestTimeline string
}

// electionSteps are the log messages of a node that takes over a shard.
var electionSteps = []string{"heartbeat timeout reached", "pre-vote successful", "election won", "ownership begins"}

type failureMode struct {
	name   string
	rounds int
	signal syscall.Signal
}

// round fails one node and waits for the cluster to recover.
func (f *failoverTest) round(how failureMode, victim int) {
	f.t.Helper()
	f.moveClientsOff(victim)
	lost := f.settled(3, victim)
	objects := slices.DeleteFunc(slices.Clone(f.objects), func(object string) bool { return !slices.Contains(lost, shardOfHex(object)) })
	p := f.cluster.nodes[victim]
	output := f.logs(victim)
	began := time.Now()
	f.firsts.watch(objects, began)
	f.gaps.reset()
	if err := p.Cmd.Process.Signal(how.signal); err != nil {
		f.t.Fatal(err)
	}
	f.await("after %s of node %d", how.name, victim+1)
	took, _ := f.firsts.state()
	f.longest = append(f.longest, f.gaps.reset())
	words := f.logs(victim)
	for node := range words {
		words[node] = words[node][len(output[node]):]
	}
	for object, took := range took {
		f.recordTimeline(how, victim, shardOfHex(object), took, began, words)
	}
	if how.signal == syscall.SIGSTOP {
		f.thaw(p)
	} else {
		p.wait()
		f.cluster.start(f.t, victim)
	}
	f.settled(3, -1)
}

// moveClientsOff waits until no client uses the node. Freezing the node would block any client that
// still used it.
func (f *failoverTest) moveClientsOff(node int) {
	f.t.Helper()
	f.avoidNode(node)
	f.firsts.watch(f.objects, time.Now())
	f.await("before anything happened to node %d", node+1)
}

// await waits until every watched object has accepted a write.
func (f *failoverTest) await(when string, args ...any) {
	f.t.Helper()
	limit := time.NewTimer(time.Minute)
	defer limit.Stop()
	select {
	case <-f.firsts.done():
	case <-limit.C:
		_, missing := f.firsts.state()
		f.t.Fatalf("for a minute "+when+" these counters accepted no write: %v\n%s", append(args, missing, f.cluster.logs(-1))...)
	}
}

// logs returns the logs of all nodes but one.
func (f *failoverTest) logs(except int) map[string]string {
	words := make(map[string]string)
	for i, p := range f.cluster.nodes {
		if i != except {
			words[fmt.Sprint("node-", i+1)] = p.stderr.String()
		}
	}
	return words
}

// recordTimeline extracts a shard's election timings from the logs and keeps the slowest timeline.
func (f *failoverTest) recordTimeline(how failureMode, victim, shard int, took time.Duration, began time.Time, words map[string]string) {
	all := []timelineEvent{
		{began, fmt.Sprint("node-", victim+1), how.name},
		{began.Add(took), "client", fmt.Sprintf("first write to shard %d acknowledged", shard)},
	}
	for node, log := range words {
		all = append(all, parseTimeline(log, node, shard)...)
	}
	text := timeline(all, began) // also sorts the events by time
	for i, step := range electionSteps {
		if at := slices.IndexFunc(all, func(h timelineEvent) bool { return strings.HasPrefix(h.what, step) }); at >= 0 {
			f.steps[i] = append(f.steps[i], all[at].at.Sub(began))
		}
	}
	if len(f.took) == 0 || took > slices.Max(f.took) {
		f.slowestTimeline = text
	}
	f.took = append(f.took, took)
}

// thaw sends reads to a frozen former owner and then resumes its process. It checks that no response
// is stale.
func (f *failoverTest) thaw(p *nodeProcess) {
	var asking sync.WaitGroup
	least := make(map[string]int64)
	for _, w := range f.history.Copy() {
		least[w.Object] = max(least[w.Object], w.Number)
	}
	for _, object := range f.objects {
		asking.Go(func() {
			ctx, cancel := context.WithTimeout(f.t.Context(), 30*time.Second)
			defer cancel()
			var result struct{ Value int64 }
			err := fetch(ctx, f.client, p.url+"/ids/Counter/"+object+"/get", &result)
			var status *statusError
			switch {
			case errors.As(err, &status) && (status.status == http.StatusServiceUnavailable || status.status == http.StatusGatewayTimeout):
			case err != nil:
				f.t.Errorf("read from the thawed node: %v", err)
			case result.Value < least[object]:
				f.t.Errorf("stale read of %s from the thawed node: got %d, but %d was acknowledged", object,
					result.Value, least[object])
			}
		})
	}
	if err := p.Cmd.Process.Signal(syscall.SIGCONT); err != nil {
		f.t.Fatal(err)
	}
	asking.Wait()
}

// firstWrites measures the time to each object's first successful write.
type firstWrites struct {
	mu       sync.Mutex // guards the following fields
	since    time.Time
	wait     map[string]bool
	took     map[string]time.Duration
	complete chan struct{} // closed when wait is empty
}

// watch starts a measurement. It ignores requests that began before the given time.
func (w *firstWrites) watch(objects []string, since time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.since, w.took, w.complete, w.wait = since, make(map[string]time.Duration), make(chan struct{}), make(map[string]bool)
	for _, object := range objects {
		w.wait[object] = true
	}
	if len(objects) == 0 {
		close(w.complete)
	}
}

func (w *firstWrites) record(object string, began time.Time, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err != nil || !w.wait[object] || began.Before(w.since) {
		return
	}
	delete(w.wait, object)
	w.took[object] = time.Since(w.since)
	if len(w.wait) == 0 {
		close(w.complete)
	}
}

func (w *firstWrites) done() <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.complete
}

// state returns the measurements so far, and the objects that have not accepted a write yet.
func (w *firstWrites) state() (took map[string]time.Duration, missing []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return maps.Clone(w.took), slices.Sorted(maps.Keys(w.wait))
}
