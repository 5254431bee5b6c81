package main

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/cluster/clustersim"
	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/placement"
)

// maxOwnerless is how long a shard may lack an owner once a quorum is connected. See
// cluster/group/DESIGN.md.
const maxOwnerless = 3 * cluster.DefaultHeartbeatTimeout

// finish heals all faults, stops the load and runs the final checks.
func (s *simulation) finish(l *simLoad) error {
	s.Heal()
	for _, name := range s.Names() {
		if n := s.Node(name); n.Host() == nil {
			n.StartAsync()
		}
	}
	errs := []error{s.Eventually("quorums", s.Timeout(), s.checkQuorums), s.awaitOwners()}
	for _, name := range s.Names() {
		if err := s.Node(name).Wait(time.Minute); err != nil {
			errs = append(errs, fmt.Errorf("node %s: %w", name, err))
		}
	}
	errs = append(errs, s.Eventually("the end of all splits", time.Minute, s.checkSplitsDone))
	time.Sleep(time.Second)
	errs = append(errs, l.stop(), s.finalReads(l))
	errs = append(errs, s.Eventually("equal replicas", 30*time.Second, s.checkReplicasEqual), s.history.check(), s.watch.check())
	return errors.Join(errs...)
}

func (s *simulation) checkSplitsDone() error {
	for _, name := range s.Up() {
		if status := s.Node(name).Internals().Cluster.Status(); status.Total < status.Wanted {
			return fmt.Errorf("%s knows of %d of %d shards", name, status.Total, status.Wanted)
		}
	}
	return nil
}

// checkQuorums checks that a quorum of each shard's replicas is running.
func (s *simulation) checkQuorums() error {
	running := make(map[placement.ShardID]int)
	for _, name := range s.Up() {
		for _, shard := range s.Node(name).Internals().Cluster.Status().Shards {
			running[shard.Shard]++
		}
	}
	for shard := range placement.ShardID(s.ShardCount()) {
		if running[shard] <= placement.ReplicationFactor/2 {
			return fmt.Errorf("%d replicas of shard %d run", running[shard], shard)
		}
	}
	return nil
}

// awaitOwners waits until all shards have owners. The error includes a timeline of each ownerless
// shard.
func (s *simulation) awaitOwners() error {
	began := time.Now()
	err := s.Eventually("owners of all shards", maxOwnerless, s.Owned)
	if err == nil {
		s.t.Logf("all shards had owners after %v", time.Since(began))
		return nil
	}
	for shard := range placement.ShardID(s.ShardCount()) {
		if s.OwnerOf(shard) == "" {
			err = fmt.Errorf("%w\nshard %d:\n%s", err, shard, timeline(parseTimeline(s.trace.String(), "", int(shard)), began.Add(-maxOwnerless)))
		}
	}
	return err
}

// finalReads reads every object through every node and records the reads in the history. It also
// checks idempotency keys, rooms, wallets and alarms.
func (s *simulation) finalReads(l *simLoad) error {
	time.Sleep(2 * alarmAfter)
	c := l.client(1000, workload{timeout: simTimeout})
	c.load = &simLoad{sim: s, ctx: s.t.Context()}
	defer c.http.CloseIdleConnections()
	var errs []error
	for _, gateway := range s.Up() {
		for i := range simObjects {
			errs = append(errs, c.readWithRetry(gateway, fmt.Sprint("Counter/", i), opInput{verb: "get"}),
				c.readWithRetry(gateway, fmt.Sprint("EventStore/", i), opInput{verb: "list"}))
			for _, key := range []string{"a", "b"} {
				errs = append(errs, c.readWithRetry(gateway, fmt.Sprint("Probe/", i), opInput{verb: "get", key: key}))
			}
		}
	}
	errs = append(errs, c.resolveUnknown(s.Up()[0]), l.checkReplays(c, s.Random), l.checkTwoSteps(c), l.checkRooms(c), l.checkWallets(c))
	l.closeSockets()
	for object, due := range l.alarms {
		errs = append(errs, s.Eventually("alarm of "+object, 10*time.Second, func() error {
			var result probeResponse
			if err := c.fetch(s.Up()[0], http.MethodGet, object+"/fired", "", &result); err != nil {
				return err
			}
			if result.Pending || result.Due < due {
				return fmt.Errorf("due at %d, but the last alarm that fired was due at %d", due, result.Due)
			}
			return nil
		}))
	}
	return errors.Join(errs...)
}

// readWithRetry reads through a node and tolerates brief failures.
func (c *simClient) readWithRetry(gateway, object string, a opInput) error {
	return c.load.sim.Eventually("read "+object+" through "+gateway, 5*time.Second, func() error {
		if f := c.do(gateway, object, a); f != outcomeOK {
			return fmt.Errorf("outcome %v", f)
		}
		return nil
	})
}

// resolveUnknown reads the objects' write logs to determine which writes with an unknown outcome
// were applied.
func (c *simClient) resolveUnknown(gateway string) error {
	var errs []error
	for i := range simObjects {
		var probe probeResponse
		object := fmt.Sprint("Probe/", i)
		errs = append(errs, c.fetch(gateway, http.MethodGet, object+"/history", "", &probe))
		errs = append(errs, c.load.sim.history.resolveUnknown(object, probe.Values))

		object = fmt.Sprint("EventStore/", i)
		log, err := c.execute(gateway, object, opInput{verb: "list"})
		errs = append(errs, err, c.load.sim.history.resolveUnknown(object, strings.Fields(log.text)))
	}
	return errors.Join(errs...)
}

// checkReplicasEqual checks that all replicas of a shard have the same applied index and state. It
// also checks that no node keeps data of a shard that it does not replicate.
func (s *simulation) checkReplicasEqual() error {
	if err := s.sameIndexes(); err != nil {
		return err // skip the expensive hashing until the indexes match
	}
	for shard := range placement.ShardID(s.ShardCount()) {
		var first *replicaState
		for _, name := range s.Up() {
			state, err := replicaStateOf(s.Node(name).Internals(), shard)
			switch {
			case err != nil:
				return fmt.Errorf("%s: shard %d: %w", name, shard, err)
			case state == nil:
				continue
			case first == nil:
				first = state
			case first.index != state.index:
				return fmt.Errorf("%s: shard %d is at index %d, another replica at %d", name, shard, state.index, first.index)
			case first.sum != state.sum:
				return fmt.Errorf("%s: shard %d differs from another replica at index %d", name, shard, state.index)
			}
		}
		if first == nil {
			return fmt.Errorf("shard %d has no replica", shard)
		}
	}
	return nil
}

// sameIndexes returns an error unless all replicas of each shard have applied the same log index.
func (s *simulation) sameIndexes() error {
	at := make(map[placement.ShardID]uint64)
	for _, name := range s.Up() {
		parts := s.Node(name).Internals()
		for _, st := range parts.Cluster.Status().Shards {
			index, _, err := parts.Store.Position(uint32(st.Shard))
			if err != nil {
				return err
			}
			if first, ok := at[st.Shard]; ok && first != index {
				return fmt.Errorf("%s: shard %d is at index %d, another replica at %d", name, st.Shard, index, first)
			}
			at[st.Shard] = index
		}
	}
	return nil
}

// replicaState is a replica's applied index and state hash.
type replicaState struct {
	index uint64
	sum   [sha256.Size]byte
}

// replicaStateOf returns nil if the node holds no replica of the shard.
func replicaStateOf(n clustersim.Internals, shard placement.ShardID) (*replicaState, error) {
	at := slices.IndexFunc(n.Cluster.Status().Shards, func(st group.Status) bool { return st.Shard == shard })
	index, _, err := n.Store.Position(uint32(shard))
	if err != nil || at < 0 {
		if index > 0 {
			err = errors.New("there is state without a replica")
		}
		return nil, err
	}
	snapshot, err := n.Store.Snapshot(uint32(shard))
	if err != nil {
		return nil, err
	}
	hash := sha256.New()
	_, err = snapshot.WriteTo(hash)
	state := &replicaState{index: index, sum: [sha256.Size]byte(hash.Sum(nil))}
	return state, errors.Join(err, snapshot.Close())
}
