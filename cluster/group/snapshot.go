package group

import (
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/fault"
	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/cluster/internal/spool"
	"github.com/holdfast-dev/holdfast/cluster/raftlog"
	"github.com/holdfast-dev/holdfast/placement"
)

var (
	// errNoContent is the answer to a snapshot that neither declares the state nor
	// brings one.
	errNoContent = errors.New("cluster: a snapshot without content")
	// errOldSnapshot refuses a snapshot that would set the state back.
	errOldSnapshot = errors.New("cluster: the state has more than the snapshot")
	// errNotReplayed means that nobody can say yet in which term and configuration
	// the state is: the replica has not replayed its log since its start.
	errNotReplayed = errors.New("cluster: the state is not replayed yet")
)

// snapshotStore is the raft.SnapshotStore of a replica. The state database is
// durable on its own, so a snapshot of one's own is only a stub, behind which the
// log is cut; the content is read from the state when a follower asks for it, and
// is then as new as the state. A received snapshot is a file, until it is restored.
type snapshotStore struct {
	// Fixed when the replica starts.
	shard  placement.ShardID
	log    *raftlog.Log
	spool  *spool.Dir
	fsm    *shardFSM
	faults fault.Set

	mu sync.Mutex // one stub or mark is written at a time
}

// Create implements raft.SnapshotStore. Whether the snapshot is the replica's own
// or is being received shows only in what happens to the sink.
func (s *snapshotStore) Create(version raft.SnapshotVersion, index, term uint64, configuration raft.Configuration,
	configurationIndex uint64, _ raft.Transport,
) (raft.SnapshotSink, error) {
	if version != raft.SnapshotVersionMax {
		return nil, fmt.Errorf("cluster: create snapshot of version %d: %w", version, codec.ErrUnknownVersion)
	}
	return &snapshotSink{store: s, stub: raftlog.NewStub(index, term, configuration, configurationIndex)}, nil
}

// List implements raft.SnapshotStore.
func (s *snapshotStore) List() ([]*raft.SnapshotMeta, error) {
	stub, err := s.log.Stub()
	if err != nil || stub.Index == 0 {
		return nil, err
	}
	return []*raft.SnapshotMeta{stub.Meta()}, nil
}

// Open implements raft.SnapshotStore: a received snapshot, if that is meant, else
// the state as it is now, which has all that the stub promises and more.
func (s *snapshotStore) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	received, err := s.log.Received()
	if err != nil {
		return nil, nil, err
	}
	if received.Index > 0 && received.ID() == id {
		f, err := s.spool.Open(received.Received, received.Size)
		if err != nil {
			return nil, nil, err
		}
		return received.Meta(), f, nil
	}
	snapshot, stub, err := s.fsm.snapshot()
	if err != nil {
		return nil, nil, err
	}
	content, size, err := s.spool.Fill(s.shard, snapshot)
	if err := errors.Join(err, snapshot.Close()); err != nil {
		return nil, nil, fmt.Errorf("cluster: shard %d: write snapshot up to entry %d: %w", s.shard, stub.Index, err)
	}
	stub.Size = size
	return stub.Meta(), content, nil
}

// declare stores the stub of a state that is durable up to there.
func (s *snapshotStore) declare(stub raftlog.Stub) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	now, err := s.log.Stub()
	if err != nil {
		return err
	}
	if stub.Index < now.Index { // a snapshot was installed meanwhile
		return errOldSnapshot
	}
	return s.log.SetStub(stub)
}

// snapshotSink takes one snapshot.
type snapshotSink struct {
	store *snapshotStore
	stub  raftlog.Stub

	declared bool        // Persist has made the state durable: it is the replica's own
	file     *spool.File // nil until content comes
	ended    bool
}

// ID implements raft.SnapshotSink.
func (s *snapshotSink) ID() string { return s.stub.ID() }

// Write implements raft.SnapshotSink. Content comes only with a received snapshot.
func (s *snapshotSink) Write(data []byte) (int, error) {
	if s.declared || s.ended {
		return 0, errNoContent
	}
	if s.file == nil {
		if s.stub.Index <= s.store.fsm.position.Load() {
			return 0, errOldSnapshot
		}
		file, err := s.store.spool.Create(s.store.shard)
		if err != nil {
			return 0, err
		}
		s.file = file
		s.stub.Received = file.Name()
	}
	n, err := s.file.Write(data)
	s.stub.Size += int64(n)
	return n, err
}

// Close implements raft.SnapshotSink: it returns when the stub is durable, or the
// content with the mark that it has to be restored. By then Persist has made the
// state durable; a stub that came first would, after a power loss, leave a log
// that starts behind what the state still has.
func (s *snapshotSink) Close() error {
	if s.ended {
		return nil
	}
	s.ended = true
	switch {
	case s.declared:
		return s.store.declare(s.stub)
	case s.file == nil:
		return errNoContent
	}
	if err := s.file.Settle(); err != nil {
		return err
	}
	if s.store.faults.Has(fault.LogBeforeState) {
		if err := s.store.log.BeginBehind(s.stub); err != nil {
			return err
		}
	}
	return s.store.log.SetReceived(s.stub)
}

// Cancel implements raft.SnapshotSink.
func (s *snapshotSink) Cancel() error {
	if s.ended || s.file == nil {
		s.ended = true
		return nil
	}
	s.ended = true
	return s.file.Discard()
}
