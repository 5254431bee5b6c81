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

// simulation is a cluster in virtual time with the state of its checkers.
type simulation struct {
	*clustertest.Cluster

	// Immutable.
	t           *testing.T
	begun       time.Time
	history     *opHistory
	watch       *singleOwnerChecker
	generations *hostGenerations
	bugs        injectedBugs
	trace       *simLog

	coverage *coverage

	roomClass atomic.Pointer[string] // new name of class Room, if renamed

	// Settings for nodes started from now on.
	level   int                                         // feature level; 0: the newest
	classes func(node string, c map[string]actor.Class) // modifies the classes; may be nil
}

// injectedBugs are deliberate defects that test the checkers.
type injectedBugs struct {
	cluster []clusterfault.Fault
	actor   []actorfault.Fault // of the host or of the relay
	commit  func(c actor.Committer, object actor.ID, ownership uint64, batch []byte, done func(error))
}

// requireBuildTag skips the test if its bugs are not compiled in. Call it outside the bubble, since
// a skip inside ends only the bubble.
func (f *injectedBugs) requireBuildTag(t *testing.T) {
	t.Helper()
	if len(f.cluster)+len(f.actor) > 0 && !actorfault.Enabled {
		t.Skip("injected bugs need -tags=faults")
	}
}

func newSimulation(t *testing.T, seed uint64, f injectedBugs) *simulation {
	t.Helper()
	s := &simulation{
		t: t, begun: time.Now(), history: &opHistory{}, watch: newSingleOwnerChecker(), generations: newHostGenerations(), bugs: f,
		trace: &simLog{}, coverage: newCoverage(),
	}
	s.Cluster = clustertest.New(t, seed, s.configure)
	s.Network.Interrupted = func(host string, off bool) {
		s.generations.advance(host, off)
		if off {
			s.coverage.nodeStopped(host)
		}
	}
	return s
}

// configure installs the test classes, checkers and injected bugs on a starting node.
func (s *simulation) configure(node string, c *holdfast.Config) {
	c.FeatureLevel = cmp.Or(s.level, c.FeatureLevel)
	c.Log = slog.New(slog.NewTextHandler(s.trace, &slog.HandlerOptions{Level: slog.LevelDebug})).With("node", node)
	c.Classes = objects.Classes()
	c.Classes["Probe"] = newProbe(s.watch, node)
	c.Classes["Crasher"] = newCrasher()
	c.Classes["Room"] = actor.Class{New: newRoom}
	c.Classes["Notes"] = actor.Class{New: newNotes}
	c.Classes["TwoStep"] = actor.Class{New: newTwoStepObject}
	c.Classes["Caller"] = actor.Class{New: newCaller}
	if s.classes != nil {
		s.classes(node, c.Classes)
	}
	c.Platform.Hooks = internalnode.TestHooks{
		Cluster: func(c *cluster.Config) {
			s.bugs.breakCluster(c)
			s.coverage.watch(node, &c.Events)
		},
		Relay: s.bugs.breakRelay,
		Host: func(c *actor.Config) {
			s.bugs.breakHost(c)
			c.Committer = s.watched(node, c.Committer)
		},
	}
}

func (s *simulation) watched(node string, c actor.Committer) actor.Committer {
	watched := watchedCommitter{c, s.watch, node, shardOfObject}
	if s.bugs.commit == nil {
		return watched
	}
	return faultyCommitter{watched, s.bugs.commit}
}

func shardOfObject(object actor.ID) uint32 { return uint32(clustertest.ShardOf(object)) }
