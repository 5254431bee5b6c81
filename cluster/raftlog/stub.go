package raftlog

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/cluster/internal/raftlib"
)

// stubVersion is the newest form of a stored snapshot stub.
const stubVersion = 1

// Stub says what a snapshot contains, without the content: how far the state
// went, and the configuration there. It is stored as JSON: it is written rarely
// and read by people.
type Stub struct {
	Version            int                    `json:"version"`
	Index              uint64                 `json:"index"`
	Term               uint64                 `json:"term"`
	Servers            []raftlib.StoredServer `json:"servers"`
	ConfigurationIndex uint64                 `json:"configuration_index"`
	// Received names the file with the content, of Size bytes, if this is the mark
	// of a snapshot that was received and has to be restored.
	Received string `json:"received,omitempty"`
	Size     int64  `json:"size,omitempty"`
}

// NewStub returns the stub of a snapshot that contains the entries up to an index.
func NewStub(index, term uint64, c raft.Configuration, configurationIndex uint64) Stub {
	s := Stub{Version: stubVersion, Index: index, Term: term, ConfigurationIndex: configurationIndex}
	s.Servers = raftlib.StoredServers(c)
	return s
}

// ID returns the name that Raft's library has for the snapshot.
func (s Stub) ID() string { return fmt.Sprintf("%d-%d", s.Term, s.Index) }

// Configuration returns the group's members at the snapshot.
func (s Stub) Configuration() raft.Configuration { return raftlib.ConfigurationOf(s.Servers) }

// Meta returns the stub as Raft's library wants it.
func (s Stub) Meta() *raft.SnapshotMeta {
	return &raft.SnapshotMeta{
		Version: raft.SnapshotVersionMax, ID: s.ID(), Index: s.Index, Term: s.Term,
		Configuration: s.Configuration(), ConfigurationIndex: s.ConfigurationIndex, Size: s.Size,
	}
}

func (s Stub) encode() ([]byte, error) {
	data, err := json.Marshal(s)
	if err != nil {
		return nil, fmt.Errorf("cluster: encode snapshot stub: %w", err)
	}
	return data, nil
}

// DecodeStub reads a stored stub.
func DecodeStub(data []byte) (Stub, error) {
	var s Stub
	if err := json.Unmarshal(data, &s); err != nil {
		return Stub{}, fmt.Errorf("cluster: decode snapshot stub: %w: %w", codec.ErrCorrupt, err)
	}
	if s.Version != stubVersion {
		return Stub{}, fmt.Errorf("cluster: decode snapshot stub of version %d: %w", s.Version, codec.ErrUnknownVersion)
	}
	if s.Index == 0 || s.Term == 0 || len(s.Servers) == 0 || s.ConfigurationIndex > s.Index || s.Size < 0 ||
		(s.Size > 0) != (s.Received != "") {
		return Stub{}, fmt.Errorf("cluster: decode snapshot stub: %w", codec.ErrCorrupt)
	}
	for _, server := range s.Servers {
		if server.Suffrage < int(raft.Voter) || server.Suffrage > int(raft.Staging) || server.ID == "" {
			return Stub{}, fmt.Errorf("cluster: decode snapshot stub: server %q: %w", server.ID, codec.ErrCorrupt)
		}
	}
	return s, nil
}

// Stub returns the newest snapshot of the state; its index is 0 if there is none.
func (g *Log) Stub() (Stub, error) { return g.loadStub(keyStub) }

// SetStub declares a snapshot of the state, durably.
func (g *Log) SetStub(s Stub) error { return g.storeStub(keyStub, s) }

// Received returns the mark of a received snapshot that has to be restored; its index is
// 0 if there is none.
func (g *Log) Received() (Stub, error) { return g.loadStub(keyReceived) }

// SetReceived sets that mark, durably.
func (g *Log) SetReceived(s Stub) error { return g.storeStub(keyReceived, s) }

// loadStub returns the stub under that kind of key; Index is 0 if there is none.
func (g *Log) loadStub(kind byte) (Stub, error) {
	data, err := g.db.get(g.keys.of(kind))
	if errors.Is(err, pebble.ErrNotFound) {
		return Stub{Version: stubVersion}, nil
	}
	if err != nil {
		return Stub{}, fmt.Errorf("cluster: read snapshot stub: %w", err)
	}
	return DecodeStub(data)
}

// storeStub stores a stub under that kind of key, durably.
func (g *Log) storeStub(kind byte, s Stub) error {
	data, err := s.encode()
	if err != nil {
		return err
	}
	return g.db.set(g.keys.of(kind), data)
}

// DropReceived removes the mark of a received snapshot, durably.
func (g *Log) DropReceived() error {
	return g.db.check(g.db.db.Delete(g.keys.of(keyReceived), pebble.Sync))
}

// BeginBehind makes the log begin behind a snapshot that the state has restored, in one
// durable step: no entry is left, the stub is stored and the mark is gone. Entries
// behind the snapshot's index, if there are any, were never committed.
func (g *Log) BeginBehind(s Stub) error {
	s.Received, s.Size = "", 0
	data, err := s.encode()
	if err != nil {
		return err
	}
	batch := g.db.db.NewBatch()
	err = errors.Join(
		batch.DeleteRange(g.keys.of(keyLog), g.keys.of(keyLog+1), nil),
		batch.Set(g.keys.of(keyStub), data, nil),
		batch.Delete(g.keys.of(keyReceived), nil),
	)
	if err == nil {
		err = batch.Commit(pebble.Sync)
	}
	if err := g.db.check(errors.Join(err, batch.Close())); err != nil {
		return err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.span.empty()
	return nil
}
