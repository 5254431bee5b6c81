package cluster

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/internal/gossip"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
	"github.com/holdfast-dev/holdfast/placement"
)

func TestPeersExcludesJoiningNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestCluster(t)
		defer m.close()
		a := m.run("a", Network{})
		m.links.Cut("b", "a", true) // b can gossip but cannot send its join request
		b := m.startAsync("b", Network{Join: []string{a.address()}})
		isB := func(m gossip.Member) bool { return m.Node == "b" && m.Alive }
		m.eventually("a has heard of b", time.Minute, func() error {
			if !slices.ContainsFunc(a.peers.members.All(), isB) {
				return errors.New("it has not")
			}
			return nil
		})
		if others := a.Peers(); len(others) > 0 {
			t.Errorf("Peers while b waits to join = %v, want none", others)
		}
		m.links.Cut("b", "a", false)
		if err := b.wait(); err != nil {
			t.Fatal(err)
		}
		m.eventually("b is a peer", time.Minute, func() error {
			if !slices.ContainsFunc(a.Peers(), isB) {
				return errors.New("it is not")
			}
			return nil
		})
	})
}

// Requests and sockets that wait for an owner must not depend on gossip to notice a handover.
func TestReplicasAnnounceNewLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestCluster(t)
		defer m.close()
		m.formThree()
		m.eventually("owners are settled", time.Minute, m.checkPreferredOwners)
		time.Sleep(time.Minute) // until the last hint has been gossiped
		owner := m.nodes[m.nodes["a"].Owners().Of(0).Node]
		others := slices.DeleteFunc(m.up(), func(n *clusterNode) bool { return n == owner })
		successor, bystander := others[0], others[1]
		m.gossip.Cut(bystander.endpoint, owner.endpoint, true)
		m.gossip.Cut(bystander.endpoint, successor.endpoint, true)
		changed := bystander.Owners().Of(0).Changed
		if err := owner.HandOver(t.Context(), 0, successor.name); err != nil {
			t.Fatal(err)
		}
		select {
		case <-changed:
		case <-time.After(20 * time.Millisecond):
			t.Fatal("the third replica has not reported a change")
		}
		if got := bystander.Owners().Of(0).Node; got != successor.name {
			t.Errorf("owner = %q, want %q", got, successor.name)
		}
	})
}

// Without a local replica, OwnerLocator uses owner hints and falls back to the cluster table.
func TestOwnersGuess(t *testing.T) {
	newest := &table.Table{Shards: []table.Shard{{Wanted: []string{"a", "b", "c"}}, {Wanted: []string{"b"}}}}
	o := newOwners("a", func() int { return 3 }, func(placement.ShardID) {})
	o.attach(newReplicaSet(), func() *table.Table { return newest }, func(node string) (string, bool) { return node + ":1", node != "c" })
	if got := o.Of(0); got.Node != "b" || got.Address != "b:1" || got.Local {
		t.Errorf("Of a shard of which nothing is known = %+v, want the next holder", got)
	}
	changed := o.Of(1).Changed
	o.Learn(gossip.OwnerHint{Shard: 1, Node: "d", Ownership: 7})
	select {
	case <-changed:
	default:
		t.Error("a new hint did not close Changed")
	}
	if got := o.Of(1); got.Node != "d" {
		t.Errorf("Of a shard with a hint = %+v, want d", got)
	}
	o.Learn(gossip.OwnerHint{Shard: 0, Node: "c", Ownership: 1})
	if got := o.Of(0); got.Node != "" {
		t.Errorf("Of a shard whose owner is not there = %+v, want none", got)
	}
	o.Learn(gossip.OwnerHint{Shard: 9, Node: "d", Ownership: 7})
	if _, ok := o.Hint(9); ok {
		t.Error("a hint for an invalid shard was stored")
	}
}
