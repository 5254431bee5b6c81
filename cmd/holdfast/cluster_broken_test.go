package main

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	actorfault "github.com/holdfast-dev/holdfast/actor/fault"
	clusterfault "github.com/holdfast-dev/holdfast/cluster/fault"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/cmd/internal/texttable"
)

// scene is a plot, and what the sound variant of it has to bear.
type scene struct {
	name string
	play func(*plot) error
	bear []clusterfault.Fault
}

func scenes() []scene {
	return []scene{
		{"an owner is deposed", (*plot).deposed, nil},
		{"late answers", (*plot).lateAnswers, nil},
		{"a voter restarts", (*plot).restartedVoter, nil},
		{"a voter loses all", (*plot).wipedVoter, nil},
		{"proposals are turned down", (*plot).crowd, []clusterfault.Fault{clusterfault.RejectProposals}},
		{"owners are lost in a conversation", (*plot).lostOwner, nil},
		{"owners move in a conversation", (*plot).movedOwner, nil},
		{"gateways are lost in a conversation", (*plot).lostGateway, nil},
		{"an owner and a gateway are lost", (*plot).lostBoth, nil},
		{"owners are lost between two steps", (*plot).pairs, nil},
		{"processes of owners end", (*plot).prompts, nil},
		{"disks of owners hang", (*plot).stalledDisk, nil},
		{"power goes while a snapshot comes", (*plot).halfInstalled, []clusterfault.Fault{clusterfault.ShortLog}},
	}
}

// seedsPerScene is how many seeds of simulations there are for one more of a scene.
const seedsPerScene = 100

// Sound clusters get through every scene.
func TestClusterScenes(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("takes long")
	}
	for _, sc := range scenes() {
		t.Run(sc.name, func(t *testing.T) {
			t.Parallel()
			f := flaws{cluster: sc.bear}
			f.needs(t)
			for seed := range uint64(1 + *simSeeds/seedsPerScene) {
				complain(t, perform(t, seed, f, sc.play))
			}
		})
	}
}

// hasty acknowledges a batch and then commits it. Probes are left alone: their
// alarms would be found still there, again and again in no time.
func hasty(c actor.Committer, object actor.ID, ownership uint64, data []byte, done func(error)) {
	if _, ok := markOf(data); ok {
		c.Commit(object, ownership, data, done)
		return
	}
	done(nil)
	c.Commit(object, ownership, data, func(error) {})
}

// unkept drops the frames that an object's batch keeps.
func unkept(c actor.Committer, object actor.ID, ownership uint64, data []byte, done func(error)) {
	if b, err := record.DecodeBatch(data); err == nil && len(b.Outbox.Part) > 0 {
		b.Outbox.Part = nil
		data = b.Append(nil)
	}
	c.Commit(object, ownership, data, done)
}

// unmarked drops how far single gateways have got what an object keeps.
func unmarked(c actor.Committer, object actor.ID, ownership uint64, data []byte, done func(error)) {
	if b, err := record.DecodeBatch(data); err == nil && b.Outbox.Acknowledged != nil {
		b.Outbox.Acknowledged = nil
		data = b.Append(nil)
	}
	c.Commit(object, ownership, data, done)
}

// torn commits the first key of a batch by itself, after the rest: a crash may come in between.
func torn(c actor.Committer, object actor.ID, ownership uint64, data []byte, done func(error)) {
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

// brokenVariant is a mistake, and the scene that shows it.
type brokenVariant struct {
	name  string
	flaws flaws
	scene string // "": whatever seeds do
	first uint64 // seed; the ones before it are known not to show the mistake, or seldom
}

func inCluster(f clusterfault.Fault) flaws { return flaws{cluster: []clusterfault.Fault{f}} }
func inActor(f actorfault.Fault) flaws     { return flaws{actor: []actorfault.Fault{f}} }

func brokenVariants() []brokenVariant {
	return []brokenVariant{
		{"an ownership begins before its Open entry is applied", inCluster(clusterfault.OwnBeforeOpen), "an owner is deposed", 1},
		{"acknowledged before the commit", flaws{commit: hasty}, "", 1},
		{"a lease from the receipt of the answer", inCluster(clusterfault.LeaseFromResponse), "late answers", 6},
		{"a replica votes right after its start", inCluster(clusterfault.VoteAfterRestart), "a voter restarts", 3},
		{"an empty replica votes", inCluster(clusterfault.VoteEmpty), "a voter loses all", 1},
		{"no fence", inCluster(clusterfault.NoFence), "proposals are turned down", 1},
		{"a fence without n", inCluster(clusterfault.IgnoreSequence), "proposals are turned down", 1},
		{"a batch is torn in two", flaws{commit: torn}, "owners are lost between two steps", 1},
		{"no message is sent again", inActor(actorfault.NoResend), "owners are lost in a conversation", 1},
		{"no frame is known to have come", inActor(actorfault.NoFilter), "owners move in a conversation", 4},
		{"frames of any owner count", inActor(actorfault.AnySender), "owners are lost in a conversation", 1},
		{"no frame is kept", flaws{commit: unkept}, "owners are lost in a conversation", 1},
		{"nobody knows how far a gateway was", flaws{commit: unmarked}, "an owner and a gateway are lost", 1},
		{"a client that comes back gets nothing that it missed", inActor(actorfault.NoReplay), "gateways are lost in a conversation", 1},
		{"what clients may not have got counts as arrived", inActor(actorfault.Unconfirmed), "gateways are lost in a conversation", 1},
		{"a call that has started runs again", inActor(actorfault.Rerun), "owners are lost between two steps", 1},
		{"an answer is recorded before the writes", inActor(actorfault.EarlyAnswer), "owners are lost between two steps", 5},
		{"nobody is prompted", inCluster(clusterfault.NoElectionTrigger), "processes of owners end", 1},
		{"a node with a stalled disk is not silent", inCluster(clusterfault.IgnoreStall), "disks of owners hang", 1},
		{"the log goes before the state comes", inCluster(clusterfault.LogBeforeState), "power goes while a snapshot comes", 4},
	}
}

// play plays the scene that shows the mistake, or what the seed says.
func (b brokenVariant) play(t *testing.T, seed uint64) error {
	t.Helper()
	for _, sc := range scenes() {
		if sc.name == b.scene {
			f := b.flaws
			f.cluster = append(f.cluster, sc.bear...)
			return perform(t, seed, f, sc.play)
		}
	}
	if b.scene != "" {
		t.Fatalf("there is no scene %q", b.scene)
	}
	return simulate(t, plan{seed: seed}, b.flaws).err
}

var printCatches = flag.Bool("mistakes", false, "print how soon TestClusterCatches catches each mistake")

// Broken clusters do not: the closing checks notice.
func TestClusterCatches(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("takes long")
	}
	const most = 40
	table := texttable.Table{{"MISTAKE, IN A SIMULATED CLUSTER", "CAUGHT IN RUN", "OF AT MOST", "BY"}}
	if *printCatches {
		t.Cleanup(func() { table.Write(os.Stdout) })
	}
	for _, broken := range brokenVariants() {
		row := []string{broken.name, "never", fmt.Sprint(most - broken.first + 1), ""}
		table = append(table, row)
		t.Run(broken.name, func(t *testing.T) {
			t.Parallel()
			broken.flaws.needs(t)
			for seed := broken.first; seed <= most; seed++ {
				if err := broken.play(t, seed); err != nil {
					t.Logf("caught at seed %d: %.300v", seed, err)
					row[1], row[3] = fmt.Sprint(seed-broken.first+1), fmt.Sprintf("%.120s", strings.Join(strings.Fields(err.Error()), " "))
					return
				}
			}
			t.Errorf("the checkers found nothing in %d seeds, want an error", most)
		})
	}
}
