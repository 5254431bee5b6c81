package archive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"math"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
	"github.com/holdfast-dev/holdfast/cluster"
)

// How many files of a shard are read in advance. Segments are usually much smaller than parts.
const (
	partsAhead    = 1
	segmentsAhead = 4
)

// Seed returns the seed of the cluster at p.
func (a *Archive) Seed(ctx context.Context, p *Point) (cluster.Seed, error) {
	r := &reading{archive: a, manifest: p.Backup.manifest}
	if err := r.findSeeds(ctx, p); err != nil {
		return cluster.Seed{}, err
	}
	return r.seed(ctx)
}

// Restore builds a state store with the given number of shards in the empty directory cfg.Dir, as
// cluster.SeedFunc requires. It sets cfg.InitialShards. After an error the caller must delete the directory.
// progress may be nil.
func (a *Archive) Restore(ctx context.Context, p *Point, cfg store.Config, shards int, progress func(Progress)) error {
	return a.build(ctx, p, cfg, shards, progress, func(b *store.Builder) error { return b.Finish(cluster.SeedIndex) })
}

// ExportObject writes the object stream of the object that p selects. It rebuilds the object in
// cfg.Dir, which the caller must delete. If the object had no data, the error wraps store.ErrNoObject.
func (a *Archive) ExportObject(ctx context.Context, p *Point, cfg store.Config, out io.Writer, progress func(Progress)) error {
	return a.build(ctx, p, cfg, 1, progress, func(b *store.Builder) error { return b.Store().ExportObject(*p.selection.Object, out) })
}

func (a *Archive) build(ctx context.Context, p *Point, cfg store.Config, shards int, progress func(Progress),
	finish func(*store.Builder) error,
) error {
	r, err := a.newReading(ctx, p, progress)
	if err != nil {
		return err
	}
	if _, err := r.seed(ctx); err != nil { // checks the feature level
		return err
	}
	cfg.InitialShards = shards
	b, err := store.NewBuilder(cfg, p.selection.Object)
	if err != nil {
		return err
	}
	if err = r.run(ctx, b); err == nil {
		err = finish(b)
	}
	return errors.Join(err, b.Store().Close())
}

// Verify reads and checks every file that a restore of p needs. If the files are encrypted and the
// archive has no identity, it checks only their checksums and returns false.
func (a *Archive) Verify(ctx context.Context, p *Point, progress func(Progress)) (decoded bool, err error) {
	r, err := a.newReading(ctx, p, progress)
	if err != nil {
		return false, err
	}
	if _, err = r.seed(ctx); err == nil {
		err = r.run(ctx, checker{})
	}
	if !errors.Is(err, ErrEncrypted) {
		return true, err
	}
	if err := r.checkSums(ctx, r.seeds); err != nil {
		return false, err
	}
	return false, r.eachBranch(ctx, func(ctx context.Context, i int) error {
		defer r.meter.add(1, 0)
		files := filesOf(r.logs[i])
		if snapshot := r.branches[i].snapshot; snapshot != nil {
			files = slices.Concat(snapshot.Parts, files)
		}
		return r.checkSums(ctx, files)
	})
}

// receiver is the part of store.Builder that a reading uses.
type receiver interface {
	Load(ctx context.Context, snapshot io.Reader) (store.SnapshotSummary, error)
	Replay(batches [][]byte) error
}

// checker is a receiver that only decodes.
type checker struct{}

func (checker) Load(_ context.Context, snapshot io.Reader) (store.SnapshotSummary, error) {
	return store.CheckSnapshot(snapshot)
}

func (checker) Replay(batches [][]byte) error {
	var decoded record.Batch
	for _, batch := range batches {
		if err := decoded.Decode(batch); err != nil {
			return err
		}
	}
	return nil
}

// reading is one pass over the files of a Point.
type reading struct {
	archive  *Archive
	manifest *Manifest
	branches []branch    // to read
	logs     [][]segment // by branch
	seeds    []File      // the backup's, and perhaps a later one
	until    int64       // entries with a later time are not replayed
	meter    progressMeter
}

// newReading lists the files to read. It fails if a log segment is missing.
func (a *Archive) newReading(ctx context.Context, p *Point, progress func(Progress)) (*reading, error) {
	m := p.Backup.manifest
	r := &reading{archive: a, manifest: m, branches: p.logs, until: math.MaxInt64}
	if p.logs == nil {
		r.branches = m.snapshots(p.selection.Object)
	}
	r.logs = make([][]segment, len(r.branches))
	r.meter.report, r.meter.now.Shards = progress, len(r.branches)
	if err := r.findSeeds(ctx, p); err != nil || p.logs == nil {
		return r, err
	}
	if p.Consistent {
		r.until = p.Complete.UnixNano()
	}
	reached := make([]uint64, len(r.branches))
	return r, r.eachBranch(ctx, func(ctx context.Context, i int) (err error) {
		if b := r.branches[i]; b.generation != "" && (b.snapshot != nil || reached[b.parent] >= b.from) {
			r.logs[i], reached[i], err = r.chain(ctx, Log{m.Cluster, int(b.Shard), b.generation}, b.from, b.position.Index)
		}
		return err
	})
}

// findSeeds selects the backup's seed, and the last later one up to p.Complete, by which time its bundles are stored.
func (r *reading) findSeeds(ctx context.Context, p *Point) error {
	m := r.manifest
	if r.seeds = []File{m.Seed}; p.logs == nil {
		return nil
	}
	l, reached := Log{m.Cluster, SeedShard, m.Shards[SeedShard].Generation}, m.Revision
	all, err := r.archive.seeds(ctx, l)
	if err != nil {
		return err
	}
	for _, s := range all {
		if s.revision >= m.Revision && !s.at.After(p.Complete) {
			r.seeds = []File{m.Seed, s.File}
		}
		reached = max(reached, s.revision)
	}
	if known := p.revision; reached < known && (len(all) == 0 || !all[len(all)-1].at.After(p.Complete)) {
		return r.archive.damaged(l.seedsDir(), fmt.Errorf("the metadata of revision %016x is missing; select a full backup by its ID", known))
	}
	return nil
}

// chain returns the segments that follow an entry without a hole, and their last index. known is an index that
// the generation must reach.
func (r *reading) chain(ctx context.Context, l Log, from, known uint64) (chain []segment, reached uint64, err error) {
	reached = from
	all, err := r.archive.segments(ctx, l, reached+1)
	if err != nil {
		return nil, 0, err
	}
	for _, s := range all {
		if known = max(known, s.last.Index); s.after > reached || s.last.Index <= reached {
			continue
		}
		if chain, reached = append(chain, s), s.last.Index; s.at > r.until {
			return chain, reached, nil
		}
	}
	if reached < known {
		return nil, 0, r.archive.damaged(l.dir(),
			fmt.Errorf("the log segment that follows entry %016x is missing; select an earlier time, or a full backup by its ID", reached))
	}
	return chain, reached, nil
}

func filesOf(segments []segment) []File {
	files := make([]File, len(segments))
	for i, s := range segments {
		files[i] = s.File
	}
	return files
}

// seed returns the seed with the newest metadata.
func (r *reading) seed(ctx context.Context) (newest cluster.Seed, err error) {
	for _, f := range r.seeds {
		seed, err := r.archive.readSeed(ctx, f)
		if err != nil {
			return newest, err
		}
		if seed.FeatureLevel > cluster.NewestFeatureLevel {
			return newest, r.archive.damaged(f.Name, fmt.Errorf("the backup has feature level %d, and this release supports %d",
				seed.FeatureLevel, cluster.NewestFeatureLevel))
		}
		if seed.Metadata.Revision >= newest.Metadata.Revision {
			newest = seed
		}
	}
	return newest, nil
}

// eachBranch calls do for the branches concurrently, but for a child only after its parent.
func (r *reading) eachBranch(ctx context.Context, do func(ctx context.Context, branch int) error) error {
	for first := 0; first < len(r.branches); {
		group, ctx := errgroup.WithContext(ctx)
		group.SetLimit(concurrency)
		end := first
		for ; end < len(r.branches) && (r.branches[end].snapshot != nil || r.branches[end].parent < first); end++ {
			i := end
			group.Go(func() error { return do(ctx, i) })
		}
		if err := group.Wait(); err != nil {
			return err
		}
		first = end
	}
	return nil
}

func (r *reading) run(ctx context.Context, to receiver) error {
	if err := r.eachBranch(ctx, func(ctx context.Context, i int) error { return r.load(ctx, i, to) }); err != nil {
		return err
	}
	applied := make([]uint64, len(r.branches))
	return r.eachBranch(ctx, func(ctx context.Context, i int) (err error) {
		if len(r.logs[i]) > 0 || r.branches[i].snapshot == nil {
			defer r.meter.add(1, 0)
		}
		if b := r.branches[i]; b.snapshot != nil || applied[b.parent] >= b.from {
			applied[i], err = r.replay(ctx, b, r.logs[i], to)
		}
		return err
	})
}

func (r *reading) load(ctx context.Context, i int, to receiver) error {
	want := r.branches[i].snapshot
	if want == nil {
		return nil
	}
	next, stop := iter.Pull2(r.archive.readAll(ctx, want.Parts, partsAhead))
	defer stop()
	parts := &partReader{next: next, meter: &r.meter}
	got, err := to.Load(ctx, parts)
	if parts.err != nil {
		return parts.err
	}
	if err == nil && (got.Index != want.Index || got.Depth != want.Depth || got.Objects != want.Objects) {
		err = errors.New("the snapshot does not match the manifest")
	}
	if err != nil {
		return fmt.Errorf("shard %d of %s: %w", want.Shard, r.archive.store.Describe(backupDir(r.manifest.Cluster, r.manifest.ID)), err)
	}
	if len(r.logs[i]) == 0 {
		r.meter.add(1, 0)
	}
	return nil
}

// partReader concatenates the parts of a snapshot stream.
type partReader struct {
	next  func() ([]byte, error, bool)
	meter *progressMeter
	rest  []byte
	err   error // names the file that could not be read
}

func (p *partReader) Read(into []byte) (int, error) {
	for len(p.rest) == 0 && p.err == nil {
		var ok bool
		if p.rest, p.err, ok = p.next(); !ok {
			return 0, io.EOF
		}
		p.meter.add(0, len(p.rest))
	}
	n := copy(into, p.rest)
	p.rest = p.rest[n:]
	return n, p.err
}

// replay returns the index of the last entry that it has applied.
func (r *reading) replay(ctx context.Context, b branch, segments []segment, to receiver) (applied uint64, _ error) {
	applied = b.from
	for data, err := range r.archive.readAll(ctx, filesOf(segments), segmentsAhead) {
		if err != nil {
			return 0, err
		}
		s := segments[0]
		var batches [][]byte
		if batches, applied, err = s.batches(data, b.generation, applied, r.until); err == nil {
			err = to.Replay(batches)
		}
		if err != nil {
			return 0, r.archive.damaged(s.Name, err)
		}
		if r.meter.add(0, len(data)); applied < s.last.Index {
			break
		}
		segments = segments[1:]
	}
	return applied, nil
}

// batches checks a segment's content against its name. It returns the batches of the entries that
// follow the index applied, up to the first entry whose time is after until, and the last index before that.
func (s segment) batches(data []byte, generation string, applied uint64, until int64) (batches [][]byte, reached uint64, err error) {
	reached, reachedEnd := applied, false
	entries, ok := bytes.CutPrefix(data, segmentHeader(generation, s.after))
	if !ok {
		return nil, 0, errors.New("the log segment has an unknown format version or belongs to another log")
	}
	last, at := Mark{Index: s.after, Time: s.last.Time}, s.at
	for e, err := range Entries(entries) {
		if err != nil || e.Index <= last.Index {
			return nil, 0, errSegment
		}
		if last, at = e.Mark, e.At; e.Index <= applied {
			continue
		}
		if reachedEnd = reachedEnd || e.At > until; !reachedEnd {
			batches, reached = append(batches, e.Batches...), e.Index
		}
	}
	if last != s.last || at != s.at {
		return nil, 0, errSegment
	}
	return batches, reached, nil
}

func (r *reading) checkSums(ctx context.Context, files []File) error {
	for _, err := range r.archive.readAll(ctx, files, partsAhead) {
		if err != nil && !errors.Is(err, ErrEncrypted) {
			return err
		}
	}
	return nil
}
