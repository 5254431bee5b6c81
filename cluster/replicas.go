package cluster

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/placement"
)

// replicas are this node's replicas of shards, and what is known of those that could not
// be opened.
type replicas struct {
	groups []atomic.Pointer[group.Group] // by shard; nil until the replica has started. Fixed after Open

	mu     sync.Mutex // guards the following field
	failed map[placement.ShardID]failedReplica
}

// failedReplica is one that could not be opened. It is not tried again in this
// life of the process.
type failedReplica struct {
	number uint64
	err    error // ErrDataLoss: what it had acknowledged is missing
}

func newReplicas(shards int) *replicas {
	return &replicas{groups: make([]atomic.Pointer[group.Group], shards), failed: make(map[placement.ShardID]failedReplica)}
}

// of returns the replica of a shard, or nil.
func (r *replicas) of(shard placement.ShardID) *group.Group {
	if r == nil || int64(shard) >= int64(len(r.groups)) {
		return nil
	}
	return r.groups[shard].Load()
}

// all returns the replicas as they are now.
func (r *replicas) all() []*group.Group {
	groups := make([]*group.Group, 0, len(r.groups))
	for i := range r.groups {
		if g := r.groups[i].Load(); g != nil {
			groups = append(groups, g)
		}
	}
	return groups
}

// fail notes that a replica could not be opened.
func (r *replicas) fail(shard placement.ShardID, number uint64, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failed[shard] = failedReplica{number: number, err: err}
}

// failure returns the replica of the shard that could not be opened; its number is 0
// if there is none.
func (r *replicas) failure(shard placement.ShardID) failedReplica {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.failed[shard]
}

// lost returns the numbers of the replicas of which acknowledged writes are missing. They
// are no good any more, and others have what they lack: the control leader has them
// replaced.
func (r *replicas) lost() []uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	var numbers []uint64
	for _, f := range r.failed {
		if errors.Is(f.err, codec.ErrDataLoss) {
			numbers = append(numbers, f.number)
		}
	}
	return numbers
}

// stopped returns the numbers of the replicas that take part no more
// until an operator has looked at them. Their logs are sound.
func (r *replicas) stopped() []uint64 {
	var numbers []uint64
	for _, g := range r.all() {
		if g.Failed() != nil {
			numbers = append(numbers, g.ID().Number)
		}
	}
	return numbers
}

// reports returns, at that look, what is known about the shards that this node owns, and
// about those that it holds and of which it knows no leader.
func (r *replicas) reports(ctx context.Context, at group.Look) []group.Report {
	all := make([]group.Report, len(r.groups))
	known := make([]bool, len(r.groups))
	var asking sync.WaitGroup
	for i := range r.groups {
		g := r.groups[i].Load()
		if g == nil {
			continue
		}
		if _, err := g.Ownership(); err != nil {
			all[i], known[i] = g.Orphaned()
			continue
		}
		asking.Go(func() { all[i], known[i] = g.Report(ctx, at) })
	}
	asking.Wait()
	var reports []group.Report
	for i, report := range all {
		if known[i] {
			reports = append(reports, report)
		}
	}
	return reports
}

// change makes a step of a shard that this node owns.
func (r *replicas) change(ctx context.Context, c group.Change) error {
	g := r.of(c.Shard)
	if g == nil {
		return group.ErrNotOwner
	}
	return g.Change(ctx, c)
}

// giveAway hands all shards over that this node owns.
func (r *replicas) giveAway(ctx context.Context) error {
	return r.each(func(g *group.Group) error { return g.GiveAway(ctx) })
}

// close stops all replicas.
func (r *replicas) close() {
	var closing sync.WaitGroup
	for _, g := range r.all() {
		closing.Go(g.Close)
	}
	closing.Wait()
}

// each does something with all replicas at the same time.
func (r *replicas) each(do func(*group.Group) error) error {
	groups := r.all()
	errs := make([]error, len(groups))
	var doing sync.WaitGroup
	for i, g := range groups {
		doing.Go(func() { errs[i] = do(g) })
	}
	doing.Wait()
	return errors.Join(errs...)
}
