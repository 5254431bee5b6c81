package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/holdfast-dev/holdfast/cluster/clustersim"
	clusterfault "github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/placement"
)

// scenario is a scripted simulation run. conditions are injected faults that a correct cluster must
// tolerate.
type scenario struct {
	name       string
	script     func(*simDriver) error
	conditions []clusterfault.Fault
}

func scenarios() []scenario {
	return []scenario{
		{"owner isolated", (*simDriver).isolateOwner, nil},
		{"delayed responses", (*simDriver).delayedResponses, nil},
		{"voter restart", (*simDriver).restartedVoter, nil},
		{"voter wiped", (*simDriver).wipedVoter, nil},
		{"rejected proposals", (*simDriver).concurrentWriters, []clusterfault.Fault{clusterfault.RejectProposals}},
		{"owner crash during chat", (*simDriver).chatOwnerCrash, nil},
		{"handover during chat", (*simDriver).chatHandover, nil},
		{"gateway crash during chat", (*simDriver).chatGatewayCrash, nil},
		{"owner and gateway crash", (*simDriver).ownerAndGatewayCrash, nil},
		{"owner crash between writes", (*simDriver).crashBetweenWrites, nil},
		{"crash during payments", (*simDriver).crashDuringPayments, nil},
		{"splits under load", (*simDriver).splitUnderLoad, nil},
		{"crashes during splits", (*simDriver).crashDuringSplits, nil},
		{"crashes during splits with short logs", (*simDriver).crashDuringSplits, []clusterfault.Fault{clusterfault.ShortLog}},
		{"fast failover", (*simDriver).fastFailover, nil},
		{"owner disk hang", (*simDriver).ownerDiskHang, nil},
		{"power loss during snapshot install", (*simDriver).snapshotPowerLoss, []clusterfault.Fault{clusterfault.ShortLog}},
	}
}

// seedsPerScenario scales the -seeds flag down for scenarios. Each scenario runs 1 +
// seeds/seedsPerScenario times.
const seedsPerScenario = 100

// A correct cluster passes every scenario.
func TestClusterScenarios(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("slow")
	}
	for _, sc := range scenarios() {
		t.Run(sc.name, func(t *testing.T) {
			t.Parallel()
			f := injectedBugs{cluster: sc.conditions}
			f.requireBuildTag(t)
			for seed := range uint64(1 + *simSeeds/seedsPerScenario) {
				reportRun(t, runScenario(t, seed, f, sc.script))
			}
		})
	}
}

// Scenarios drive a cluster directly into states that random faults rarely reach.

// objectLocation is an object's shard, its owner and the other nodes.
type objectLocation struct {
	object string
	shard  placement.ShardID
	owner  string
	others []string
}

// formAndLocate forms a cluster of three and locates an object.
func (p *simDriver) formAndLocate(object string) (objectLocation, error) {
	if err := p.sim.Form("a", "b", "c"); err != nil {
		return objectLocation{}, err
	}
	return p.locate(object)
}

// locate finds an object's current owner.
func (p *simDriver) locate(object string) (objectLocation, error) {
	class, name, _ := strings.Cut(object, "/")
	p.pick() // consumes a random number, so that known seeds still reproduce their runs
	ids, _ := p.sim.Node(p.sim.Up()[0]).Internals().Host.IDs(class)
	id, err := ids.Named(name)
	if err != nil {
		return objectLocation{}, err
	}
	loc := objectLocation{object: object, shard: placement.ShardID(shardOfObject(id))}
	err = p.sim.Eventually("an owner of "+object, 10*time.Second, func() error {
		if loc.owner = p.sim.OwnerOf(loc.shard); loc.owner == "" {
			return errors.New("no owner")
		}
		return nil
	})
	loc.others = slices.DeleteFunc([]string{"a", "b", "c"}, func(name string) bool { return name == loc.owner })
	return loc, err
}

// Client timing in scenarios.
const (
	scenarioThink   = 12 * time.Millisecond
	scenarioTimeout = 100 * time.Millisecond // short, so that clients quickly try the next owner
)

// readWorkload reads an object through one node.
func readWorkload(object, gateway string) workload {
	return workload{scenarioThink, scenarioTimeout, func(c *simClient) { c.do(gateway, object, opInput{verb: "get", key: "a"}) }}
}

// writeWorkload writes an object through the current gateways.
func writeWorkload(object string) workload {
	return workload{scenarioThink, scenarioTimeout, func(c *simClient) {
		if gateway := c.pickGateway(); gateway != "" {
			c.do(gateway, object, opInput{"put", "a", c.newValue()})
		}
	}}
}

// startReadersAndWriters reads an object through every node and writes it through gateways.
func (p *simDriver) startReadersAndWriters(object string, gateways ...string) {
	workloads := []workload{writeWorkload(object), writeWorkload(object), writeWorkload(object)}
	for _, gateway := range []string{"a", "b", "c"} {
		workloads = append(workloads, readWorkload(object, gateway))
	}
	p.load = p.sim.startLoad(gateways, workloads...)
}

// isolateOwner repeatedly isolates the owner under load.
func (p *simDriver) isolateOwner() error {
	loc, err := p.formAndLocate("Probe/0")
	if err != nil {
		return err
	}
	p.startReadersAndWriters(loc.object, "a", "b", "c")
	for range 6 {
		if loc, err = p.locate(loc.object); err != nil {
			return err
		}
		time.Sleep(p.between(100*time.Millisecond, 400*time.Millisecond))
		end := p.isolate(loc.owner)
		time.Sleep(p.between(1100*time.Millisecond, 1500*time.Millisecond))
		end()
	}
	return nil
}

// delayedResponses delays the traffic to the owner and then isolates the owner. The owner thus
// receives old responses while the other nodes elect a successor. Clients start writing only after
// the isolation, because pending writes would block reads.
func (p *simDriver) delayedResponses() error {
	const late = 440 * time.Millisecond
	loc, err := p.formAndLocate("Probe/0")
	if err != nil {
		return err
	}
	p.startReadersAndWriters(loc.object)
	for range 3 {
		if loc, err = p.locate(loc.object); err != nil {
			return err
		}
		p.logf("%s owns %s", loc.owner, loc.object)
		// The latency rises in two steps. A single step would leave a gap between two responses that
		// exceeds the heartbeat timeout, and the owner would step down before it is isolated.
		end := p.degradeLinks("has inbound latency", loc.owner, unchanged, func(w *clustersim.LinkConfig) { w.Delay = late / 2 })
		time.Sleep(late)
		p.setLinks(loc.owner, unchanged, func(w *clustersim.LinkConfig) { w.Delay = late })
		time.Sleep(p.between(600*time.Millisecond, time.Second))
		p.setLinks(loc.owner, cutOff, unchanged)
		time.Sleep(late - time.Millisecond)
		p.setLinks(loc.owner, cutOff, cutOff)
		// Wait for the successor, or the writes would be forwarded to the old owner and hang. A lease
		// that counts from the last response lasts for at least another 350 ms.
		time.Sleep(p.between(100*time.Millisecond, 200*time.Millisecond))
		p.logf("%s is cut off; writes go to the others", loc.owner)
		p.load.setGateways(loc.others...)
		time.Sleep(p.between(time.Second, 1200*time.Millisecond))
		p.load.setGateways()
		end()
		time.Sleep(time.Second)
	}
	return nil
}

// restartedVoter cuts one follower off from the leader, then isolates the leader and restarts the
// other follower. The leader's lease is then still valid, but neither follower remembers it.
func (p *simDriver) restartedVoter() error {
	loc, err := p.formAndLocate("Probe/0")
	if err != nil {
		return err
	}
	p.startReadersAndWriters(loc.object)
	for range 6 {
		if loc, err = p.locate(loc.object); err != nil {
			return err
		}
		candidate, voter := loc.others[0], loc.others[1]
		if p.chance(2) {
			candidate, voter = voter, candidate
		}
		p.logf("%s owns %s and cannot reach %s", loc.owner, loc.object, candidate)
		p.sim.Network.Cut(loc.owner, candidate, true)
		time.Sleep(p.between(900*time.Millisecond, 1800*time.Millisecond))
		p.setLinks(loc.owner, cutOff, cutOff)
		p.crash(voter, false)
		p.start(voter)
		p.load.setGateways(candidate)
		time.Sleep(p.between(1200*time.Millisecond, 1500*time.Millisecond))
		p.load.setGateways()
		if err := p.healAndSettle([]string{"a", "b", "c"}); err != nil {
			return err
		}
	}
	return nil
}

// wipedVoter commits writes on two replicas while the third is isolated. It then erases the data of
// one up-to-date replica and crashes the other.
func (p *simDriver) wipedVoter() error {
	loc, err := p.formAndLocate("Probe/0")
	if err != nil {
		return err
	}
	away, wiped := loc.others[0], loc.others[1] // never wipe node "a": it would bootstrap a new cluster
	p.startReadersAndWriters(loc.object, "a", "b", "c")
	time.Sleep(time.Second)
	p.logf("%s owns %s, %s is cut off", loc.owner, loc.object, away)
	p.setLinks(away, cutOff, cutOff)
	time.Sleep(2 * time.Second)
	p.logf("%s crashes, %s loses its replicas, %s is back", loc.owner, wiped, away)
	p.sim.Node(loc.owner).Crash(true)
	p.sim.Node(wiped).Crash(false)
	if err := wipe(p.sim.Node(wiped).Disk); err != nil {
		return err
	}
	p.sim.Heal()
	p.start(wiped)
	time.Sleep(6 * time.Second)
	p.start(loc.owner)
	time.Sleep(2 * time.Second)
	return nil
}

// wipe deletes the shard logs and states of a stopped node and keeps its identity.
func wipe(disk vfs.FS) error {
	for dir, keys := range map[string][2]string{"/data/log": {"g", "h"}, "/data/state": {"", "\xff\xff"}} {
		db, err := pebble.Open(dir, &pebble.Options{FS: disk, FormatMajorVersion: pebble.FormatNewest, Logger: quietPebble{}})
		if err != nil {
			return err
		}
		if err := errors.Join(db.DeleteRange([]byte(keys[0]), []byte(keys[1]), pebble.Sync), db.Close()); err != nil {
			return err
		}
	}
	return nil
}

type quietPebble struct{}

func (quietPebble) Infof(string, ...any)            {}
func (quietPebble) Errorf(string, ...any)           {}
func (quietPebble) Fatalf(text string, args ...any) { panic(fmt.Sprintf(text, args...)) }

// concurrentWriters keeps several log entries in flight.
func (p *simDriver) concurrentWriters() error {
	loc, err := p.formAndLocate("Probe/0")
	if err != nil {
		return err
	}
	const writers = 12
	var workloads []workload
	for range writers {
		workloads = append(workloads, writeWorkload(loc.object))
	}
	p.load = p.sim.startLoad([]string{"a", "b", "c"}, workloads...)
	time.Sleep(6 * time.Second)
	return nil
}
