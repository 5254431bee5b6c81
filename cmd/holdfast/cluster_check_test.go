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
	"github.com/holdfast-dev/holdfast/cluster/clustertest"
	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/placement"
)

// ownerless is how long a shard may be without an owner once a majority of its replicas
// hears each other: three heartbeat time-outs, for which cluster/group/DESIGN.md has the reason.
const ownerless = 3 * cluster.DefaultHeartbeatTimeout

// closing ends the faults and the load and returns what is wrong with the cluster.
func (s *simulation) closing(l *simLoad) error {
	s.Heal()
	for _, name := range s.Names() {
		if n := s.Node(name); n.Host() == nil {
			n.StartAsync()
		}
	}
	errs := []error{s.Eventually("majorities", s.Timeout(), s.quorate), s.reowned()}
	for _, name := range s.Names() {
		if err := s.Node(name).Wait(time.Minute); err != nil {
			errs = append(errs, fmt.Errorf("node %s: %w", name, err))
		}
	}
	time.Sleep(time.Second)
	errs = append(errs, l.stop(), s.lastLook(l))
	errs = append(errs, s.Eventually("equal replicas", 30*time.Second, s.equal), s.ledger.check(), s.watch.check())
	return errors.Join(errs...)
}

// quorate reports whether a majority of the replicas of each shard runs.
func (s *simulation) quorate() error {
	running := make(map[placement.ShardID]int)
	for _, name := range s.Up() {
		for _, shard := range s.Node(name).Internals().Cluster.Status().Shards {
			running[shard.Shard]++
		}
	}
	for shard := range placement.ShardID(clustertest.Shards) {
		if running[shard] <= placement.ReplicationFactor/2 {
			return fmt.Errorf("%d replicas of shard %d run", running[shard], shard)
		}
	}
	return nil
}

// reowned waits for owners of all shards and tells why one has none for too long.
func (s *simulation) reowned() error {
	began := time.Now()
	err := s.Eventually("owners of all shards", ownerless, s.Owned)
	if err == nil {
		s.t.Logf("all shards had owners after %v", time.Since(began))
		return nil
	}
	for shard := range placement.ShardID(clustertest.Shards) {
		if s.OwnerOf(shard) == "" {
			err = fmt.Errorf("%w\nshard %d:\n%s", err, shard, timeline(happenings(s.trace.String(), "", int(shard)), began.Add(-ownerless)))
		}
	}
	return err
}

// lastLook reads every object through every node, so that the ledger has what is
// left of each, and looks for alarms that did not ring.
func (s *simulation) lastLook(l *simLoad) error {
	time.Sleep(2 * alarmAfter)
	c := l.client(1000, habit{patience: simPatience})
	c.load = &simLoad{sim: s, ctx: s.t.Context()}
	defer c.http.CloseIdleConnections()
	var errs []error
	for _, door := range s.Up() {
		for i := range simObjects {
			errs = append(errs, c.look(door, fmt.Sprint("Counter/", i), ask{verb: "get"}),
				c.look(door, fmt.Sprint("EventStore/", i), ask{verb: "list"}))
			for _, key := range []string{"a", "b"} {
				errs = append(errs, c.look(door, fmt.Sprint("Probe/", i), ask{verb: "get", key: key}))
			}
		}
	}
	errs = append(errs, c.settle(s.Up()[0]), l.replays(c, s.Random), l.checkPairs(c), l.rooms(c))
	l.clear()
	for object, due := range l.alarms {
		errs = append(errs, s.Eventually("alarm of "+object, 10*time.Second, func() error {
			var answer probeAnswer
			if err := c.fetch(s.Up()[0], http.MethodGet, object+"/rang", "", &answer); err != nil {
				return err
			}
			if answer.Pending || answer.Due < due {
				return fmt.Errorf("due at %d, the last that rang was due at %d", due, answer.Due)
			}
			return nil
		}))
	}
	return errors.Join(errs...)
}

// look reads through a node. It may be refused now and then, and not for long.
func (c *simClient) look(door, object string, a ask) error {
	return c.load.sim.Eventually("read "+object+" through "+door, 5*time.Second, func() error {
		if f := c.do(door, object, a); f != fateKnown {
			return fmt.Errorf("fate %v", f)
		}
		return nil
	})
}

// settle tells the ledger what each object that keeps its history has in the end.
func (c *simClient) settle(door string) error {
	var errs []error
	for i := range simObjects {
		var probe probeAnswer
		object := fmt.Sprint("Probe/", i)
		errs = append(errs, c.fetch(door, http.MethodGet, object+"/history", "", &probe))
		errs = append(errs, c.load.sim.ledger.settle(object, probe.Values))

		object = fmt.Sprint("EventStore/", i)
		log, err := c.call(door, object, ask{verb: "list"})
		errs = append(errs, err, c.load.sim.ledger.settle(object, strings.Fields(log.text)))
	}
	return errors.Join(errs...)
}

// equal reports whether all replicas of each shard are at one index with one state,
// and no node has anything of a shard that it holds no replica of.
func (s *simulation) equal() error {
	if err := s.sameIndexes(); err != nil {
		return err // to read all that they have costs more than all else here
	}
	for shard := range placement.ShardID(clustertest.Shards) {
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
				return fmt.Errorf("%s: shard %d has another state at index %d than another replica", name, shard, state.index)
			}
		}
		if first == nil {
			return fmt.Errorf("shard %d is nowhere", shard)
		}
	}
	return nil
}

// sameIndexes reports whether all replicas of each shard are at one index.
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

// replicaState is what a node has of a shard.
type replicaState struct {
	index uint64
	sum   [sha256.Size]byte
}

// replicaStateOf returns nil if the node holds no replica of the shard.
func replicaStateOf(n clustertest.Internals, shard placement.ShardID) (*replicaState, error) {
	at := slices.IndexFunc(n.Cluster.Status().Shards, func(st group.Status) bool { return st.Shard == shard })
	index, _, err := n.Store.Position(uint32(shard))
	if err != nil || at < 0 {
		if index > 0 {
			err = errors.New("there is state without a replica")
		}
		return nil, err
	}
	picture, err := n.Store.Snapshot(uint32(shard))
	if err != nil {
		return nil, err
	}
	hash := sha256.New()
	_, err = picture.WriteTo(hash)
	state := &replicaState{index: index, sum: [sha256.Size]byte(hash.Sum(nil))}
	return state, errors.Join(err, picture.Close())
}
