package archive

import (
	"context"
	"math"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
)

// concurrentDeletes is high because a day of log consists of thousands of small files.
const concurrentDeletes = 16

// Retention says which scheduled backups are needed to restore the states of the last Period.
type Retention struct {
	Period time.Duration
	// MaxPause is the most that the time between two backups counts towards the period. A longer pause is
	// a downtime or a wrong clock, and neither must make all earlier backups expire.
	MaxPause time.Duration
	// Observed is for how long the caller has been running. That much time has certainly passed.
	Observed time.Duration
}

// Expired returns the IDs of the scheduled backups before the newest one that is older than the
// retention. The catalog must be of one cluster.
func (c *Catalog) Expired(now time.Time, r Retention) (ids []string) {
	var age time.Duration
	later, limit := now, r.MaxPause+r.Observed
	for _, m := range slices.Backward(c.scheduled()) {
		if age >= r.Period {
			ids = append(ids, m.ID)
		}
		age += min(max(later.Sub(m.Finished), 0), limit)
		later, limit = m.Finished, r.MaxPause+m.Took
	}
	return ids
}

// Prune deletes the given backups of a cluster, and then the files that no other backup needs. It never
// deletes a file of another cluster.
func (a *Archive) Prune(ctx context.Context, cluster string, shards int, ids []string) error {
	// Backups go first, so that none is left without its log.
	for _, id := range ids {
		if err := a.deleteBackup(ctx, backupDir(cluster, id)); err != nil {
			return err
		}
	}
	c := newCatalog()
	if err := c.add(ctx, a, cluster, nil); err != nil {
		return err
	}
	bases := c.bases()
	for shard := range shards {
		generations, err := a.directories(ctx, generationsDir(cluster, shard))
		if err != nil {
			return err
		}
		for _, generation := range generations {
			// A shard's log may precede the position that tells how it continues its parent's.
			if bases[generation].Manifest == nil && c.splitOffSinceBackup(shard) {
				continue
			}
			if err := a.pruneGeneration(ctx, c, Log{cluster, shard, generation}, bases[generation]); err != nil {
				return err
			}
		}
	}
	return a.pruneRecords(ctx, c, cluster, bases)
}

// base is the first scheduled backup that a generation continues, and the entry after which it does.
type base struct {
	*Manifest

	from uint64
}

// bases returns the base of each generation that has one.
func (c *Catalog) bases() map[string]base {
	bases := make(map[string]base)
	for _, m := range slices.Backward(c.scheduled()) {
		for _, b := range c.branches(m, nil) {
			bases[b.generation] = base{m, b.from}
		}
	}
	return bases
}

func (c *Catalog) splitOffSinceBackup(shard int) bool {
	m := c.NewestScheduled()
	return m != nil && !slices.ContainsFunc(m.Shards, func(s ShardSnapshot) bool { return s.Shard == shard })
}

// pruneGeneration deletes the segments and seeds that precede every backup that the generation
// continues. The last of each stays until the generation has ended, because the next owner continues from it.
func (a *Archive) pruneGeneration(ctx context.Context, c *Catalog, l Log, base base) error {
	index, revision := uint64(math.MaxUint64), uint64(math.MaxUint64)
	if base.Manifest != nil {
		index, revision = base.from, base.Revision
	}
	keep := 1
	if base.Manifest == nil && c.Newest(l.Shard).Generation != l.Generation &&
		slices.ContainsFunc(c.Gaps, func(gap Gap) bool { return gap.Generation == l.Generation }) {
		keep = 0
	}
	segments, err := a.segments(ctx, l, 0)
	if err != nil {
		return err
	}
	seeds, err := a.seeds(ctx, l)
	if err != nil {
		return err
	}
	var names []string
	for _, s := range seeds[:max(len(seeds)-keep, 0)] {
		if s.revision < revision {
			names = append(names, s.Name)
		}
	}
	for _, s := range segments[:max(len(segments)-keep, 0)] {
		if s.last.Index <= index {
			names = append(names, s.Name)
		}
	}
	if base.Manifest == nil && len(names) > 0 {
		// A backup that begins after this check does not need the files that were listed before it.
		if quiet, err := a.onlyComplete(ctx, c, l.Cluster); !quiet {
			return err
		}
	}
	return a.deleteAll(ctx, names)
}

// onlyComplete reports whether the cluster has no backups but the catalog's complete ones.
func (a *Archive) onlyComplete(ctx context.Context, c *Catalog, cluster string) (bool, error) {
	ids, err := a.directories(ctx, backupsDir(cluster))
	return err == nil && !slices.ContainsFunc(ids, func(id string) bool {
		_, isBackup := timeOfID(id)
		return isBackup && c.manifest(id) == nil
	}), err
}

// pruneRecords deletes the gaps from before the oldest backup, and the positions that newer ones replace.
func (a *Archive) pruneRecords(ctx context.Context, c *Catalog, cluster string, bases map[string]base) error {
	kept := c.scheduled()
	if len(kept) == 0 {
		return nil
	}
	var names []string
	for _, gap := range c.Gaps {
		if gap.Detected.Before(kept[0].Started) && bases[gap.Generation].Manifest == nil {
			names = append(names, gapsDir(cluster)+gap.Generation+".json")
		}
	}
	for node, positions := range c.byNode {
		if !slices.ContainsFunc(positions, func(p Position) bool {
			return !c.Newest(p.Shard).newer(p) || bases[p.Generation].Manifest != nil
		}) {
			names = append(names, positionsDir(cluster)+node+".json")
		}
	}
	return a.deleteAll(ctx, names)
}

// deleteFiles deletes the files in dir whose names match.
func (a *Archive) deleteFiles(ctx context.Context, dir string, match func(name string) bool) error {
	entries, err := a.store.List(ctx, dir, "")
	if err != nil {
		return err
	}
	var names []string
	for _, name := range entries {
		if !strings.HasSuffix(name, "/") && match(name) {
			names = append(names, dir+name)
		}
	}
	return a.deleteAll(ctx, names)
}

func (a *Archive) deleteAll(ctx context.Context, names []string) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(concurrentDeletes)
	for _, name := range names {
		group.Go(func() error { return a.store.Delete(ctx, name) })
	}
	return group.Wait()
}
