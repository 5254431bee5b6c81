package group

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/cluster/raftlog"
	"github.com/holdfast-dev/holdfast/placement"
)

// applyResult is the state machine's result for one log entry.
type outcome byte

const (
	outcomeApplied outcome = iota + 1
	// resultRejected means that the fence rejected the entry, as it does on every replica.
	outcomeRefused
	// resultStopped means that this replica stopped before the entry. Other replicas may apply it,
	// and so may this one after a restart.
	outcomeStopped
)

// fsmHooks are the callbacks from a shardFSM to its Group.
type fsmHooks struct {
	applied    func(e entry, o outcome)         // after each entryBatches is applied or rejected
	logged     func(entries, logBytes int)      // after entries are applied or skipped
	configured func(raft.Configuration, uint64) // for each committed configuration
	install    func(content io.Reader) error    // restores a received snapshot
	stopped    func(index uint64, err error)    // once, when the replica stops
}

// applyBuffer accumulates the results of one ApplyBatch call. Its memory is reused.
type round struct {
	batches [][]byte // admitted by the fence
	results []any    // one applyResult per log entry
	entries []entry
}

func (r *round) begin() {
	r.batches = r.batches[:0]
	r.results = r.results[:0]
	r.entries = r.entries[:0]
}

func (r *round) add(e entry, o outcome) {
	if o == outcomeApplied {
		r.batches = append(r.batches, e.batches...)
	}
	r.entries = append(r.entries, e)
	r.results = append(r.results, o)
}

// end drops the references to log data.
func (r *round) end() {
	clear(r.batches)
	clear(r.entries)
}

// shardFSM is a shard's raft.BatchingFSM. It checks entries against the fence and passes their
// batches to the StateMachine in one atomic step.
type shardFSM struct {
	// Fixed before Raft starts.
	shard  placement.ShardID
	sm     StateMachine
	faults fault.Set
	hooks  fsmHooks

	// Owned by Raft's apply goroutine.
	fence  fence
	round  round
	broken error

	position atomic.Uint64 // index of the last entry that the state contains
	busy     busySince     // runs during an apply or a restore

	// mu is held while the state changes, so that a snapshot always matches meta.
	mu sync.Mutex
	at raftlog.Stub // describes the state; lags position until the log is replayed
}

func newShardFSM(shard placement.ShardID, sm StateMachine, position uint64, f fence, from raftlog.Stub, faults fault.Set) *shardFSM {
	fsm := &shardFSM{shard: shard, sm: sm, fence: f, at: from, faults: faults}
	fsm.position.Store(position)
	return fsm
}

// Apply implements raft.FSM. The library calls ApplyBatch instead.
func (f *shardFSM) Apply(l *raft.Log) any { return f.ApplyBatch([]*raft.Log{l})[0] }

// ApplyBatch implements raft.BatchingFSM. Raft calls it from one goroutine, in log order. Entries
// replayed after a restart are skipped if the state already contains them.
func (f *shardFSM) ApplyBatch(logs []*raft.Log) []any {
	if f.broken != nil {
		return f.answerAll(logs, outcomeStopped)
	}
	f.busy.begin()
	defer f.busy.end()
	f.round.begin()
	defer f.round.end()
	fence, position := f.fence, f.position.Load()
	last, logBytes := position, 0
	var failure error
	for _, l := range logs {
		logBytes += len(l.Data)
		if l.Index <= position {
			f.round.add(entry{}, outcomeApplied)
			continue
		}
		e, next, o, err := f.decide(fence, l)
		if err != nil {
			failure = fmt.Errorf("cluster: shard %d: entry %d: %w", f.shard, l.Index, err)
			break
		}
		fence, last = next, l.Index
		f.round.add(e, o)
	}
	if err := f.commit(fence, last, logs[:len(f.round.results)]); err != nil {
		f.stop(last, err)
		return f.answerAll(logs, outcomeStopped)
	}
	for i, e := range f.round.entries {
		if e.kind == entryBatches {
			f.hooks.applied(e, f.round.results[i].(outcome)) //nolint:errcheck,forcetypeassert // add puts nothing else in
		}
	}
	f.hooks.logged(len(f.round.results), logBytes)
	if failure != nil {
		f.stop(logs[len(f.round.results)].Index, failure)
		for range len(logs) - len(f.round.results) {
			f.round.results = append(f.round.results, outcomeStopped)
		}
	}
	return f.round.results
}

// decide reads a log entry and checks it against the fence.
func (f *shardFSM) decide(now fence, l *raft.Log) (entry, fence, outcome, error) {
	if l.Type != raft.LogCommand {
		return entry{}, now, outcomeApplied, nil // a configuration only advances the position
	}
	e, err := decodeEntry(l.Data)
	if err != nil {
		return entry{}, now, 0, err
	}
	if f.faults.Has(fault.NoN) {
		e.n = now.n + 1
	}
	next, ok := now.admit(e, l.Index, l.Term)
	if !ok && f.faults.Has(fault.NoFence) {
		next, ok = now, true
	}
	if !ok {
		return e, now, outcomeRefused, nil
	}
	return e, next, outcomeApplied, nil
}

// currentFence returns the fence, or the zero value while the state is changing.
func (f *shardFSM) opened() fence {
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
		err := f.sm.Apply(uint32(f.shard), f.round.batches, index, next.append(nil))
		if err != nil {
			return fmt.Errorf("cluster: shard %d: apply entries up to %d: %w", f.shard, index, err)
		}
		f.fence = next
		f.position.Store(index)
	}
	for _, l := range logs {
		if l.Index <= f.at.Index {
			continue
		}
		if l.Type == raft.LogConfiguration {
			c := raft.DecodeConfiguration(l.Data)
			f.at = raftlog.NewStub(l.Index, l.Term, c, l.Index)
			f.hooks.configured(c, l.Index)
		}
		f.at.Index, f.at.Term = l.Index, l.Term
	}
	return nil
}

// snapshot returns the current state and its metadata.
func (f *shardFSM) snapshot() (Snapshot, raftlog.Stub, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.at.Index == 0 || f.at.Index < f.position.Load() || len(f.at.Servers) == 0 {
		return nil, raftlog.Stub{}, errNotReplayed
	}
	snapshot, err := f.sm.Snapshot(uint32(f.shard))
	if err != nil {
		return nil, raftlog.Stub{}, fmt.Errorf("cluster: shard %d: take a snapshot: %w", f.shard, err)
	}
	return snapshot, f.at, nil
}

// restore replaces the state with a snapshot. After an error the state is undefined and the replica
// must stop.
func (f *shardFSM) restore(content io.Reader, from raftlog.Stub) error {
	f.busy.begin()
	defer f.busy.end()
	f.mu.Lock()
	defer f.mu.Unlock()
	err := f.sm.Restore(uint32(f.shard), content)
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
	from.Received, from.Size = "", 0
	f.at = from
	return nil
}

// stop makes all further entries fail with resultStopped. Skipping an entry instead would let
// replicas diverge.
func (f *shardFSM) stop(index uint64, err error) {
	f.broken = err
	f.mu.Lock()
	f.at = raftlog.Stub{} // never send this state to a follower
	f.mu.Unlock()
	f.hooks.stopped(index, err)
}

func (f *shardFSM) answerAll(logs []*raft.Log, o outcome) []any {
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
	return shardSnapshot{sm: f.sm, noSync: f.faults.Has(fault.StubNoSync)}, nil
}

// Restore implements raft.FSM. The caller closes snapshot.
func (f *shardFSM) Restore(snapshot io.ReadCloser) error {
	err := f.broken
	if err == nil {
		err = f.hooks.install(snapshot)
	}
	if err != nil && f.broken == nil && !errors.Is(err, errOldSnapshot) {
		f.stop(f.position.Load(), err)
	}
	return err
}

// shardSnapshot syncs the state store instead of copying it. The sink stores the metadata
// afterwards.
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
		own.declared = true
	}
	return nil
}

// Release implements raft.FSMSnapshot.
func (s shardSnapshot) Release() {}
