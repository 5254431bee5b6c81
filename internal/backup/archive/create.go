package archive

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/holdfast-dev/holdfast/actor/store"
	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/internal/retry"
	"github.com/holdfast-dev/holdfast/placement"
)

// ClusterInfo is the part of a cluster's state that is in no shard.
type ClusterInfo struct {
	ID     string       `json:"id"`
	Shards int          `json:"shards"`
	Seed   cluster.Seed `json:"seed"`
	// Earliest and Latest bound a time during the call, so that a backup does not depend on the caller's clock.
	Earliest time.Time `json:"earliest"`
	Latest   time.Time `json:"latest"`
}

// Source is a running cluster. Each result includes every write that was acknowledged before the call.
type Source interface {
	Cluster(ctx context.Context) (ClusterInfo, error)
	// Shard returns the snapshot stream of a shard, and the generation of the log that continues it, if
	// any. It fails if the cluster has another ID. Reads must fail once ctx is done.
	Shard(ctx context.Context, clusterID string, shard int) (stream io.ReadCloser, generation string, err error)
}

// Progress reports how far an operation has come.
type Progress struct {
	Shards, Done int
	Bytes        int64 // uncompressed
}

// progressMeter serializes the calls of a progress callback, which may be nil.
type progressMeter struct {
	report func(Progress)

	mu  sync.Mutex // guards now; held during report
	now Progress
}

func (m *progressMeter) add(shards, bytes int) {
	if m.report == nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.now.Done, m.now.Bytes = m.now.Done+shards, m.now.Bytes+int64(bytes)
	m.report(m.now)
}

const (
	// A shard is retried for retryTime after its first failure, which outlasts a failover or a restart.
	retryTime  = 2 * time.Minute
	retryPause = 500 * time.Millisecond
	// stallTimeout abandons a stream whose node has stopped sending.
	stallTimeout = 30 * time.Second
	// cleanupTimeout limits the deletion of a failed backup's files.
	cleanupTimeout = 3 * time.Second
	// seedPrefix starts the name of a backup's seed.
	seedPrefix = "cluster"
)

var errStalled = fmt.Errorf("the node sent no data for %v", stallTimeout)

// Create takes a full backup. If it fails, the archive has no manifest for the backup, unless the
// failure was in writing the manifest itself. progress may be nil.
func (a *Archive) Create(ctx context.Context, from Source, scheduled bool, progress func(Progress)) (Backup, error) {
	began := time.Now()
	// The metadata is read before the shards, because it refers to bundles that objects store.
	info, err := from.Cluster(ctx)
	if err == nil && (info.Shards < placement.MinShards || info.Shards > placement.MaxShards) {
		err = fmt.Errorf("the cluster reports %d shards", info.Shards)
	}
	if err != nil {
		return Backup{}, err
	}
	m := &Manifest{
		ID: NewID(info.Earliest), Cluster: info.ID, Family: familyOf(info.Seed), Sequence: 1, Started: info.Earliest.UTC(), Scheduled: scheduled,
		Revision: info.Seed.Metadata.Revision,
	}
	earlier, err := a.backups(ctx, m.Cluster, nil)
	if err != nil {
		return Backup{}, err
	}
	if n := len(earlier); n > 0 {
		m.Sequence += earlier[n-1].sequence()
	}
	c := &creation{
		archive: a, from: from, manifest: m, dir: backupDir(m.Cluster, m.ID),
		uploads: make(chan struct{}, concurrency), meter: progressMeter{report: progress, now: Progress{Shards: info.Shards}},
	}
	if err := c.run(ctx, info); err != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
		defer cancel()
		_ = a.deleteBackup(ctx, c.dir) // what remains is listed as unfinished
		return Backup{}, err
	}
	m.Took = time.Since(began)
	m.Finished = info.Latest.Add(m.Took).UTC()
	return m.summary(), a.putDocument(ctx, c.dir+manifestName, m)
}

// creation is a full backup in progress.
type creation struct {
	archive  *Archive
	from     Source
	manifest *Manifest
	dir      string
	uploads  chan struct{} // semaphore for the parts that are being compressed and stored
	buffers  sync.Pool     // of *[FileBytes]byte
	meter    progressMeter
}

func (c *creation) run(ctx context.Context, info ClusterInfo) error {
	encoded, err := json.Marshal(info.Seed)
	if err != nil {
		return err
	}
	if c.manifest.Seed, _, err = c.archive.putNamed(ctx, c.dir+seedPrefix, encoded); err != nil {
		return err
	}
	wanted := make([]placement.Coverage, info.Shards)
	for shard := range wanted {
		wanted[shard] = placement.CoverageOf(placement.ShardID(shard), info.Shards)
	}
	for len(wanted) > 0 {
		if wanted, err = c.copyShards(ctx, wanted); err != nil {
			return err
		}
	}
	slices.SortFunc(c.manifest.Shards, func(a, b ShardSnapshot) int { return a.Shard - b.Shard })
	// Prune starts with the seed if it takes this backup for an abandoned one.
	_, err = c.archive.store.Get(ctx, c.manifest.Seed.Name)
	return err
}

// copyShards stores the given shards. It returns the children that have taken over some of their objects.
func (c *creation) copyShards(ctx context.Context, wanted []placement.Coverage) (children []placement.Coverage, _ error) {
	copied := make([]ShardSnapshot, len(wanted))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(concurrency)
	for i, shard := range wanted {
		group.Go(func() error { return c.copyShard(ctx, shard, &copied[i]) })
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	for i, shard := range wanted {
		for shard.Depth < copied[i].Depth {
			var child placement.Coverage
			shard, child = shard.Split()
			children = append(children, child)
		}
	}
	c.manifest.Shards = append(c.manifest.Shards, copied...)
	c.meter.now.Shards += len(children)
	return children, nil
}

// copyShard stores one snapshot of a shard. After a failure it starts over with a new snapshot.
func (c *creation) copyShard(ctx context.Context, wanted placement.Coverage, copied *ShardSnapshot) error {
	var deadline time.Time
	for shard := int(wanted.Shard); ctx.Err() == nil; {
		snapshot, err := c.attempt(ctx, shard)
		if err == nil && snapshot.Depth < wanted.Depth {
			err = errors.New("the snapshot is from before a split")
		}
		if err == nil {
			*copied = snapshot
			c.meter.add(1, 0)
			return nil
		}
		if deadline.IsZero() {
			deadline = time.Now().Add(retryTime)
		} else if time.Now().After(deadline) {
			return fmt.Errorf("shard %d: %w", shard, err)
		}
		for _, part := range snapshot.Parts {
			if part.Name != "" && c.archive.store.Delete(ctx, part.Name) != nil {
				break // the rest is deleted with the backup
			}
		}
		retry.Sleep(ctx, retryPause)
	}
	return context.Cause(ctx)
}

func (c *creation) attempt(ctx context.Context, shard int) (snapshot ShardSnapshot, err error) {
	streamCtx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	watchdog := time.AfterFunc(stallTimeout, func() { cancel(errStalled) })
	defer watchdog.Stop()
	stream, generation, err := c.from.Shard(streamCtx, c.manifest.Cluster, shard)
	if err != nil {
		return snapshot, err
	}
	defer stream.Close()
	w := &partWriter{creation: c, prefix: fmt.Sprintf("%sshard%03d", c.dir, shard)}
	w.group, w.ctx = errgroup.WithContext(ctx)
	in := bufio.NewReaderSize(watchedReader{stream, watchdog}, 256<<10)
	summary, err := store.CheckSnapshot(io.TeeReader(in, w))
	if err == nil {
		err = w.flush()
	}
	if uploadErr := w.group.Wait(); uploadErr != nil {
		err = uploadErr
	}
	snapshot = ShardSnapshot{Shard: shard, Depth: summary.Depth, Index: summary.Index, Generation: generation, Objects: summary.Objects}
	for _, part := range w.parts {
		snapshot.Parts, snapshot.Bytes = append(snapshot.Parts, part.file), snapshot.Bytes+int64(part.size)
	}
	return snapshot, err
}

// watchedReader runs a timer during each read.
type watchedReader struct {
	in       io.Reader
	watchdog *time.Timer
}

func (r watchedReader) Read(p []byte) (int, error) {
	r.watchdog.Reset(stallTimeout)
	defer r.watchdog.Stop()
	return r.in.Read(p)
}

// partWriter cuts a stream into parts and stores them concurrently.
type partWriter struct {
	*creation

	prefix string
	group  *errgroup.Group
	ctx    context.Context // done once an upload has failed
	buffer *[FileBytes]byte
	used   int
	parts  []*storedPart // may be read after group.Wait
}

type storedPart struct {
	file File
	size int
}

func (w *partWriter) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0; {
		if w.buffer == nil {
			if w.buffer, _ = w.buffers.Get().(*[FileBytes]byte); w.buffer == nil {
				w.buffer = new([FileBytes]byte)
			}
		}
		n := copy(w.buffer[w.used:], rest)
		if rest, w.used = rest[n:], w.used+n; w.used < FileBytes {
			continue
		}
		if err := w.flush(); err != nil {
			return 0, err
		}
	}
	return len(p), nil
}

func (w *partWriter) flush() error {
	if w.used == 0 {
		return nil
	}
	select {
	case w.uploads <- struct{}{}:
	case <-w.ctx.Done():
		return context.Cause(w.ctx)
	}
	buffer, used, part, name := w.buffer, w.used, new(storedPart), fmt.Sprintf("%s-%06d", w.prefix, len(w.parts))
	w.buffer, w.used, w.parts = nil, 0, append(w.parts, part)
	w.group.Go(func() (err error) {
		defer func() { <-w.uploads }()
		defer w.buffers.Put(buffer)
		if part.file, part.size, err = w.archive.putNamed(w.ctx, name, buffer[:used]); err == nil {
			w.meter.add(0, used)
		}
		return err
	})
	return nil
}

// deleteBackup deletes the manifest first, so that a partly deleted backup is not complete, and then
// the seed, so that a backup in progress cannot finish.
func (a *Archive) deleteBackup(ctx context.Context, dir string) error {
	if err := a.store.Delete(ctx, dir+manifestName); err != nil {
		return err
	}
	return errors.Join(
		a.deleteFiles(ctx, dir, func(name string) bool { return strings.HasPrefix(name, seedPrefix) }),
		a.deleteFiles(ctx, dir, func(string) bool { return true }))
}
