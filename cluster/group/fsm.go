package group

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlog"
	"github.com/holdfast-dev/holdfast/placement"
)

type applyResult byte

const (
	resultApplied applyResult = iota + 1
	// resultRejected means that the fence rejected the entry, as it does on every replica.
	resultRejected
	// resultStopped means that this replica stopped before applying the entry. Other replicas may
	// still apply the entry, and this replica may apply it after a restart.
	resultStopped
)

// fsmCallbacks are the callbacks from a shardFSM to its Group.
type fsmCallbacks struct {
	applied    func(e entry, o applyResult)     // after each entryBatches is applied or rejected
	report     func(AppliedEntry)               // see Events.EntryApplied; may be nil
	logged     func(entries, logBytes int)      // after entries are applied or skipped
	configured func(raft.Configuration, uint64) // for each committed configuration
	install    func(content io.Reader) error    // restores a received snapshot
	stopped    func(index uint64, err error)    // once, when the replica stops
	covered    func(placement.Coverage)         // after the coverage may have changed
	pending    func() bool                      // see Group.splitPending

	// inherit stores the start of a child's log, before the state is split. If it is nil, Split entries
	// only end their epoch.
	inherit func(child placement.ShardID, start raftlog.SnapshotMeta) error
}

// applyBuffer accumulates the results of one ApplyBatch call. Its memory is reused.
type applyBuffer struct {
	batches [][]byte // admitted by the fence
	results []any    // one applyResult per log entry
	entries []entry
}

func (r *applyBuffer) begin() {
	r.batches = r.batches[:0]
	r.results = r.results[:0]
	r.entries = r.entries[:0]
}

func (r *applyBuffer) add(e entry, o applyResult) {
	if o == resultApplied {
		r.batches = append(r.batches, e.batches...)
	}
	r.entries = append(r.entries, e)
	r.results = append(r.results, o)
}

// child returns the shard that the buffered entry splits off, or 0.
func (r *applyBuffer) child() placement.ShardID {
	if len(r.entries) != 1 || r.results[0] != resultApplied {
		return 0
	}
	return r.entries[0].child
}

// end drops the references to log data.
func (r *applyBuffer) end() {
	clear(r.batches)
	clear(r.entries)
}

// shardFSM is a shard's raft.BatchingFSM. It checks entries against the fence and passes their
// batches to the StateMachine in one atomic step.
type shardFSM struct {
	// Set once, before Raft starts.
	shard     placement.ShardID
	sm        StateMachine
	faults    fault.Set
	callbacks fsmCallbacks

	// Owned by Raft's apply goroutine.
	fence  fence
	buffer applyBuffer
	broken error

	position atomic.Uint64 // index of the last entry that the state contains
	depth    atomic.Int64  // of the state's coverage
	busy     stallTimer    // runs during an apply or a restore

	// mu is held while the state changes, so that a snapshot always matches meta.
	mu   sync.Mutex
	meta raftlog.SnapshotMeta // describes the state; after a restart, it is outdated until the log is replayed
}

func newShardFSM(shard placement.ShardID, sm StateMachine, position uint64, f fence, from raftlog.SnapshotMeta,
	faults fault.Set,
) *shardFSM {
	fsm := &shardFSM{shard: shard, sm: sm, fence: f, meta: from, faults: faults}
	fsm.position.Store(position)
	fsm.loadDepth()
	return fsm
}

func (f *shardFSM) loadDepth() {
	depth, _ := f.sm.Depth(uint32(f.shard))
	f.depth.Store(int64(depth))
}

func (f *shardFSM) coverage() placement.Coverage {
	return placement.Coverage{Shard: f.shard, Depth: int(f.depth.Load())}
}

// Apply implements raft.FSM. Raft calls ApplyBatch instead.
func (f *shardFSM) Apply(l *raft.Log) any { return f.ApplyBatch([]*raft.Log{l})[0] }

// ApplyBatch implements raft.BatchingFSM. Raft calls it from one goroutine, in log order. Entries
// replayed after a restart are skipped if the state already contains them.
func (f *shardFSM) ApplyBatch(logs []*raft.Log) []any {
	// A Split entry is applied alone, so that the child gets the state and the configuration as of its index.
	if i := slices.IndexFunc(logs, isSplit); i >= 0 && len(logs) > 1 {
		results := slices.Clone(f.ApplyBatch(logs[:max(i, 1)]))
		return append(results, f.ApplyBatch(logs[max(i, 1):])...)
	}
	if f.broken != nil {
		return f.resultForAll(logs, resultStopped)
	}
	f.busy.begin()
	defer f.busy.end()
	f.buffer.begin()
	defer f.buffer.end()
	fence, position := f.fence, f.position.Load()
	last, logBytes := position, 0
	var failure error
	for _, l := range logs {
		logBytes += len(l.Data)
		if l.Index <= position {
			f.buffer.add(entry{}, resultApplied)
			continue
		}
		e, next, o, err := f.decide(fence, l)
		if err != nil {
			failure = fmt.Errorf("cluster: shard %d: entry %d: %w", f.shard, l.Index, err)
			break
		}
		fence, last = next, l.Index
		f.buffer.add(e, o)
	}
	if err := f.commit(fence, last, logs[:len(f.buffer.results)]); err != nil {
		f.stop(last, err)
		return f.resultForAll(logs, resultStopped)
	}
	f.report(logs, position)
	if f.buffer.child() != 0 {
		f.callbacks.covered(f.coverage())
	}
	for i, e := range f.buffer.entries {
		if e.kind == entryBatches {
			f.callbacks.applied(e, f.buffer.results[i].(applyResult)) //nolint:errcheck,forcetypeassert // add stores no other type
		}
	}
	f.callbacks.logged(len(f.buffer.results), logBytes)
	if failure != nil {
		f.stop(logs[len(f.buffer.results)].Index, failure)
		for range len(logs) - len(f.buffer.results) {
			f.buffer.results = append(f.buffer.results, resultStopped)
		}
	}
	return f.buffer.results
}

// report passes the buffered entries to callbacks.report. position is the state's index before them.
func (f *shardFSM) report(logs []*raft.Log, position uint64) {
	if f.callbacks.report == nil {
		return
	}
	for i, e := range f.buffer.entries {
		applied := AppliedEntry{Index: logs[i].Index, Time: logs[i].AppendedAt}
		if applied.Index < position {
			continue
		}
		if applied.Index > position {
			applied.Previous, position = position, applied.Index
		}
		if f.buffer.results[i] == resultApplied {
			applied.Batches, applied.Child = e.batches, e.child
		}
		f.callbacks.report(applied)
	}
}

func (f *shardFSM) decide(now fence, l *raft.Log) (entry, fence, applyResult, error) {
	if l.Type != raft.LogCommand {
		return entry{}, now, resultApplied, nil // a configuration entry changes no data, only the position
	}
	e, err := decodeEntry(l.Data)
	if err != nil {
		return entry{}, now, 0, err
	}
	if f.faults.Has(fault.IgnoreSequence) {
		e.seq = now.seq + 1
	}
	next, ok := now.admit(e, l.Index, l.Term)
	if !ok && f.faults.Has(fault.NoFence) {
		next, ok = now, true
	}
	if !ok {
		return e, now, resultRejected, nil
	}
	return e, next, resultApplied, nil
}

// currentFence returns the fence, or the zero value while the state is changing.
func (f *shardFSM) currentFence() fence {
	if !f.mu.TryLock() {
		return fence{} // do not wait for a long restore
	}
	defer f.mu.Unlock()
	return f.fence
}

// commit atomically applies the buffered batches with the new position and fence, and updates meta.
func (f *shardFSM) commit(next fence, index uint64, logs []*raft.Log) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if index > f.position.Load() {
		if err := f.write(index, next.append(nil)); err != nil {
			return fmt.Errorf("cluster: shard %d: apply entries up to %d: %w", f.shard, index, err)
		}
		f.fence = next
		f.position.Store(index)
	}
	for _, l := range logs {
		if l.Index <= f.meta.Index {
			continue
		}
		if l.Type == raft.LogConfiguration {
			c := raft.DecodeConfiguration(l.Data)
			f.meta = raftlog.NewSnapshotMeta(l.Index, l.Term, c, l.Index)
			f.callbacks.configured(c, l.Index)
		}
		f.meta.Index, f.meta.Term = l.Index, l.Term
	}
	return nil
}

// write passes the buffered entries to the state machine.
func (f *shardFSM) write(index uint64, header []byte) error {
	child := f.buffer.child()
	if child == 0 || f.callbacks.inherit == nil {
		return f.sm.Apply(uint32(f.shard), f.buffer.batches, index, header)
	}
	if c := f.coverage(); child != c.Child() {
		return fmt.Errorf("split off shard %d at depth %d: %w", child, c.Depth, codec.ErrCorrupt)
	}
	if err := f.callbacks.inherit(child, raftlog.NewSnapshotMeta(index, 1, f.meta.Configuration(), index)); err != nil {
		return err
	}
	defer f.loadDepth()
	return f.sm.Split(uint32(f.shard), index, header, index)
}

func (f *shardFSM) snapshot() (Snapshot, raftlog.SnapshotMeta, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.meta.Index == 0 || f.meta.Index < f.position.Load() || len(f.meta.Servers) == 0 {
		return nil, raftlog.SnapshotMeta{}, errNotReplayed
	}
	if f.callbacks.pending() {
		return nil, raftlog.SnapshotMeta{}, errSplitPending
	}
	snapshot, err := f.sm.Snapshot(uint32(f.shard))
	if err != nil {
		return nil, raftlog.SnapshotMeta{}, fmt.Errorf("cluster: shard %d: take a snapshot: %w", f.shard, err)
	}
	return snapshot, f.meta, nil
}

// restore replaces the state with a snapshot. After an error other than errOldSnapshot, the state is
// undefined and the replica must stop.
func (f *shardFSM) restore(content io.Reader, from raftlog.SnapshotMeta) error {
	f.busy.begin()
	defer f.busy.end()
	f.mu.Lock()
	defer f.mu.Unlock()
	err := f.sm.Restore(uint32(f.shard), progressReader{content, &f.busy})
	if errors.Is(err, placement.ErrCoverage) { // from a new leader that has yet to apply a Split entry
		return errOldSnapshot
	}
	f.loadDepth()
	var header []byte
	var position uint64
	if err == nil {
		position, header, err = f.sm.Position(uint32(f.shard))
	}
	if err == nil && position != from.Index {
		err = fmt.Errorf("the restored state is at entry %d: %w", position, codec.ErrCorrupt)
	}
	if err == nil {
		f.fence, err = decodeFence(header)
	}
	if err != nil {
		return err
	}
	f.position.Store(position)
	from.File, from.Size = "", 0
	f.meta = from
	return nil
}

// progressReader restarts a stallTimer with each read, so that a long restore does not count as stalled.
type progressReader struct {
	io.Reader

	timer *stallTimer
}

// Read implements io.Reader.
func (r progressReader) Read(p []byte) (int, error) {
	r.timer.begin()
	return r.Reader.Read(p)
}

// stop makes all further entries fail with resultStopped. Skipping an entry instead would let
// replicas diverge.
func (f *shardFSM) stop(index uint64, err error) {
	f.broken = err
	f.mu.Lock()
	f.meta = raftlog.SnapshotMeta{} // never send this state to a follower
	f.mu.Unlock()
	f.callbacks.stopped(index, err)
}

func (f *shardFSM) resultForAll(logs []*raft.Log, o applyResult) []any {
	results := make([]any, len(logs))
	for i := range results {
		results[i] = o
	}
	return results
}

var errStopped = errors.New("cluster: the replica has stopped")

// Snapshot implements raft.FSM. It fails on a stopped replica, whose log must not be truncated.
func (f *shardFSM) Snapshot() (raft.FSMSnapshot, error) {
	if f.broken != nil {
		return nil, errStopped
	}
	if f.callbacks.pending() {
		return nil, errSplitPending
	}
	return shardSnapshot{sm: f.sm, noSync: f.faults.Has(fault.SnapshotNoSync)}, nil
}

// Restore implements raft.FSM. The caller closes snapshot.
func (f *shardFSM) Restore(snapshot io.ReadCloser) error {
	err := f.broken
	if err == nil {
		err = f.callbacks.install(snapshot)
	}
	if err != nil && f.broken == nil && !errors.Is(err, errOldSnapshot) {
		f.stop(f.position.Load(), err)
	}
	return err
}

// shardSnapshot takes a snapshot by syncing the state store instead of copying it. snapshotSink
// then stores the snapshot's metadata.
type shardSnapshot struct {
	sm     StateMachine
	noSync bool
}

// Persist implements raft.FSMSnapshot.
func (s shardSnapshot) Persist(sink raft.SnapshotSink) error {
	if !s.noSync {
		if err := s.sm.Sync(); err != nil {
			return fmt.Errorf("cluster: make state durable: %w", err)
		}
	}
	if own, ok := sink.(*snapshotSink); ok {
		own.local = true
	}
	return nil
}

// Release implements raft.FSMSnapshot.
func (s shardSnapshot) Release() {}

// Snapshot is a point-in-time view of a shard's state. WriteTo writes a versioned, checksummed
// stream. Close releases the view.
type Snapshot = interface {
	io.WriterTo
	io.Closer
}

// StateMachine holds the state of all shards of a node. Apply must be deterministic: its result
// must not depend on flags, limits, clocks, map order or randomness.
//
// Calls to Create, Apply, Split, Restore and Clear for one shard are serialized.
type StateMachine interface {
	// Create durably adds an empty shard whose placement.Coverage has the given depth.
	Create(shard uint32, depth int) error

	// Depth returns the depth of a shard. ok is false if the shard does not exist. It must not block.
	Depth(shard uint32) (depth int, ok bool)

	// Position returns the index and header of the shard's last Apply, or 0 and nil for a new
	// shard.
	Position(shard uint32) (index uint64, header []byte, err error)

	// Apply executes the batches in order and stores index and header, all atomically. The result
	// need not be durable before Sync. batches may be empty, and index increases with each call. An
	// error stops this node's replica of the shard.
	Apply(shard uint32, batches [][]byte, index uint64, header []byte) error

	// Split atomically gives half of the shard's objects to its child, and stores index and header for the
	// shard, and childIndex without a header for the child. The result need not be durable before Sync.
	Split(shard uint32, index uint64, header []byte, childIndex uint64) error

	// Sync makes all earlier calls to Apply and Split durable.
	Sync() error

	// Snapshot returns a view of the state after the last Apply. It must be fast, and must not
	// block later calls to Apply.
	Snapshot(shard uint32) (Snapshot, error)

	// Size estimates the bytes that the shard occupies on disk. It may leave out recent writes.
	Size(shard uint32) int64

	// Restore durably replaces the shard's state, position, header and depth with a snapshot. It need not
	// be atomic, because the caller repeats it after a crash. It must reject corrupt content. If the snapshot
	// has a lower depth than the shard, it must change nothing and return placement.ErrCoverage.
	Restore(shard uint32, content io.Reader) error

	// Recovered tells the only replica of a recovered shard that acknowledged batches may be lost. It
	// may change the state, but not the position. It may be repeated, and need not be durable before Sync.
	Recovered(shard uint32) error

	// Clear durably deletes the shard. After a crash, the shard must keep its depth until all data is gone.
	Clear(shard uint32) error
}
