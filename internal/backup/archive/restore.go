package archive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"math"

	"golang.org/x/sync/errgroup"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/placement"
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
// cluster.SeedFunc requires. It sets cfg.ShardOf. After an error the caller must delete the directory.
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
	cfg.ShardOf = func(id actor.ID) uint32 { return uint32(placement.ShardOf(id, shards)) }
	b, err := store.NewBuilder(cfg, shards, p.selection.Object)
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
	return false, r.eachShard(ctx, func(ctx context.Context, shard int) error {
		defer r.meter.add(1, 0)
		return errors.Join(r.checkSums(ctx, r.manifest.Shards[shard].Parts), r.checkSums(ctx, filesOf(r.logs[shard])))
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
	shards   []int       // to read
	logs     [][]segment // by shard
	seeds    []File      // the backup's, and perhaps a later one
	until    int64       // entries with a later time are not replayed
	meter    progressMeter
}

// newReading lists the files to read. It fails if a log segment is missing.
func (a *Archive) newReading(ctx context.Context, p *Point, progress func(Progress)) (*reading, error) {
	m := p.Backup.manifest
	r := &reading{
		archive: a, manifest: m, shards: m.shardsFor(p.selection.Object), logs: make([][]segment, len(m.Shards)),
		until: math.MaxInt64,
	}
	r.meter.report, r.meter.now.Shards = progress, len(r.shards)
	if err := r.findSeeds(ctx, p); err != nil || p.positions == nil {
		return r, err
	}
	if p.Consistent {
		r.until = p.Complete.UnixNano()
	}
	return r, r.eachShard(ctx, func(ctx context.Context, shard int) (err error) {
		if generation := m.Shards[shard].Generation; generation != "" {
			r.logs[shard], err = r.chain(ctx, Log{m.Cluster, shard, generation}, p.positions[generation].Index)
		}
		return err
	})
}

// findSeeds selects the backup's seed, and the last later one up to p.Complete, by which time its bundles are stored.
func (r *reading) findSeeds(ctx context.Context, p *Point) error {
	m := r.manifest
	if r.seeds = []File{m.Seed}; p.positions == nil {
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
	if known := p.positions[l.Generation].Revision; reached < known && (len(all) == 0 || !all[len(all)-1].at.After(p.Complete)) {
		return r.archive.damaged(l.seedsDir(), fmt.Errorf("the metadata of revision %016x is missing; select a full backup by its ID", known))
	}
	return nil
}

// chain returns the segments that continue a shard's snapshot without a hole. known is an index that
// the generation must reach.
func (r *reading) chain(ctx context.Context, l Log, known uint64) (chain []segment, err error) {
	reached := r.manifest.Shards[l.Shard].Index
	all, err := r.archive.segments(ctx, l, reached+1)
	if err != nil {
		return nil, err
	}
	for _, s := range all {
		if known = max(known, s.last.Index); s.after > reached || s.last.Index <= reached {
			continue
		}
		if chain, reached = append(chain, s), s.last.Index; s.at > r.until {
			return chain, nil
		}
	}
	if reached < known {
		return nil, r.archive.damaged(l.dir(),
			fmt.Errorf("the log segment that follows entry %016x is missing; select an earlier time, or a full backup by its ID", reached))
	}
	return chain, nil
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

func (r *reading) eachShard(ctx context.Context, do func(ctx context.Context, shard int) error) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(concurrency)
	for _, shard := range r.shards {
		group.Go(func() error { return do(ctx, shard) })
	}
	return group.Wait()
}

func (r *reading) run(ctx context.Context, to receiver) error {
	if err := r.eachShard(ctx, func(ctx context.Context, shard int) error { return r.load(ctx, shard, to) }); err != nil {
		return err
	}
	return r.eachShard(ctx, func(ctx context.Context, shard int) error { return r.replay(ctx, shard, to) })
}

func (r *reading) load(ctx context.Context, shard int, to receiver) error {
	want := r.manifest.Shards[shard]
	next, stop := iter.Pull2(r.archive.readAll(ctx, want.Parts, partsAhead))
	defer stop()
	parts := &partReader{next: next, meter: &r.meter}
	got, err := to.Load(ctx, parts)
	if parts.err != nil {
		return parts.err
	}
	if err == nil && (got.Index != want.Index || got.Objects != want.Objects) {
		err = errors.New("the snapshot does not match the manifest")
	}
	if err != nil {
		return fmt.Errorf("shard %d of %s: %w", shard, r.archive.store.Describe(backupDir(r.manifest.Cluster, r.manifest.ID)), err)
	}
	if len(r.logs[shard]) == 0 {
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

func (r *reading) replay(ctx context.Context, shard int, to receiver) error {
	segments, snapshot := r.logs[shard], r.manifest.Shards[shard]
	if len(segments) == 0 {
		return nil
	}
	defer r.meter.add(1, 0)
	applied := snapshot.Index
	for data, err := range r.archive.readAll(ctx, filesOf(segments), segmentsAhead) {
		if err != nil {
			return err
		}
		s := segments[0]
		batches, reachedEnd, err := s.batches(data, snapshot.Generation, applied, r.until)
		if err == nil {
			err = to.Replay(batches)
		}
		if err != nil {
			return r.archive.damaged(s.Name, err)
		}
		if r.meter.add(0, len(data)); reachedEnd {
			break
		}
		segments, applied = segments[1:], s.last.Index
	}
	return nil
}

// batches checks a segment's content against its name. It returns the batches of the entries that
// follow the index applied, up to the first entry whose time is after until, and whether there is one.
func (s segment) batches(data []byte, generation string, applied uint64, until int64) (batches [][]byte, reachedEnd bool, err error) {
	entries, ok := bytes.CutPrefix(data, segmentHeader(generation, s.after))
	if !ok {
		return nil, false, errors.New("the log segment has an unknown format version or belongs to another log")
	}
	last, at := Mark{Index: s.after, Time: s.last.Time}, s.at
	for e, err := range Entries(entries) {
		if err != nil || e.Index <= last.Index {
			return nil, false, errSegment
		}
		if last, at = e.Mark, e.At; e.Index <= applied {
			continue
		}
		if reachedEnd = reachedEnd || e.At > until; !reachedEnd {
			batches = append(batches, e.Batches...)
		}
	}
	if last != s.last || at != s.at {
		return nil, false, errSegment
	}
	return batches, reachedEnd, nil
}

func (r *reading) checkSums(ctx context.Context, files []File) error {
	for _, err := range r.archive.readAll(ctx, files, partsAhead) {
		if err != nil && !errors.Is(err, ErrEncrypted) {
			return err
		}
	}
	return nil
}
