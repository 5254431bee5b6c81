package backup

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/internal/backup/archive"
	"github.com/holdfast-dev/holdfast/internal/clock"
	"github.com/holdfast-dev/holdfast/placement"
)

const (
	// concurrentShards limits the shards that a round ships at once.
	concurrentShards = 8
	// roundTimeout ends a round whose requests hang. The segments that it has stored remain valid.
	roundTimeout = 30 * time.Second
	// retryInterval is the longest pause after an incomplete round.
	retryInterval = 2 * time.Second
	// predecessorWait is how long a new owner waits for the previous one to ship its last entries.
	predecessorWait = 3 * time.Second
	// flushTimeout is how long a snapshot waits for its log. Together with the wait for a generation,
	// it is shorter than the time after which a backup abandons a silent node.
	flushTimeout = 15 * time.Second
	// coordinatorShard is the shard whose owner ships the metadata and takes the scheduled backups.
	coordinatorShard = archive.SeedShard
)

// errWaiting leaves a shard for the next round. It is not a failure of the archive.
var errWaiting = errors.New("the shard's log cannot be shipped yet")

// shipper copies the committed entries of the shards that a node owns to the archive. It works in
// rounds, on one goroutine, and shares nothing with the write path except the buffer.
type shipper struct {
	// Immutable once run has started.
	archive  *archive.Archive
	buffer   *logBuffer
	node     *cluster.Node
	depth    func(shard uint32) (int, bool)
	now      func() clock.Reading
	log      *slog.Logger
	interval time.Duration
	wake     chan struct{} // capacity 1

	history seedHistory

	// Owned by the current round. Each element of shards is used by one of its goroutines.
	shards    []shardLog
	positions map[int]archive.Position // this node's, by shard; nil until read from the archive
	failing   bool
	// lastTime is the time of the last round, and lastBegan that moment by the monotonic clock.
	lastTime, lastBegan time.Time

	failures, gaps atomic.Uint64

	mu        sync.Mutex // guards the following fields
	published []shardLog // shards after the last round
	roundDone chan struct{}
}

// shardLog is the state of shipping one shard.
type shardLog struct {
	epoch      uint64    // ownership epoch; 0 if this node is not the owner
	since      time.Time // when the epoch was first seen
	generation string    // empty until attach has succeeded in this epoch
	cursor     archive.Mark
	serial     uint64 // archive.Position.Serial
	// depth is that of the epoch, if the epoch is proved afterwards. start and splits are as in archive.Position.
	depth  int
	start  archive.Mark
	splits []archive.Split
	// ended is set if the node's time has jumped. Times within a generation must be by one clock.
	ended bool

	// Only coordinatorShard has seeds.
	revision uint64 // of the generation's last seed
	seeded   bool   // a seed was stored since attach
}

func (s *shipper) notify() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

func (s *shipper) run(ctx context.Context) {
	timer := time.NewTimer(s.interval)
	defer timer.Stop()
	for {
		began, pause := time.Now(), s.interval
		err := s.round(ctx)
		if ctx.Err() != nil {
			return
		}
		s.report(err)
		wake := s.wake
		if err == nil {
			pause -= time.Since(began)
		} else if pause = min(pause, retryInterval); s.failing {
			wake = nil // a failing archive is not asked more often because the buffer fills
		}
		timer.Reset(pause)
		select {
		case <-timer.C:
		case <-wake:
		case <-ctx.Done():
			return
		}
	}
}

// report counts a failed round, and logs the beginning and the end of an outage.
func (s *shipper) report(err error) {
	failed := err != nil && !errors.Is(err, errWaiting)
	if failed {
		s.failures.Add(1)
	}
	if failed && !s.failing {
		s.log.Warn("continuous backup is failing; writes are not affected", "error", err)
	} else if !failed && s.failing {
		s.log.Info("continuous backup has resumed")
	}
	s.failing = failed
}

// round ships everything that was acknowledged before it began, and then records the positions.
func (s *shipper) round(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	seed, _ := s.node.Seed() // before the time is taken, so that the bundles it refers to are older
	now := s.roundTime()
	defer s.publish()
	// Shards wait for each other on a channel, because a mutex must not be held during I/O.
	turn, read := make(chan struct{}, 1), sync.OnceValues(func() (archive.NodePositions, error) { return s.readPositions(ctx) })
	recorded := func() (archive.NodePositions, error) {
		turn <- struct{}{}
		defer func() { <-turn }()
		return read()
	}
	s.shards = append(s.shards, make([]shardLog, s.node.Shards()-len(s.shards))...)
	errs := make([]error, len(s.shards))
	var group errgroup.Group
	group.SetLimit(concurrentShards)
	for shard := range s.shards {
		group.Go(func() error {
			errs[shard] = s.shipShard(ctx, shard, now, recorded)
			return nil
		})
	}
	_ = group.Wait() // the errors are in errs, so that one shard does not stop the others
	if errs[coordinatorShard] == nil {
		errs[coordinatorShard] = s.shipSeed(ctx, now, seed)
	}
	advanced := false
	for shard, l := range s.shards {
		if errs[shard] == nil && l.epoch != 0 {
			advanced, s.positions[shard] = true, archive.Position{
				Shard: shard, Generation: l.generation, Index: l.cursor.Index, Time: now, Serial: l.serial, Revision: l.revision,
				Start: l.start, Depth: l.depth, Splits: l.splits,
			}
		} else if errs[shard] != nil && (err == nil || errors.Is(err, errWaiting)) {
			err = fmt.Errorf("shard %d: %w", shard, errs[shard])
		}
	}
	if !advanced {
		return err
	}
	positions := slices.SortedFunc(maps.Values(s.positions), func(a, b archive.Position) int { return a.Shard - b.Shard })
	if putErr := s.archive.PutPositions(ctx, s.node.HistoryID(), s.node.Name(), positions); putErr != nil {
		return putErr
	}
	return err
}

// roundTime returns the time of a new round, and ends the generations if it does not follow from the last.
func (s *shipper) roundTime() time.Time {
	now, began := s.now().Earliest, time.Now()
	if !s.lastBegan.IsZero() && (now.Sub(s.lastTime)-began.Sub(s.lastBegan)).Abs() > archive.MaxSkew {
		for i := range s.shards {
			if l := &s.shards[i]; l.generation != "" {
				l.generation, l.ended = "", true
			}
		}
	}
	s.lastTime, s.lastBegan = now, began
	return now
}

// readPositions reads the positions of all nodes. The first call adopts those that this node recorded
// before its restart, because they may be the only record of a shard's generation.
func (s *shipper) readPositions(ctx context.Context) (archive.NodePositions, error) {
	all, err := s.archive.Positions(ctx, s.node.HistoryID())
	if err != nil {
		return nil, err
	}
	if s.positions == nil {
		s.positions = make(map[int]archive.Position)
		for _, p := range all[s.node.Name()] {
			s.positions[p.Shard] = p
		}
	}
	all[s.node.Name()] = slices.Collect(maps.Values(s.positions))
	return all, nil
}

// shipSeed stores the changes of the metadata if this node owns coordinatorShard. seed is from before now.
func (s *shipper) shipSeed(ctx context.Context, now time.Time, seed cluster.Seed) error {
	l := &s.shards[coordinatorShard]
	if l.epoch == 0 {
		return nil
	}
	for _, change := range s.history.after(l.revision) {
		if err := s.archive.PutSeed(ctx, s.logOf(coordinatorShard, l.generation), change.at, change.Seed); err != nil {
			return err
		}
		l.revision = change.Metadata.Revision
	}
	// The history lacks the seed with which the node started, and a change that watch has yet to see.
	if l.seeded && seed.Metadata.Revision <= l.revision {
		return nil
	}
	if err := s.archive.PutSeed(ctx, s.logOf(coordinatorShard, l.generation), now, seed); err != nil {
		return err
	}
	l.seeded, l.revision = true, max(l.revision, seed.Metadata.Revision)
	return nil
}

// shipShard ships a shard's new entries. If it returns nil and this node owns the shard, the generation
// has every write that was acknowledged before the call.
func (s *shipper) shipShard(ctx context.Context, shard int, now time.Time, recorded func() (archive.NodePositions, error)) error {
	l := &s.shards[shard]
	epoch, _ := s.node.Ownership(placement.ShardID(shard)) // 0 if this node is not the owner
	if epoch != l.epoch {
		if l.generation != "" {
			// The next owner may lack these entries if its replica is new. If this fails, it records a gap.
			_, _ = s.shipEntries(ctx, shard)
		}
		*l = shardLog{epoch: epoch, since: time.Now()}
		l.depth, _ = s.depth(uint32(shard))
		s.buffer.pin(shard, epoch != 0)
	}
	if epoch == 0 {
		return nil
	}
	proofErr := prove(ctx, s.node, shard, epoch)
	if l.generation != "" {
		// Committed entries are worth shipping even if this node has just been deposed.
		if continued, err := s.shipEntries(ctx, shard); continued && err == nil && proofErr != nil {
			return errWaiting
		} else if continued {
			return err
		}
		l.generation = ""
	}
	if err := s.attach(ctx, shard, now, recorded); err != nil {
		return err
	}
	if continued, err := s.shipEntries(ctx, shard); continued {
		return err
	}
	return errWaiting
}

// shipEntries stores the entries after the cursor. It returns false if the buffer does not have them.
func (s *shipper) shipEntries(ctx context.Context, shard int) (continued bool, err error) {
	l := &s.shards[shard]
	chunks, ok := s.buffer.tail(shard).after(l.cursor)
	for len(chunks) > 0 {
		var entries [][]byte
		var last chunk
		for size := 0; len(chunks) > 0 && size < archive.FileBytes; chunks = chunks[1:] {
			entries, last, size = append(entries, chunks[0].data), chunks[0], size+len(chunks[0].data)
		}
		if err := s.archive.PutSegment(ctx, s.logOf(shard, l.generation), l.cursor.Index, last.last, last.at, entries); err != nil {
			return true, err
		}
		l.cursor = last.last
		s.buffer.release(shard, l.cursor.Index)
	}
	return ok, nil
}

func (s *shipper) logOf(shard int, generation string) archive.Log {
	return archive.Log{Cluster: s.node.HistoryID(), Shard: shard, Generation: generation}
}

// attach continues the shard's newest generation if that ends with an entry in the buffer, and not in the
// future. Otherwise it records a gap and begins a new generation.
func (s *shipper) attach(ctx context.Context, shard int, now time.Time, recorded func() (archive.NodePositions, error)) error {
	l := &s.shards[shard]
	all, err := recorded()
	if err != nil {
		return err
	}
	previous, end, found := all.Newest(shard), archive.Mark{}, false
	l.serial, l.revision, l.seeded = previous.Serial+1, 0, false
	if previous.Generation != "" && !l.ended && previous.Time.Sub(now) <= archive.MaxSkew {
		if end, found, err = s.archive.End(ctx, s.logOf(shard, previous.Generation), s.buffer.tail(shard).start.Index); err != nil {
			return err
		}
	}
	// After this proof, an entry that the archive has and the buffer lacks cannot be a later owner's.
	if prove(ctx, s.node, shard, l.epoch) != nil {
		return errWaiting
	}
	tail := s.buffer.tail(shard)
	if _, ok := tail.after(end); found && ok {
		l.generation, l.cursor, l.revision = previous.Generation, end, previous.Revision
		l.start, l.splits = previous.Start, slices.Concat(previous.Splits, s.splitsSince(shard, previous.Depth, previous.Time))
		return nil
	}
	if previous.Generation != "" {
		if time.Since(l.since) < predecessorWait {
			return errWaiting
		}
		if err := s.archive.PutGap(ctx, archive.Gap{Position: previous, Cluster: s.node.HistoryID(), Detected: now}); err != nil {
			return err
		}
	}
	generation := archive.NewID(now)
	if err := s.archive.PutSegment(ctx, s.logOf(shard, generation), tail.start.Index, tail.start, 0, nil); err != nil {
		return err
	}
	// The shard may have been split since tail.start. Listing earlier splits too is harmless.
	l.start, l.splits = tail.start, s.splitsSince(shard, placement.CoverageOf(placement.ShardID(shard), 0).Depth, time.Time{})
	if l.generation, l.cursor, l.ended = generation, tail.start, false; previous.Generation != "" {
		s.gaps.Add(1)
		s.log.Warn("continuous backup has a gap, which the next full backup ends", "shard", shard, "since", previous.Time)
	}
	return nil
}

// splitsSince returns the splits of a shard since it had the given depth. before is archive.Split.Time.
func (s *shipper) splitsSince(shard, depth int, before time.Time) (splits []archive.Split) {
	for c := (placement.Coverage{Shard: placement.ShardID(shard), Depth: depth}); c.Depth < s.shards[shard].depth; c.Depth++ {
		child := int(c.Child())
		splits = append(splits, archive.Split{Child: child, Entry: s.buffer.tail(child).origin, Time: before})
	}
	return splits
}

func (s *shipper) publish() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.published = append(s.published[:0], s.shards...)
	close(s.roundDone)
	s.roundDone = make(chan struct{})
}

// generation waits until a shard is being shipped in the given ownership epoch. The result covers every
// entry that is applied after the call, until the generation has a gap.
func (s *shipper) generation(ctx context.Context, shard int, epoch uint64) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 4*predecessorWait)
	defer cancel()
	for {
		l, roundDone := s.lastRound(shard)
		if l.epoch == epoch && l.generation != "" {
			return l.generation, nil
		}
		select {
		case <-roundDone:
		case <-ctx.Done():
			return "", fmt.Errorf("the owner is not shipping the shard's log: %w", context.Cause(ctx))
		}
	}
}

// flush ships a generation up to an index without waiting for the next regular round. It returns
// false if the generation has ended before, or after flushTimeout.
func (s *shipper) flush(ctx context.Context, shard int, generation string, index uint64) bool {
	ctx, cancel := context.WithTimeout(ctx, flushTimeout)
	defer cancel()
	for {
		l, roundDone := s.lastRound(shard)
		if l.generation != generation || l.cursor.Index >= index {
			return l.generation == generation
		}
		s.notify()
		select {
		case <-roundDone:
		case <-ctx.Done():
			return false
		}
	}
}

// lastRound returns a shard's state after the last round, and a channel that the next round closes.
func (s *shipper) lastRound(shard int) (l shardLog, roundDone <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if shard < len(s.published) {
		l = s.published[shard]
	}
	return l, s.roundDone
}

// prove waits for a proof that an ownership epoch was current at some point during the call.
func prove(ctx context.Context, node *cluster.Node, shard int, epoch uint64) error {
	proved := make(chan error, 1)
	node.Prove(placement.ShardID(shard), epoch, func(err error) { proved <- err })
	select {
	case err := <-proved:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
