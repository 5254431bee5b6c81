package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
)

// errKeyNotFound must have exactly this text, which hashicorp/raft matches.
var errKeyNotFound = errors.New("not found")

// stableStore is the raft.StableStore for one replica's term and vote.
type stableStore struct {
	db   *DB
	keys replicaKeyPrefix

	// vote buffers the term of a vote until its candidate is stored. Only Raft's main loop uses it.
	vote uint64
}

// Set implements raft.StableStore. It stores a vote's candidate and term atomically.
func (s *stableStore) Set(key, value []byte) error {
	if string(key) != raftlib.VoteCandidate || s.vote == 0 {
		return s.db.set(s.keys.stable(key), value)
	}
	batch := s.db.db.NewBatch()
	defer func() { _ = batch.Close() }() // Close only frees memory
	if err := errors.Join(
		batch.Set(s.keys.stable([]byte(raftlib.VoteTerm)), binary.BigEndian.AppendUint64(nil, s.vote), nil),
		batch.Set(s.keys.stable(key), value, nil),
	); err != nil {
		return s.db.check(err)
	}
	s.vote = 0
	write := s.db.writes.begin()
	defer s.db.writes.end(write)
	return s.db.check(batch.Commit(pebble.Sync))
}

// Get implements raft.StableStore.
func (s *stableStore) Get(key []byte) ([]byte, error) {
	value, err := s.db.get(s.keys.stable(key))
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, errKeyNotFound
	}
	return value, err
}

// SetUint64 implements raft.StableStore. It buffers a vote's term until Raft stores the candidate.
// A crash between two separate writes would pair the new term with the previous candidate, and Raft
// would then grant that candidate a vote without checking its log.
func (s *stableStore) SetUint64(key []byte, value uint64) error {
	if string(key) == raftlib.VoteTerm {
		s.vote = value
		return nil
	}
	return s.Set(key, binary.BigEndian.AppendUint64(nil, value))
}

// GetUint64 implements raft.StableStore.
func (s *stableStore) GetUint64(key []byte) (uint64, error) {
	value, err := s.Get(key)
	if err != nil {
		return 0, err
	}
	if len(value) != 8 {
		return 0, fmt.Errorf("cluster: read %q of a group: %w", key, codec.ErrCorrupt)
	}
	return binary.BigEndian.Uint64(value), nil
}
