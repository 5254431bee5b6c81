package cluster

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
	"github.com/holdfast-dev/holdfast/placement"
)

// localReplicaSet holds the local shard replicas and the errors of replicas that could not be opened.
type localReplicaSet struct {
	groups [placement.MaxShards]atomic.Pointer[group.Group] // by shard; nil if not open
	used   atomic.Int64                                     // no higher shard has ever been open

	setAside  atomic.Int64                     // copies in the set-aside directory
	differing [placement.MaxShards]atomic.Bool // by shard: the last Verify of this node ended with VerifyDifferent

	mu     sync.Mutex // guards the following field
	failed map[placement.ShardID]failedReplica
}

// failedReplica is a replica that could not be opened or has diverged. It is not retried until the
// next restart.
type failedReplica struct {
	number   uint64
	err      error // ErrDataLoss if acknowledged writes are missing
	setAside bool  // the replica has diverged, and its data has been copied
}

// lost reports whether the replica's data is unusable, so that the replica must be replaced.
func (f failedReplica) lost() bool { return f.setAside || errors.Is(f.err, codec.ErrDataLoss) }

// needsCopy reports whether the replica has diverged and must be set aside.
func (f failedReplica) needsCopy() bool { return errors.Is(f.err, ErrDiverged) && !f.setAside }

func newReplicaSet() *localReplicaSet {
	return &localReplicaSet{failed: make(map[placement.ShardID]failedReplica)}
}

func (r *localReplicaSet) add(shard placement.ShardID, g *group.Group) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.used.Store(max(r.used.Load(), int64(shard)))
	r.groups[shard].Store(g)
}

func (r *localReplicaSet) get(shard placement.ShardID) *group.Group {
	if r == nil || int64(shard) >= int64(len(r.groups)) {
		return nil
	}
	return r.groups[shard].Load()
}

func (r *localReplicaSet) all() []*group.Group {
	var groups []*group.Group
	for i := range r.used.Load() + 1 {
		if g := r.groups[i].Load(); g != nil {
			groups = append(groups, g)
		}
	}
	return groups
}

func (r *localReplicaSet) markFailed(shard placement.ShardID, number uint64, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failed[shard] = failedReplica{number: number, err: err}
}

func (r *localReplicaSet) markSetAside(shard placement.ShardID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f := r.failed[shard]
	f.setAside = true
	r.failed[shard] = f
}

// forgetFailure drops the record of a failed replica, unless it has the given number.
func (r *localReplicaSet) forgetFailure(shard placement.ShardID, except uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.failed[shard].number != except {
		delete(r.failed, shard)
	}
}

// failure returns the shard's failed replica, or the zero value.
func (r *localReplicaSet) failure(shard placement.ShardID) failedReplica {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.failed[shard]
}

// lost returns the replicas that lost acknowledged writes or were set aside. The rebalancer replaces them.
func (r *localReplicaSet) lost() (keys []table.ReplicaKey) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for shard, f := range r.failed {
		if f.lost() {
			keys = append(keys, table.ReplicaKey{Shard: shard, Number: f.number})
		}
	}
	return keys
}

// stopped returns the replicas whose state machine failed. Their logs are intact.
func (r *localReplicaSet) stopped() (keys []table.ReplicaKey) {
	for _, g := range r.all() {
		if g.Failed() != nil {
			keys = append(keys, table.ReplicaKey{Shard: g.Shard(), Number: g.ID().Number})
		}
	}
	return keys
}

// reports returns a report for each local replica that owns its shard or knows no leader.
func (r *localReplicaSet) reports(ctx context.Context, at group.RebalanceRound) []group.MembershipReport {
	groups := r.all()
	all := make([]group.MembershipReport, len(groups))
	known := make([]bool, len(groups))
	var wg sync.WaitGroup
	for i, g := range groups {
		if _, err := g.Ownership(); err != nil {
			all[i], known[i] = g.LeaderlessReport()
			continue
		}
		wg.Go(func() { all[i], known[i] = g.Report(ctx, at) })
	}
	wg.Wait()
	var reports []group.MembershipReport
	for i, report := range all {
		if known[i] {
			reports = append(reports, report)
		}
	}
	return reports
}

// change executes a rebalancing step on a shard that this node owns.
func (r *localReplicaSet) change(ctx context.Context, c group.MembershipChange) error {
	g := r.get(c.Shard)
	if g == nil {
		return group.ErrNotOwner
	}
	return g.Change(ctx, c)
}

func (r *localReplicaSet) close() {
	var closing sync.WaitGroup
	for _, g := range r.all() {
		closing.Go(g.Close)
	}
	closing.Wait()
}

func (r *localReplicaSet) handOverAll(ctx context.Context) error {
	groups := r.all()
	errs := make([]error, len(groups))
	var wg sync.WaitGroup
	for i, g := range groups {
		wg.Go(func() { errs[i] = g.HandOverToAny(ctx) })
	}
	wg.Wait()
	return errors.Join(errs...)
}
