package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/control"
	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/cluster/internal/datadir"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
	"github.com/holdfast-dev/holdfast/cluster/internal/wire"
	"github.com/holdfast-dev/holdfast/cluster/raftnet"
	"github.com/holdfast-dev/holdfast/placement"
)

// replicaManager reconciles the local replicas with the cluster table: it opens replicas assigned
// to this node and deletes dropped ones.
type hosting struct {
	// Immutable.
	dir       *datadir.Dir
	host      *group.Host
	replicas  *replicas
	transport func(wire.GroupID, replica.ID) (raft.Transport, error)
	closing   func(placement.ShardID, *group.Group) // called before a dropped replica is closed
	table     func() *table.Table                   // returns the latest table
	log       *slog.Logger

	wake    chan struct{} // capacity 1: the table may have changed
	cancel  context.CancelFunc
	running sync.WaitGroup

	// Owned by Node.Start, then by run.
	acted     uint64 // index of the last table saved to disk
	documents uint64 // revision of the last metadata saved to disk
	empty     []bool // by shard: cached result of isEmpty
}

// notify triggers a reconciliation. It does not block.
func (h *hosting) changed() {
	select {
	case h.wake <- struct{}{}:
	default:
	}
}

func (h *hosting) start() {
	ctx, cancel := context.WithCancel(context.Background())
	h.cancel = cancel
	h.running.Go(func() { h.run(ctx) })
}

// close stops the manager and waits for a running reconciliation.
func (h *hosting) close() {
	h.cancel()
	h.running.Wait()
}

// reconcileRetryInterval is the delay before a failed reconciliation is retried, since the cause (a
// full disk, say) can go away without a table change.
const hostingRetry = 5 * time.Second

// minReconcileInterval limits the reconciliation rate. During a rebalance the table changes
// hundreds of times per second, and each reconciliation syncs the whole table to disk.
const hostingPause = 10 * time.Millisecond

func (h *hosting) run(ctx context.Context) {
	again := time.NewTimer(hostingRetry)
	defer again.Stop()
	again.Stop()
	pause := time.NewTimer(hostingPause)
	defer pause.Stop()
	for {
		select {
		case <-h.wake:
		case <-again.C:
		case <-ctx.Done():
			return
		}
		errs, err := h.act(h.table())
		for _, err := range append(errs, err) {
			if err != nil {
				h.log.Error("failed to open or delete replica", "error", err)
				again.Reset(hostingRetry)
			}
		}
		pause.Reset(hostingPause)
		select {
		case <-pause.C:
		case <-ctx.Done():
			return
		}
	}
}

// applyTable saves t to disk and then reconciles with it.
func (h *hosting) act(t *table.Table) ([]error, error) {
	if t.Index < h.acted {
		return nil, nil // from a stale snapshot
	}
	if t.Documents.Revision > h.documents {
		if err := control.StoreDocuments(h.dir, t.Documents); err != nil {
			return nil, err
		}
		h.documents = t.Documents.Revision
	}
	if t.Index > h.acted {
		if err := control.StoreTable(h.dir, t); err != nil {
			return nil, err
		}
		h.acted = t.Index
	}
	return h.follow(t), nil
}

// assigned returns the shard's replica that is assigned to this node.
func (h *hosting) of(shard table.Shard) (table.Replica, bool) {
	return shard.Of(h.dir.Name(), h.dir.ID().String())
}

// reconcile reconciles all shards concurrently and returns the errors indexed by shard.
func (h *hosting) follow(t *table.Table) []error {
	errs := make([]error, len(t.Shards))
	if h.empty == nil {
		h.empty = make([]bool, len(t.Shards))
	}
	var working sync.WaitGroup
	for i, shard := range t.Shards {
		id := placement.ShardID(i)
		want, wanted := h.of(shard)
		g := h.replicas.of(id)
		switch {
		case wanted && g != nil && g.ID().Number == want.Number,
			wanted && h.replicas.failure(id).number == want.Number,
			!wanted && g == nil && h.swept(id):
			continue
		}
		h.empty[id] = false
		working.Go(func() {
			errs[i] = codec.Guard(h.dir.Join(datadir.LogDir), func() error { return h.turn(id, g, want, wanted, want.Number == shard.Founder) })
		})
	}
	working.Wait()
	for i, err := range errs {
		if errors.Is(err, codec.ErrDataLoss) || errors.Is(err, codec.ErrCorrupt) || errors.Is(err, codec.ErrUnknownVersion) { // permanent
			want, _ := h.of(t.Shards[i])
			h.replicas.fail(placement.ShardID(i), want.Number, err)
		}
	}
	return errs
}

// isEmpty reports whether the node has no log of a shard. Only reconcileShard creates logs or
// leaves them behind, so a positive result is cached until it runs again.
func (h *hosting) swept(shard placement.ShardID) bool {
	if !h.empty[shard] {
		numbers, err := h.host.DB.Replicas(shard)
		h.empty[shard] = err == nil && len(numbers) == 0
	}
	return h.empty[shard]
}

// reconcileShard closes g, deletes the data of all replicas except want, and opens want.
func (h *hosting) turn(shard placement.ShardID, g *group.Group, want table.Replica, wanted, founds bool) error {
	if g != nil {
		h.closing(shard, g)
		h.replicas.groups[shard].Store(nil)
		g.Close()
		h.log.Debug("replica closed, deleting its data", "shard", shard, "replica", g.ID().ServerID())
	}
	if err := h.sweep(shard, want.Number); err != nil {
		return err
	}
	if !wanted {
		return nil
	}
	return h.open(shard, want, founds)
}

// deleteStale deletes the data of all local replicas of the shard except number keep.
//
// The state is deleted before the log. A crash in between leaves a log without state, which the
// next start deletes. State without a log could be mistaken for the next replica's.
//
// State without a log therefore means that a log was lost, and it may hold the last copy of
// acknowledged writes. It is deleted only after this process has failed to open a replica on it and
// the table has dropped that replica, which requires an intact quorum of the other replicas.
func (h *hosting) sweep(shard placement.ShardID, keep uint64) error {
	numbers, err := h.host.DB.Replicas(shard)
	if err != nil {
		return err
	}
	if !slices.Contains(numbers, keep) {
		if err := h.clear(shard, keep, len(numbers) > 0); err != nil {
			return err
		}
	}
	for _, number := range numbers {
		if number == keep {
			continue
		}
		if err := h.host.DB.Drop(shard, number); err != nil {
			return err
		}
	}
	return nil
}

// clearState deletes the shard's state, which belongs to a replica other than keep.
func (h *hosting) clear(shard placement.ShardID, keep uint64, logged bool) error {
	position, _, err := h.host.State.Position(uint32(shard))
	if err != nil {
		return fmt.Errorf("cluster: shard %d: read applied index: %w", shard, err)
	}
	if position == 0 {
		return nil
	}
	if failed := h.replicas.failure(shard).number; !logged && (failed == 0 || failed == keep) {
		return fmt.Errorf("%w: shard %d: the state ends at entry %d and there is no log: restore the whole data directory from one backup",
			codec.ErrDataLoss, shard, position)
	}
	if err := h.host.State.Clear(uint32(shard)); err != nil {
		return fmt.Errorf("cluster: shard %d: delete state: %w", shard, err)
	}
	return nil
}

// open starts a replica. The founder bootstraps the group as its only voter; any other replica
// starts empty and waits for the leader.
func (h *hosting) open(shard placement.ShardID, want table.Replica, founds bool) error {
	me, err := want.ID()
	if err != nil {
		return err
	}
	transport, err := h.transport(wire.ShardGroup(shard), me)
	if err != nil {
		return err
	}
	cfg := group.Config{Shard: shard, Me: me, Transport: transport, Opened: h.replicas.groups[shard].Store}
	if founds {
		cfg.First = me.Configuration()
	}
	_, err = h.host.Open(cfg)
	if port, ok := transport.(*raftnet.Port); ok && err != nil {
		port.Close() //nolint:errcheck // it never returns an error
	}
	return err
}
