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

// outcome is what the state machine of a shard answers to an entry.
type outcome byte

const (
	outcomeApplied outcome = iota + 1
	// outcomeRefused: the fence did not admit the entry; no replica executes it.
	outcomeRefused
	// outcomeStopped: this replica stopped before the entry. Others may execute
	// it, and so may this one after a restart.
	outcomeStopped
)

// fsmHooks are what a shardFSM tells the rest of its replica.
type fsmHooks struct {
	applied    func(e entry, o outcome)         // called for each batches entry, after it took effect
	logged     func(entries, logBytes int)      // called for all that was applied or skipped
	configured func(raft.Configuration, uint64) // called for each configuration that was committed
	install    func(content io.Reader) error    // brings the received snapshot into the state
	stopped    func(index uint64, err error)    // called once, when the replica stops
}

// round is what one call of ApplyBatch has decided so far.
type round struct {
	batches [][]byte // that take effect
	results []any    // an outcome for each log entry
	entries []entry
}

// begin forgets the last round, and keeps its memory.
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

// end lets go of the log entries, which may go.
func (r *round) end() {
	clear(r.batches)
	clear(r.entries)
}

// shardFSM is the raft.BatchingFSM of a shard: a thin shell that checks the
// fence and hands the batches of many entries to the StateMachine in one step.
type shardFSM struct {
	// Fixed before Raft starts.
	shard  placement.ShardID
	sm     StateMachine
	faults fault.Set
	hooks  fsmHooks

	// Owned by the library's goroutine that applies.
	fence  fence
	round  round
	broken error

	position atomic.Uint64 // index of the last entry that the state contains
	busy     busySince     // entries are being applied, or a snapshot restored

	// mu is held while the state changes, so that a snapshot of it and at agree.
	mu sync.Mutex
	at raftlog.Stub // where in the log the state is; behind position until that was replayed
}

// newShardFSM makes the state machine of a replica whose newest snapshot is from.
func newShardFSM(shard placement.ShardID, sm StateMachine, position uint64, f fence, from raftlog.Stub, faults fault.Set) *shardFSM {
	fsm := &shardFSM{shard: shard, sm: sm, fence: f, at: from, faults: faults}
	fsm.position.Store(position)
	return fsm
}

// Apply implements raft.FSM. The library calls ApplyBatch instead.
func (f *shardFSM) Apply(l *raft.Log) any { return f.ApplyBatch([]*raft.Log{l})[0] }

// ApplyBatch implements raft.BatchingFSM. The library calls it from one
// goroutine, in the order of the log, without holes. Entries that the state has
// already, which the library replays after a start, are skipped.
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
		return entry{}, now, outcomeApplied, nil // a configuration only moves the position on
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

// opened returns the fence that the state has now, unless the state is changing.
func (f *shardFSM) opened() fence {
	if !f.mu.TryLock() {
		return fence{} // a received snapshot may take long
	}
	defer f.mu.Unlock()
	return f.fence
}

// commit hands the gathered batches to the state machine, with the new position
// and fence, as one atomic step, and follows where in the log that is.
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

// snapshot returns the state as it is now, and where in the log that is.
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

// restore replaces the state by the content of a snapshot. The replica stops if
// that fails: what the state holds then is nothing at all.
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
		err = fmt.Errorf("its state is at entry %d: %w", position, codec.ErrCorrupt)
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

// stop makes the replica answer everything from here on with outcomeStopped: an
// entry that cannot be applied must not be skipped.
func (f *shardFSM) stop(index uint64, err error) {
	f.broken = err
	f.mu.Lock()
	f.at = raftlog.Stub{} // nobody gets a snapshot of it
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

// errStopped keeps the library from cutting the log of a stopped replica.
var errStopped = errors.New("cluster: the replica has stopped")

// Snapshot implements raft.FSM. The library calls it from the goroutine that applies.
func (f *shardFSM) Snapshot() (raft.FSMSnapshot, error) {
	if f.broken != nil {
		return nil, errStopped
	}
	return shardSnapshot{sm: f.sm, noSync: f.faults.Has(fault.StubNoSync)}, nil
}

// Restore implements raft.FSM: it brings the received snapshot into the state. The
// library closes it.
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

// shardSnapshot makes durable what the state holds; the stub itself is stored by
// the sink when the library closes it, after Persist.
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
