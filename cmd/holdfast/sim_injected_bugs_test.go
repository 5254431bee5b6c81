package main

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/actor"
	actorfault "github.com/holdfast-dev/holdfast/actor/fault"
	"github.com/holdfast-dev/holdfast/actor/host"
	"github.com/holdfast-dev/holdfast/actor/record"
	clusterfault "github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cmd/internal/texttable"
)

// ackBeforeCommit acknowledges a batch before committing it. Batches of a probeObject and those with jobs
// are exempt, because an early acknowledgement would make an alarm or a call run repeatedly in a busy loop.
func ackBeforeCommit(c host.Committer, object actor.ID, ownership uint64, data []byte, done func(error)) {
	b, err := record.DecodeBatch(data)
	if _, ok := markOf(data); ok || err != nil || len(b.Jobs) > 0 {
		c.Commit(object, ownership, data, done)
		return
	}
	done(nil)
	c.Commit(object, ownership, data, func(error) {})
}

// dropRetainedFrames removes the retained frames from a batch.
func dropRetainedFrames(c host.Committer, object actor.ID, ownership uint64, data []byte, done func(error)) {
	if b, err := record.DecodeBatch(data); err == nil && len(b.Outbox.Part) > 0 {
		b.Outbox.Part = nil
		data = b.Append(nil)
	}
	c.Commit(object, ownership, data, done)
}

// dropGatewayAcks removes the per-gateway acknowledgements from a batch.
func dropGatewayAcks(c host.Committer, object actor.ID, ownership uint64, data []byte, done func(error)) {
	if b, err := record.DecodeBatch(data); err == nil && b.Outbox.Acknowledged != nil {
		b.Outbox.Acknowledged = nil
		data = b.Append(nil)
	}
	c.Commit(object, ownership, data, done)
}

// tearBatch breaks atomicity by splitting a batch in two. It commits the first key after all the others.
func tearBatch(c host.Committer, object actor.ID, ownership uint64, data []byte, done func(error)) {
	b, err := record.DecodeBatch(data)
	if err != nil || len(b.Writes) < 2 {
		c.Commit(object, ownership, data, done)
		return
	}
	first := (&record.Batch{Object: b.Object, Class: b.Class, Writes: b.Writes[:1]}).Append(nil)
	b.Writes = b.Writes[1:]
	c.Commit(object, ownership, b.Append(nil), func(err error) {
		if err == nil {
			go c.Commit(object, ownership, first, func(error) {})
		}
		done(err)
	})
}

// bugCase is an injected bug and the scenario that exposes it.
type bugCase struct {
	name     string
	bugs     injectedBugs
	scenario string // empty for random faults
	first    uint64 // first seed to try; earlier ones rarely expose the bug
}

func clusterBug(f clusterfault.Fault) injectedBugs {
	return injectedBugs{cluster: []clusterfault.Fault{f}}
}
func actorBug(f actorfault.Fault) injectedBugs { return injectedBugs{actor: []actorfault.Fault{f}} }

func bugCases() []bugCase {
	return []bugCase{
		{"an ownership begins before its Open entry is applied", clusterBug(clusterfault.OwnBeforeOpen), "owner isolated", 1},
		{"acknowledged before the commit", injectedBugs{commit: ackBeforeCommit}, "", 1},
		{"lease measured from the response", clusterBug(clusterfault.LeaseFromResponse), "delayed responses", 1},
		{"a replica votes right after its start", clusterBug(clusterfault.VoteAfterRestart), "voter restart", 3},
		{"an empty replica votes", clusterBug(clusterfault.VoteEmpty), "voter wiped", 1},
		{"no fence", clusterBug(clusterfault.NoFence), "rejected proposals", 1},
		{"fence ignores sequence numbers", clusterBug(clusterfault.IgnoreSequence), "rejected proposals", 1},
		{"a batch is torn in two", injectedBugs{commit: tearBatch}, "owner crash between writes", 1},
		{"messages are not resent", actorBug(actorfault.NoResend), "owner crash during chat", 1},
		{"frames are not deduplicated", actorBug(actorfault.NoDeduplication), "handover during chat", 4},
		{"frames of stale owners are accepted", actorBug(actorfault.AnySender), "owner crash during chat", 1},
		{"frames are not retained", injectedBugs{commit: dropRetainedFrames}, "owner crash during chat", 1},
		{"gateway acknowledgements are lost", injectedBugs{commit: dropGatewayAcks}, "owner and gateway crash", 1},
		{"no replay on resume", actorBug(actorfault.NoReplay), "gateway crash during chat", 1},
		{"unconfirmed frames count as delivered", actorBug(actorfault.AckUnconfirmed), "gateway crash during chat", 1},
		{"a started request runs again", actorBug(actorfault.Rerun), "owner crash between writes", 1},
		{"response recorded before the writes", actorBug(actorfault.EarlyResponse), "owner crash between writes", 5},
		{"a receipt apart from the method's writes", actorBug(actorfault.LateReceipt), "crash during payments", 1},
		{"a call apart from the sender's writes", actorBug(actorfault.LateSend), "crash during payments", 1},
		{"an owner serves objects that it has split off", clusterBug(clusterfault.CoverageFromTable), "splits under load", 1},
		{"no election trigger", clusterBug(clusterfault.NoElectionTrigger), "fast failover", 1},
		{"a stalled node keeps sending heartbeats", clusterBug(clusterfault.IgnoreStall), "owner disk hang", 1},
		{"log deleted before the state is installed", clusterBug(clusterfault.LogBeforeState), "power loss during snapshot install", 4},
	}
}

// run runs the bug's scenario with the given seed.
func (b bugCase) run(t *testing.T, seed uint64) error {
	t.Helper()
	for _, sc := range scenarios() {
		if sc.name == b.scenario {
			f := b.bugs
			f.cluster = append(f.cluster, sc.conditions...)
			return runScenario(t, seed, f, sc.script)
		}
	}
	if b.scenario != "" {
		t.Fatalf("unknown scenario %q", b.scenario)
	}
	return simulate(t, simPlan{seed: seed}, b.bugs).err
}

var bugReport = flag.Bool("bug-report", false, "print how many runs TestClusterCatchesBugs needs for each injected bug")

// The final checks must detect every injected bug.
func TestClusterCatchesBugs(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("slow")
	}
	const most = 40
	table := texttable.Table{{"INJECTED BUG (SIMULATION)", "CAUGHT IN RUN", "OF AT MOST", "BY"}}
	if *bugReport {
		t.Cleanup(func() { table.Write(os.Stdout) })
	}
	for _, bug := range bugCases() {
		row := []string{bug.name, "never", fmt.Sprint(most - bug.first + 1), ""}
		table = append(table, row)
		t.Run(bug.name, func(t *testing.T) {
			t.Parallel()
			bug.bugs.requireBuildTag(t)
			for seed := bug.first; seed <= most; seed++ {
				if err := bug.run(t, seed); err != nil {
					t.Logf("caught at seed %d: %.300v", seed, err)
					row[1], row[3] = fmt.Sprint(seed-bug.first+1), fmt.Sprintf("%.120s", strings.Join(strings.Fields(err.Error()), " "))
					return
				}
			}
			t.Errorf("the checkers found nothing in %d seeds, want an error", most)
		})
	}
}

var bugSeeds = flag.Uint64("bug-seeds", 0, "run each injected bug with this many seeds in TestDetectionRates")

// A seed fixes the faults but not the scheduling of goroutines, so detection is a matter of chance.
// TestClusterCatchesBugs is reliable only while each scenario exposes its bug in a large share of
// the runs. Measure the shares after changing a scenario or the timing of the cluster.
func TestDetectionRates(t *testing.T) {
	if *bugSeeds == 0 {
		t.Skip("needs -bug-seeds")
	}
	for _, bug := range bugCases() {
		t.Run(bug.name, func(t *testing.T) {
			bug.bugs.requireBuildTag(t)
			var caught []uint64
			for seed := range *bugSeeds {
				if bug.run(t, seed+1) != nil {
					caught = append(caught, seed+1)
				}
			}
			fmt.Printf("%s: caught in %d of %d runs, seeds %v\n", bug.name, len(caught), *bugSeeds, caught)
		})
	}
}
