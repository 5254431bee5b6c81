package main

import (
	"cmp"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	actorfault "github.com/holdfast-dev/holdfast/actor/fault"
	clusterfault "github.com/holdfast-dev/holdfast/cluster/fault"

	"github.com/holdfast-dev/holdfast"
	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/cluster/clustertest"
	internalnode "github.com/holdfast-dev/holdfast/internal/node"
	"github.com/holdfast-dev/holdfast/objects"
)

// simulation is a cluster in a bubble, with clients who write down what they are told.
type simulation struct {
	*clustertest.Cluster

	// Fixed after newSimulation.
	t      *testing.T
	begun  time.Time
	ledger *callLedger
	watch  *activations
	lives  *lives
	flaws  flaws
	trace  *trace

	coverage *coverage // of what happens at the shards

	roomsAre atomic.Pointer[string] // new name of the class Room; nil: it has its old one

	// Of the nodes that begin:
	level   int                                         // feature level; 0: the newest
	classes func(node string, c map[string]actor.Class) // changes what they have; nil: nothing
}

// flaws are what a broken variant does wrong.
type flaws struct {
	cluster []clusterfault.Fault
	actor   []actorfault.Fault // of the host or of the relay
	commit  func(c actor.Committer, object actor.ID, ownership uint64, batch []byte, done func(error))
}

// needs skips a test whose nodes make deliberate mistakes, in a program that cannot make
// any. It is called outside of the test's bubble, inside of which a skip ends the bubble only.
func (f *flaws) needs(t *testing.T) {
	t.Helper()
	if len(f.cluster)+len(f.actor) > 0 && !actorfault.Enabled {
		t.Skip("nodes with deliberate mistakes need -tags=faults")
	}
}

func newSimulation(t *testing.T, seed uint64, f flaws) *simulation {
	t.Helper()
	s := &simulation{
		t: t, begun: time.Now(), ledger: &callLedger{}, watch: newActivations(), lives: newLives(), flaws: f,
		trace: &trace{}, coverage: newCoverage(),
	}
	s.Cluster = clustertest.New(t, seed, s.configure)
	s.Network.Interrupted = func(host string, off bool) {
		s.lives.end(host, off)
		if off {
			s.coverage.over(host)
		}
	}
	return s
}

// configure has the nodes watched, and makes their mistakes.
func (s *simulation) configure(node string, c *holdfast.Config) {
	c.FeatureLevel = cmp.Or(s.level, c.FeatureLevel)
	// All nodes write into one trace, which a play that fails leaves.
	c.Log = slog.New(slog.NewTextHandler(s.trace, &slog.HandlerOptions{Level: slog.LevelDebug})).With("node", node)
	c.Classes = objects.Classes()
	c.Classes["Probe"] = newProbe(s.watch, node)
	c.Classes["Bomb"] = newBomb()
	c.Classes["Room"] = actor.Class{New: newRoom}
	c.Classes["Notes"] = actor.Class{New: newNotes}
	c.Classes["Pair"] = actor.Class{New: newPair}
	c.Classes["Errand"] = actor.Class{New: newErrand}
	if s.classes != nil {
		s.classes(node, c.Classes)
	}
	c.Platform.Hooks = internalnode.TestHooks{
		Cluster: func(c *cluster.Config) {
			s.flaws.breakCluster(c)
			s.coverage.watch(node, &c.Events)
		},
		Relay: s.flaws.breakRelay,
		Host: func(c *actor.Config) {
			s.flaws.breakHost(c)
			c.Committer = s.watched(node, c.Committer)
		},
	}
}

func (s *simulation) watched(node string, c actor.Committer) actor.Committer {
	watched := watchedCommitter{c, s.watch, node, shardOfObject}
	if s.flaws.commit == nil {
		return watched
	}
	return faultyCommitter{watched, s.flaws.commit}
}

func shardOfObject(object actor.ID) uint32 { return uint32(clustertest.ShardOf(object)) }
