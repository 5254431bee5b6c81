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

// hosting makes the replicas of this node those that the table says. It
// opens new ones and throws away those that the table does not have any more.
type hosting struct {
	// Fixed before the first table.
	dir       *datadir.Dir
	host      *group.Host
	replicas  *replicas
	transport func(wire.GroupID, replica.ID) (raft.Transport, error)
	closing   func(placement.ShardID, *group.Group) // called before a replica goes that the table does not have any more
	table     func() *table.Table                   // the newest one
	log       *slog.Logger

	wake    chan struct{} // one slot: the table may have changed
	cancel  context.CancelFunc
	running sync.WaitGroup

	// Owned by Start, then by run.
	acted     uint64 // index of the newest table that is written down
	documents uint64 // revision of those that are
	empty     []bool // by shard: nothing was there of it when this node last looked, and no replica was opened since
}

// changed makes run look at the table. It does not block.
func (h *hosting) changed() {
	select {
	case h.wake <- struct{}{}:
	default:
	}
}

// start follows the table from now on.
func (h *hosting) start() {
	ctx, cancel := context.WithCancel(context.Background())
	h.cancel = cancel
	h.running.Go(func() { h.run(ctx) })
}

// close returns when no replica is opened or thrown away any more.
func (h *hosting) close() {
	h.cancel()
	h.running.Wait()
}

// hostingRetry is the time after which what failed is tried again, as a disk that
// was full: the table may not change until then.
const hostingRetry = 5 * time.Second

// hostingPause is the least time between two looks at the table. While many shards move it
// changes hundreds of times a second, and each look costs a durable write of all of it.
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
				h.log.Error("replica not opened or not thrown away", "error", err)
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

// act writes the table down and then follows it.
func (h *hosting) act(t *table.Table) ([]error, error) {
	if t.Index < h.acted {
		return nil, nil // it was found in a snapshot that came late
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

// of returns the replica of the shard that the table has for this node.
func (h *hosting) of(shard table.Shard) (table.Replica, bool) {
	return shard.Of(h.dir.Name(), h.dir.ID().String())
}

// follow makes the replicas of this node those of the table, all shards at once,
// and returns an error for each shard in which that failed.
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
		if errors.Is(err, codec.ErrDataLoss) || errors.Is(err, codec.ErrCorrupt) || errors.Is(err, codec.ErrUnknownVersion) { // others pass
			want, _ := h.of(t.Shards[i])
			h.replicas.fail(placement.ShardID(i), want.Number, err)
		}
	}
	return errs
}

// swept reports whether the node has nothing of a shard that it does not hold. Only turn
// makes or leaves anything: after a crash, when it fails, and when a replica could not be
// opened. So one look is enough after each start and after each turn.
func (h *hosting) swept(shard placement.ShardID) bool {
	if !h.empty[shard] {
		numbers, err := h.host.DB.Replicas(shard)
		h.empty[shard] = err == nil && len(numbers) == 0
	}
	return h.empty[shard]
}

// turn closes the replica g of a shard, throws away what is there of others than
// the wanted one, and opens that.
func (h *hosting) turn(shard placement.ShardID, g *group.Group, want table.Replica, wanted, founds bool) error {
	if g != nil {
		h.closing(shard, g)
		h.replicas.groups[shard].Store(nil)
		g.Close()
		h.log.Debug("replica closed, its data goes", "shard", shard, "replica", g.ID().ServerID())
	}
	if err := h.sweep(shard, want.Number); err != nil {
		return err
	}
	if !wanted {
		return nil
	}
	return h.open(shard, want, founds)
}

// sweep throws away what is there of replicas of the shard other than that one.
//
// Crash window: the state goes first. A log without its state is thrown away at
// the next start; a state without its log could be taken for the next replica's.
//
// So no crash leaves a state without a log. Where there is one, a log was lost, and the
// state may be all that is left of acknowledged writes: it stays. It goes only once
// this very process has refused it as another replica's and the table has let that
// replica go, which it does while a majority of the others is whole.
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

// clear throws away the state of a shard, which is that of another replica than keep.
func (h *hosting) clear(shard placement.ShardID, keep uint64, logged bool) error {
	position, _, err := h.host.State.Position(uint32(shard))
	if err != nil {
		return fmt.Errorf("cluster: shard %d: read position of the state: %w", shard, err)
	}
	if position == 0 {
		return nil
	}
	if failed := h.replicas.failure(shard).number; !logged && (failed == 0 || failed == keep) {
		return fmt.Errorf("%w: shard %d: the state ends at entry %d and there is no log: restore the whole data directory from one backup",
			codec.ErrDataLoss, shard, position)
	}
	if err := h.host.State.Clear(uint32(shard)); err != nil {
		return fmt.Errorf("cluster: shard %d: throw the state away: %w", shard, err)
	}
	return nil
}

// open starts the replica. The founder's group is bootstrapped with it alone; any
// other begins empty and waits until its leader tells it more.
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
