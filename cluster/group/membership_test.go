package group

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/fault"
)

// An owner rejects a change that is based on an outdated epoch, configuration or rebalancer round.
func TestStaleChangesAreRejected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := startShard(t, 3, 3, fault.Set{})
		defer q.close()
		at, _ := q.owner(-1)
		g, ctx := q.nodes[at].group.Load(), context.Background()
		other := q.nodes[(at+1)%3].id.ServerID()
		report := func(l RebalanceRound) MembershipChange {
			t.Helper()
			r, ok := g.Report(ctx, l)
			if !ok || r.Busy {
				t.Fatalf("report at round %v = %+v, %v", l, r, ok)
			}
			return MembershipChange{Kind: stepDemote, Replica: other, Ownership: r.Ownership, Configuration: r.Configuration, Round: l}
		}
		first := report(RebalanceRound{Term: 3, Number: 1})
		second := report(RebalanceRound{Term: 3, Number: 2})
		if err := g.Change(ctx, first); !errors.Is(err, errStaleRound) {
			t.Errorf("change from the previous round = %v, want errStaleRound", err)
		}
		third := report(RebalanceRound{Term: 4, Number: 1})
		if err := g.Change(ctx, second); !errors.Is(err, errStaleRound) {
			t.Errorf("change of the control leader before = %v, want errStaleRound", err)
		}
		if _, ok := g.Report(ctx, RebalanceRound{Term: 3, Number: 9}); ok {
			t.Error("report to a control leader that was replaced = ok")
		}
		if err := q.nodes[(at+2)%3].group.Load().Change(ctx, third); !errors.Is(err, ErrNotOwner) {
			t.Errorf("change at a follower = %v, want ErrNotOwner", err)
		}
		if err := g.Change(ctx, third); err != nil {
			t.Errorf("change of the newest round = %v", err)
		}
		third.Kind = stepPromote
		if err := g.Change(ctx, third); err == nil {
			t.Error("change for the configuration before = nil, want an error")
		}
		fourth := report(RebalanceRound{Term: 4, Number: 2})
		fourth.Kind = stepPromote
		fourth.Ownership--
		if err := g.Change(ctx, fourth); !errors.Is(err, ErrNotOwner) {
			t.Errorf("change of an earlier ownership = %v, want ErrNotOwner", err)
		}
		fourth.Ownership++
		if err := g.Change(ctx, fourth); err != nil {
			t.Errorf("change of this ownership = %v", err)
		}
	})
}

// A control leader decides to add a replica, then hangs. The next leader sees that the replica is
// not in the Raft group and deletes it. The delayed change must not add the deleted replica to the
// group.
func TestDelayedAddIsRejected(t *testing.T) { lateAdd(t, fault.Set{}) }

func TestDelayedAddDetectsInjectedBug(t *testing.T) {
	needsFaults(t)
	lateAdd(t, fault.Of(fault.AcceptStaleRound))
}

func lateAdd(t *testing.T, f fault.Set) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		q := startShard(t, 3, 2, f)
		defer q.close()
		at, _ := q.owner(-1)
		g, ctx := q.nodes[at].group.Load(), context.Background()
		r, _ := g.Report(ctx, RebalanceRound{Term: 1, Number: 1})
		late := MembershipChange{
			Kind: stepAdd, Replica: q.nodes[2].id.ServerID(), Ownership: r.Ownership, Configuration: r.Configuration,
			Round: RebalanceRound{Term: 1, Number: 1},
		}
		if r, ok := g.Report(ctx, RebalanceRound{Term: 2, Number: 1}); !ok || len(r.Replicas) != 2 {
			t.Fatalf("report to the next control leader = %+v, %v", r, ok)
		}
		err := g.Change(ctx, late)
		after, _ := g.Report(ctx, RebalanceRound{})
		if harm := len(after.Replicas) != 2; harm != f.Has(fault.AcceptStaleRound) || (err == nil) != f.Has(fault.AcceptStaleRound) {
			t.Errorf("with %+v the late step gives %v and %d replicas", f, err, len(after.Replicas))
		}
	})
}

// A pending change marks the report as busy, so that no decision uses the old configuration.
func TestReportDuringChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := startShard(t, 3, 3, fault.Set{})
		defer q.close()
		at, _ := q.owner(-1)
		g, ctx := q.nodes[at].group.Load(), context.Background()
		first := RebalanceRound{Term: 1, Number: 1}
		r, _ := g.Report(ctx, first)
		c := MembershipChange{
			Kind: stepDemote, Replica: q.nodes[(at+1)%3].id.ServerID(), Ownership: r.Ownership,
			Configuration: r.Configuration, Round: first,
		}
		if err := g.changes.begin(c); err != nil {
			t.Fatal(err)
		}
		if r, ok := g.Report(ctx, RebalanceRound{Term: 2, Number: 1}); !ok || !r.Busy {
			t.Errorf("report while a change is being made = %+v, %v, want busy", r, ok)
		}
		g.changes.end()
		if r, ok := g.Report(ctx, RebalanceRound{Term: 2, Number: 2}); !ok || r.Busy {
			t.Errorf("report after the change = %+v, %v, want not busy", r, ok)
		}
	})
}

func TestChangeGuard(t *testing.T) {
	var epoch uint64
	c := &staleChangeGuard{owned: func() (uint64, error) {
		if epoch == 0 {
			return 0, ErrNotOwner
		}
		return epoch, nil
	}}
	if _, _, ok := c.report(RebalanceRound{Term: 1, Number: 1}); ok {
		t.Error("report of a replica that owns nothing = ok")
	}
	epoch = 9
	first, second := RebalanceRound{Term: 1, Number: 1}, RebalanceRound{Term: 2, Number: 1}
	if own, busy, ok := c.report(first); own != 9 || busy || !ok {
		t.Errorf("report = %d, busy %v, %v, want 9", own, busy, ok)
	}
	if err := c.begin(MembershipChange{Ownership: 9, Round: first}); err != nil {
		t.Errorf("begin for the latest round = %v", err)
	}
	if _, busy, ok := c.report(second); !busy || !ok {
		t.Errorf("report while a change is made = busy %v, %v, want busy", busy, ok)
	}
	c.end()
	if _, _, ok := c.report(first); ok {
		t.Error("report to an earlier control leader = ok")
	}
	if _, busy, ok := c.report(RebalanceRound{}); busy || !ok {
		t.Errorf("read-only report = busy %v, %v, want ok", busy, ok)
	}
	if err := c.begin(MembershipChange{Ownership: 9, Round: first}); !errors.Is(err, errStaleRound) {
		t.Errorf("begin for an earlier round = %v, want errStaleRound", err)
	}
	epoch = 12
	if err := c.begin(MembershipChange{Ownership: 9, Round: second}); !errors.Is(err, ErrNotOwner) {
		t.Errorf("begin of an earlier ownership = %v, want ErrNotOwner", err)
	}
}

// Replayed configurations are ignored, and the callback fires when there are other voters.
func TestMembership(t *testing.T) {
	notified := 0
	m := newMembership("me", func() { notified++ })
	alone := raft.Configuration{Servers: []raft.Server{{ID: "me"}}}
	two := raft.Configuration{Servers: []raft.Server{{ID: "me"}, {ID: "other"}}}
	m.update(alone, 1)
	if !m.current().Alone || notified != 0 {
		t.Errorf("alone = %v, notified %d times, want alone", m.current().Alone, notified)
	}
	m.update(two, 5)
	m.update(alone, 1)
	if now := m.current(); now.Alone || !now.Peers || now.Index != 5 || notified != 1 {
		t.Errorf("now = %+v, notified %d times, want the newer one, and once", now, notified)
	}
}

// A replica's failure wakes those waiting for it to be ready. Marking it ready afterwards is
// harmless.
func TestHealth(t *testing.T) {
	h := newReplicaHealth()
	if h.failed() != nil {
		t.Errorf("a new replica has stopped by %v", h.failed())
	}
	broken := errors.New("broken")
	h.fail(broken)
	h.markReady()
	<-h.ready
	if !errors.Is(h.failed(), broken) {
		t.Errorf("failed = %v, want the cause", h.failed())
	}
}
