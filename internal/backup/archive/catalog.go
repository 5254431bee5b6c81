package archive

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/placement"
)

// Manifest describes a complete full backup. It is written last.
type Manifest struct {
	ID      string `json:"id"`
	Cluster string `json:"cluster"`
	// Family is the same for all clusters that descend from one another by restores and recoveries.
	Family string `json:"family"`
	// Sequence orders the backups of a cluster without a clock. It exceeds that of every backup that was
	// complete when this one started.
	Sequence uint64 `json:"sequence"`
	// Started is not after the true start, and Finished not before the true end, as far as the cluster knew.
	Started   time.Time     `json:"started"`
	Finished  time.Time     `json:"finished"`
	Took      time.Duration `json:"took"`
	Scheduled bool          `json:"scheduled"` // only scheduled backups expire and are continued by the log
	Seed      File          `json:"seed"`
	Revision  uint64        `json:"revision"` // of the seed's metadata
	// Shards is sorted by shard, and covers each object once. Shards that were split during the backup may be missing.
	Shards []ShardSnapshot `json:"shards"`
}

// ShardSnapshot describes the snapshot stream of one shard in a full backup.
type ShardSnapshot struct {
	Shard      int    `json:"shard"`
	Depth      int    `json:"depth"`
	Index      uint64 `json:"index"`
	Generation string `json:"generation,omitempty"` // of the log that continues from Index
	Objects    int64  `json:"objects"`
	Bytes      int64  `json:"bytes"` // as stored
	Parts      []File `json:"parts"`
}

func (s ShardSnapshot) coverage() placement.Coverage {
	return placement.Coverage{Shard: placement.ShardID(s.Shard), Depth: s.Depth}
}

// coversAll reports whether the snapshots have each object once.
func (m *Manifest) coversAll() bool {
	covered := 0
	for i, s := range m.Shards {
		overlaps := func(other ShardSnapshot) bool {
			return other.Shard >= s.Shard || other.coverage().Overlaps(s.coverage())
		}
		if s.Shard < 0 || s.Shard >= placement.MaxShards || !s.coverage().Valid() || slices.ContainsFunc(m.Shards[:i], overlaps) {
			return false
		}
		covered += placement.MaxShards >> s.Depth
	}
	return covered == placement.MaxShards
}

const manifestName = "manifest.json"

func backupsDir(cluster string) string    { return cluster + "/full/" }
func backupDir(cluster, id string) string { return backupsDir(cluster) + id + "/" }

// Backup summarizes a full backup. Its JSON encoding is stable.
type Backup struct {
	ID      string `json:"id"`
	Cluster string `json:"cluster"`
	// State is "complete", "unfinished" or "damaged". Only a complete backup has the fields after Started.
	State     string    `json:"state"`
	Started   time.Time `json:"started"`
	Finished  time.Time `json:"finished,omitzero"`
	Scheduled bool      `json:"scheduled"`
	Encrypted bool      `json:"encrypted"`
	Shards    int       `json:"shards"`
	Objects   int64     `json:"objects"`
	Bytes     int64     `json:"bytes"`
	// Until is the time up to which the log continues the backup in all shards. It is zero if the
	// backup can be restored only as it is.
	Until time.Time `json:"until,omitzero"`

	manifest *Manifest // nil unless the backup is complete
	damage   error     // why the manifest cannot be read
}

func (m *Manifest) summary() Backup {
	b := Backup{
		ID: m.ID, Cluster: m.Cluster, State: "complete", Started: m.Started, Finished: m.Finished, Scheduled: m.Scheduled,
		Encrypted: strings.HasSuffix(m.Seed.Name, ".age"), Shards: len(m.Shards), manifest: m,
	}
	for _, shard := range m.Shards {
		b.Objects, b.Bytes = b.Objects+shard.Objects, b.Bytes+shard.Bytes
	}
	return b
}

// sequence is 0 unless the backup is complete.
func (b Backup) sequence() uint64 {
	if b.manifest == nil {
		return 0
	}
	return b.manifest.Sequence
}

// backups returns the backups of a cluster in the order of their sequence. It does not read the manifests
// again that are in known, which may be nil.
func (a *Archive) backups(ctx context.Context, cluster string, known *Catalog) (all []Backup, err error) {
	ids, err := a.directories(ctx, backupsDir(cluster))
	if err != nil {
		return nil, err
	}
	for _, id := range ids {
		started, ok := timeOfID(id)
		if !ok {
			continue
		}
		if m := known.manifest(id); m != nil {
			all = append(all, m.summary())
			continue
		}
		b, m, name := Backup{ID: id, Cluster: cluster, Started: started}, new(Manifest), backupDir(cluster, id)+manifestName
		err := a.getDocument(ctx, name, m)
		if err == nil && (m.ID != id || m.Cluster != cluster || !m.coversAll()) {
			err = a.damaged(name, fmt.Errorf("%w: it describes another backup", errDocument))
		}
		switch {
		case err == nil:
			b = m.summary()
		case errors.Is(err, fs.ErrNotExist):
			b.State = "unfinished"
		case errors.Is(err, errDocument):
			b.State, b.damage = "damaged", err
		default:
			return nil, err
		}
		all = append(all, b)
	}
	slices.SortStableFunc(all, func(a, b Backup) int {
		return cmp.Or(cmp.Compare(a.sequence(), b.sequence()), a.Started.Compare(b.Started))
	})
	return all, nil
}

// Catalog lists the content of an archive. Its JSON encoding is stable.
type Catalog struct {
	Backups []Backup `json:"backups"` // by cluster, oldest first
	Gaps    []Gap    `json:"gaps"`

	positions map[string]Position // the newest of each generation
	origins   map[origin]string   // generations by their start
	byNode    NodePositions       // meaningful only if all backups are of one cluster
}

func newCatalog() *Catalog {
	return &Catalog{Backups: []Backup{}, Gaps: []Gap{}, positions: make(map[string]Position), origins: make(map[origin]string)}
}

// manifest returns the manifest of a complete backup, or nil. c may be nil.
func (c *Catalog) manifest(id string) *Manifest {
	if c == nil {
		return nil
	}
	if i := slices.IndexFunc(c.Backups, func(b Backup) bool { return b.ID == id }); i >= 0 {
		return c.Backups[i].manifest
	}
	return nil
}

// scheduled returns the manifests of the scheduled backups, oldest first.
func (c *Catalog) scheduled() (all []*Manifest) {
	for _, b := range c.Backups {
		if b.Scheduled {
			all = append(all, b.manifest)
		}
	}
	return all
}

// NewestScheduled returns the newest scheduled backup in the catalog of one cluster, or nil.
func (c *Catalog) NewestScheduled() *Manifest {
	if all := c.scheduled(); len(all) > 0 {
		return all[len(all)-1]
	}
	return nil
}

// Newest returns the newest position of a shard in the catalog of one cluster, or the zero value.
func (c *Catalog) Newest(shard int) Position { return c.byNode.Newest(shard) }

// clusterIDBytes is the length of a decoded cluster ID.
const clusterIDBytes = 16

// clusters returns the IDs of the clusters that start with a prefix.
func (a *Archive) clusters(ctx context.Context, prefix string) ([]string, error) {
	names, err := a.directories(ctx, "")
	return slices.DeleteFunc(names, func(name string) bool {
		id, err := hex.DecodeString(name)
		return err != nil || len(id) != clusterIDBytes || !strings.HasPrefix(name, prefix)
	}), err
}

// List returns the backups and gaps of the clusters whose IDs start with the given prefix.
func (a *Archive) List(ctx context.Context, clusterPrefix string) (*Catalog, error) {
	clusters, err := a.clusters(ctx, clusterPrefix)
	if err != nil {
		return nil, err
	}
	c, last := newCatalog(), make(map[string]time.Time)
	for _, cluster := range clusters {
		if err := c.add(ctx, a, cluster, nil); err != nil {
			return nil, err
		}
	}
	for _, b := range c.Backups {
		last[b.Cluster] = b.Started
	}
	slices.SortStableFunc(c.Backups, func(a, b Backup) int {
		return cmp.Or(last[a.Cluster].Compare(last[b.Cluster]), strings.Compare(a.Cluster, b.Cluster))
	})
	return c, nil
}

// add reads a cluster's part of the archive. known is an earlier catalog of that cluster, or nil.
func (c *Catalog) add(ctx context.Context, a *Archive, cluster string, known *Catalog) error {
	backups, err := a.backups(ctx, cluster, known)
	if err != nil {
		return err
	}
	// A gap is written before its position is replaced, so reading in this order cannot miss both.
	byNode, err := a.Positions(ctx, cluster)
	if err != nil {
		return err
	}
	gaps, err := a.gaps(ctx, cluster, cmp.Or(known, newCatalog()).Gaps)
	if err != nil {
		return err
	}
	note := func(p Position) {
		if p.newer(c.positions[p.Generation]) {
			c.positions[p.Generation] = p
		}
		// A deposed owner may have begun another generation at the same entry.
		if key := (origin{p.Shard, p.Start}); p.Start != (Mark{}) && !c.positions[c.origins[key]].newer(p) {
			c.origins[key] = p.Generation
		}
	}
	for _, positions := range byNode {
		for _, p := range positions {
			note(p)
		}
	}
	for _, gap := range gaps {
		note(gap.Position)
	}
	for i := range backups {
		backups[i].Until = c.until(backups[i].manifest, nil)
	}
	if len(backups) > 0 || c.byNode == nil {
		c.byNode = byNode
	}
	c.Backups, c.Gaps = append(c.Backups, backups...), append(c.Gaps, gaps...)
	return nil
}

// shipped returns the time up to which the logs that follow a backup are complete, for all shards or for one object.
func (c *Catalog) shipped(m *Manifest, object *actor.ID) (until time.Time) {
	for i, b := range c.branches(m, object) {
		if i == 0 || b.complete.Before(until) {
			until = b.complete
		}
	}
	return until
}

// until is Backup.Until for all shards or for one object.
func (c *Catalog) until(m *Manifest, object *actor.ID) time.Time {
	if m != nil {
		if shipped := c.shipped(m, object); !shipped.Before(m.Finished) {
			return shipped
		}
	}
	return time.Time{}
}
