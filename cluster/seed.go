package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/holdfast-dev/holdfast/cluster/internal/raftlog"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
	"github.com/holdfast-dev/holdfast/placement"
)

// Seed is the part of the cluster table that a cluster passes on to one restored from its backup.
// Its JSON encoding is part of the backup format.
type Seed struct {
	FeatureLevel int               `json:"feature_level"`
	IDSecret     []byte            `json:"id_secret"`
	NextReplica  uint64            `json:"next_replica"`
	Metadata     table.MetadataSet `json:"metadata"`
}

// SetMetadata replaces an entry in a seed that the caller owns. An empty body deletes it.
func (s *Seed) SetMetadata(name string, body []byte) {
	if s.Metadata.ByName == nil {
		s.Metadata.ByName = make(map[string]table.Metadata)
	}
	if s.Metadata.ByName[name] = (table.Metadata{Revision: s.Metadata.Revision, Body: body}); len(body) == 0 {
		delete(s.Metadata.ByName, name)
	}
}

// SeedIndex is the log index at which the shards of a seeded cluster start.
const SeedIndex = 1

// SeedFunc fills an empty state directory for a new cluster. It must durably leave each of the shards
// at SeedIndex with an empty header. It is called only on the node that forms the cluster, and again
// if that node stops before the cluster exists.
type SeedFunc func(ctx context.Context, stateDir string, shards int) (Seed, error)

// replicaNumberGap is how many replica numbers a seeded cluster skips. Start IDs derive from replica
// numbers, and objects store the start IDs of their sockets' gateways. Skipping numbers, including
// any that the original cluster assigned after the seed was read, makes all of these gateways count
// as removed nodes.
const replicaNumberGap = 1 << 20

// Seed returns this node's copy of the cluster's seed, which may be slightly stale, and a channel that
// is closed at the next change of the metadata. The caller must not modify the seed.
func (n *Node) Seed() (Seed, <-chan struct{}) {
	metadata, changed := n.control.Metadata()
	t := n.control.Table()
	return Seed{FeatureLevel: t.FeatureLevel, IDSecret: t.IDSecret, NextReplica: t.NextReplica, Metadata: metadata}, changed
}

// CurrentSeed returns a seed with every metadata write that was acknowledged before the call. It
// needs a control leader.
func (n *Node) CurrentSeed(ctx context.Context) (Seed, error) {
	resp, err := n.callLeader(ctx, peerRequest{Revision: &struct{}{}}, n.control.MetadataRevision)
	if err == nil && resp.Rejected != "" {
		err = errors.New(resp.Rejected)
	}
	ctx, cancel := context.WithTimeout(ctx, leaderCallTimeout)
	defer cancel()
	for err == nil {
		seed, changed := n.Seed()
		if seed.Metadata.Revision >= resp.MetadataRevision {
			return seed, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			err = context.Cause(ctx)
		}
	}
	return Seed{}, fmt.Errorf("cluster: read the current metadata: %w", err)
}

// loadSeed runs BootstrapConfig.Seed if this node is about to form a cluster. Otherwise it returns
// the zero Seed.
func (n *Node) loadSeed(ctx context.Context, forms bool) (Seed, error) {
	id := n.dir.Identity()
	if id.ClusterID != "" || !forms || n.cfg.Bootstrap.Seed == nil {
		if id.Seeding {
			return Seed{}, fmt.Errorf("cluster: a restore into %s was interrupted: repeat it, or empty the directory", n.cfg.Dir)
		}
		return Seed{}, nil
	}
	if err := errors.Join(n.dir.SetSeeding(true, id.Control), n.dir.ClearState()); err != nil {
		return Seed{}, err
	}
	seed, err := n.cfg.Bootstrap.Seed(ctx, n.StateDir(), n.cfg.Bootstrap.Shards)
	if err == nil && seed.FeatureLevel > n.cfg.FeatureLevel {
		err = fmt.Errorf("cluster: the backup has feature level %d, and this node supports %d: restore it with a newer release",
			seed.FeatureLevel, n.cfg.FeatureLevel)
	}
	if err != nil {
		if clearErr := n.dir.ClearState(); clearErr != nil {
			return Seed{}, errors.Join(err, clearErr)
		}
		return Seed{}, errors.Join(err, n.dir.SetSeeding(id.Seeding, id.Control))
	}
	if id.Control == 0 { // otherwise an earlier attempt may have formed the control group with it
		id.Control = seed.NextReplica + replicaNumberGap
	}
	return seed, n.dir.SetSeeding(true, id.Control)
}

// installSeed writes the seed's metadata, and starts each shard's log with a snapshot, so that new
// replicas receive the state instead of replaying an empty log. It is idempotent. No other node can
// have joined yet.
func (n *Node) installSeed(seed Seed) error {
	t := n.control.Table()
	if !bytes.Equal(t.IDSecret, seed.IDSecret) || len(t.Shards) != n.cfg.Bootstrap.Shards {
		return fmt.Errorf("cluster: %s holds an interrupted start with another backup or shard count: empty the directory", n.cfg.Dir)
	}
	// Entries that only an interrupted attempt wrote are deleted.
	for _, name := range slices.Concat(slices.Sorted(maps.Keys(t.Metadata.ByName)), slices.Sorted(maps.Keys(seed.Metadata.ByName))) {
		write := table.WriteMetadata{Name: name, Revision: t.Metadata.ByName[name].Revision, Body: seed.Metadata.ByName[name].Body}
		if resp := n.control.WriteMetadata(write); resp.Rejected != "" || resp.Leader != "" {
			return fmt.Errorf("cluster: restore metadata %q: %s", name, resp.Rejected)
		}
	}
	for i, shard := range t.Shards {
		founder, err := shard.Replicas[0].ID()
		if err != nil {
			return err
		}
		log, err := n.db.OpenLog(placement.ShardID(i), founder.Number)
		if err != nil {
			return err
		}
		if err := log.ResetTo(raftlog.NewSnapshotMeta(SeedIndex, 1, founder.Configuration(), SeedIndex)); err != nil {
			return fmt.Errorf("cluster: start the log of restored shard %d: %w", i, err)
		}
	}
	return nil
}
