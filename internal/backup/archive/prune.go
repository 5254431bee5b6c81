package archive

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	// abandonedAfter is the least age at which an unfinished backup is deleted.
	abandonedAfter = 24 * time.Hour
	// concurrentDeletes is high because a day of log consists of thousands of small files.
	concurrentDeletes = 16
)

// Prune deletes what a cluster no longer needs to restore the states since now-retention. It keeps the
// newest scheduled backup that had finished by then, all later ones, and their logs. It never deletes a
// complete manual backup, a damaged backup, or a file of another cluster.
func (a *Archive) Prune(ctx context.Context, cluster string, now time.Time, retention time.Duration) error {
	all, err := a.backups(ctx, cluster)
	if err != nil {
		return err
	}
	var kept []*Manifest // oldest first
	var expired []string
	for _, b := range all {
		switch {
		case b.State == "unfinished" && now.Sub(b.Started) > max(retention, abandonedAfter):
			expired = append(expired, b.ID)
		case b.Scheduled && now.Sub(b.Finished) >= retention:
			for _, m := range kept {
				expired = append(expired, m.ID)
			}
			kept = []*Manifest{b.manifest}
		case b.Scheduled:
			kept = append(kept, b.manifest)
		}
	}
	// Backups go first, so that none is left without its log.
	for _, id := range expired {
		if err := a.deleteBackup(ctx, backupDir(cluster, id)); err != nil {
			return err
		}
	}
	if len(kept) == 0 {
		return nil
	}
	for shard := range kept[0].Shards {
		if err := a.pruneLog(ctx, kept, shard); err != nil {
			return err
		}
	}
	return a.pruneRecords(ctx, cluster, kept[0].Started)
}

func (a *Archive) pruneLog(ctx context.Context, kept []*Manifest, shard int) error {
	cluster := kept[0].Cluster
	generations, err := a.directories(ctx, generationsDir(cluster, shard))
	if err != nil {
		return err
	}
	for _, generation := range generations {
		l, needed := Log{cluster, shard, generation}, []uint64(nil)
		for _, m := range kept {
			if shard < len(m.Shards) && m.Shards[shard].Generation == generation {
				needed = append(needed, m.Shards[shard].Index)
			}
		}
		if began, ok := timeOfID(generation); len(needed) == 0 && (!ok || !began.Add(time.Second).Before(kept[0].Started)) {
			continue // a backup in progress may refer to it
		}
		segments, err := a.segments(ctx, l, 0)
		if err != nil {
			return err
		}
		if len(needed) > 0 && len(segments) > 0 { // the last segment stays, because the next owner continues from it
			first := slices.Min(needed)
			segments = slices.DeleteFunc(segments[:len(segments)-1], func(s segment) bool { return s.last.Index > first })
		}
		var names []string
		for _, s := range segments {
			names = append(names, s.Name)
		}
		if err := a.deleteAll(ctx, names); err != nil {
			return err
		}
	}
	return nil
}

// pruneRecords deletes the seeds, gaps and positions from before the horizon.
func (a *Archive) pruneRecords(ctx context.Context, cluster string, horizon time.Time) error {
	gaps, gapErr := a.gaps(ctx, cluster)
	byNode, err := a.Positions(ctx, cluster)
	if err := errors.Join(gapErr, err); err != nil {
		return err
	}
	var names []string
	for _, gap := range gaps {
		if gap.Detected.Before(horizon) {
			names = append(names, gapsDir(cluster)+gap.Generation+".json")
		}
	}
	for node, positions := range byNode {
		if !slices.ContainsFunc(positions, func(p Position) bool { return !byNode.Newest(p.Shard).Time.After(p.Time) || p.Time.After(horizon) }) {
			names = append(names, positionsDir(cluster)+node+".json")
		}
	}
	return errors.Join(a.deleteAll(ctx, names), a.deleteFiles(ctx, seedsDir(cluster), func(name string) bool {
		_, at, _, ok := parseSeedName("", name)
		return ok && at.Before(horizon)
	}))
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
