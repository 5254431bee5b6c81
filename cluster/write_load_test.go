package cluster

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/placement"
)

// writeLoad runs one sequential writer per shard and records the outcomes.
type writeLoad struct {
	cluster *testCluster
	stop    chan struct{}
	stopped sync.Once
	running sync.WaitGroup

	mu       sync.Mutex // guards the following fields
	nodes    map[string]*testNode
	acked    map[placement.ShardID][]string
	unknown  []string
	failures []error
}

func (m *testCluster) startLoad(nodes ...*clusterNode) *writeLoad {
	tr := &writeLoad{
		cluster: m, stop: make(chan struct{}), nodes: make(map[string]*testNode), acked: make(map[placement.ShardID][]string),
	}
	for _, n := range nodes {
		tr.add(n)
	}
	for shard := range placement.ShardID(m.shards) {
		tr.running.Go(func() { tr.write(shard) })
	}
	m.load = tr
	return tr
}

func (l *writeLoad) add(n *clusterNode) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.nodes[n.name] = n.testNode
}

// remove stops sending writes to a node so that it can be stopped.
func (l *writeLoad) remove(n *clusterNode) {
	l.mu.Lock()
	delete(l.nodes, n.name)
	l.mu.Unlock()
	time.Sleep(time.Second) // let writes in flight finish
}

func (l *writeLoad) write(shard placement.ShardID) {
	for i := 0; ; i++ {
		if waitFor(l.stop, 50*time.Millisecond) {
			return
		}
		batch := fmt.Sprintf("%d-%d", shard, i)
		err := l.try(shard, batch)
		l.mu.Lock()
		switch {
		case err == nil:
			l.acked[shard] = append(l.acked[shard], batch)
		case errors.Is(err, group.ErrUnknown):
			l.unknown = append(l.unknown, batch)
		default:
			l.failures = append(l.failures, err)
		}
		l.mu.Unlock()
	}
}

// waitFor reports whether c is closed within limit.
func waitFor(c <-chan struct{}, limit time.Duration) bool {
	timer := time.NewTimer(limit)
	defer timer.Stop()
	select {
	case <-c:
		return true
	case <-timer.C:
		return false
	}
}

// findOwner asks one of the nodes for the shard's owner.
func (l *writeLoad) findOwner(shard placement.ShardID, try int) (owner *testNode, changed <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var names []string
	for name := range l.nodes {
		names = append(names, name)
	}
	slices.Sort(names)
	gateway := l.nodes[names[(int(shard)+try)%len(names)]]
	now := gateway.Owners().Of(shard)
	return l.nodes[now.Node], now.Changed
}

// try retries a batch on the presumed owner as long as it is rejected.
func (l *writeLoad) try(shard placement.ShardID, batch string) error {
	deadline := time.Now().Add(10 * time.Second)
	err := group.ErrNotOwner
	for i := 0; time.Now().Before(deadline); i++ {
		owner, changed := l.findOwner(shard, i/20)
		if owner != nil {
			if err = owner.write(shard, batch); !errors.Is(err, group.ErrRejected) {
				return err
			}
		}
		waitFor(changed, 25*time.Millisecond)
	}
	return fmt.Errorf("shard %d rejects %q for 10 s, at %v: %w", shard, batch, time.Since(l.cluster.start), err)
}

func (l *writeLoad) halt() {
	l.stopped.Do(func() { close(l.stop) })
	l.running.Wait()
}

// stopAndCheck stops the writers and compares their acknowledged writes with every replica.
func (l *writeLoad) stopAndCheck(mayBeUnknown bool) {
	t, m := l.cluster.t, l.cluster
	t.Helper()
	l.halt()
	for i, err := range l.failures {
		if i < 5 {
			t.Error(err)
		}
	}
	if len(l.unknown) > 0 && !mayBeUnknown {
		t.Errorf("%d writes have an unknown outcome, %v", len(l.unknown), l.unknown[0])
	}
	for shard := range placement.ShardID(m.shards) {
		if len(l.acked[shard]) == 0 {
			t.Errorf("shard %d: nothing was written", shard)
		}
		m.eventually(fmt.Sprintf("equal replicas of shard %d", shard), time.Minute,
			func() error { return m.sameState(shard, l.acked[shard], l.unknown) })
	}
}

// sameState checks that all replicas are equal and hold the wanted batches in order. They may also
// hold batches whose outcome is unknown. No other node may have data of the shard.
func (m *testCluster) sameState(shard placement.ShardID, want, unknown []string) error {
	var first []string
	holders := 0
	for _, n := range m.up() {
		got, err := n.state.List(uint32(shard))
		if err != nil {
			return err
		}
		if n.replicas.get(shard) == nil {
			if len(got) > 0 {
				return fmt.Errorf("%s holds no replica of shard %d and has %d batches of it", n.name, shard, len(got))
			}
			continue
		}
		if holders++; holders == 1 {
			first = got
		}
		if !slices.Equal(got, first) {
			return fmt.Errorf("%s has %d batches of shard %d, another replica has %d", n.name, len(got), shard, len(first))
		}
		sure := slices.DeleteFunc(slices.Clone(got), func(b string) bool { return slices.Contains(unknown, b) })
		if !slices.Equal(sure, want) {
			return fmt.Errorf("%s has %d batches of shard %d, want %d", n.name, len(sure), shard, len(want))
		}
	}
	if holders == 0 {
		return fmt.Errorf("shard %d is nowhere", shard)
	}
	return nil
}
