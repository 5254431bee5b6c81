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

// snapshotMetaVersion is the format version of a stored SnapshotMeta.
const snapshotMetaVersion = 1

// SnapshotMeta records a snapshot's log position and configuration. It is stored as JSON.
type SnapshotMeta struct {
	Version            int                    `json:"version"`
	Index              uint64                 `json:"index"`
	Term               uint64                 `json:"term"`
	Servers            []raftlib.StoredServer `json:"servers"`
	ConfigurationIndex uint64                 `json:"configuration_index"`
	// File and Size describe the spooled content. They are set only in a pending-install marker.
	File string `json:"file,omitempty"`
	Size int64  `json:"size,omitempty"`
}

// NewSnapshotMeta returns the metadata of a snapshot that covers the log up to index.
func NewSnapshotMeta(index, term uint64, c raft.Configuration, configurationIndex uint64) SnapshotMeta {
	s := SnapshotMeta{Version: snapshotMetaVersion, Index: index, Term: term, ConfigurationIndex: configurationIndex}
	s.Servers = raftlib.StoredServers(c)
	return s
}

// ID returns the Raft snapshot ID.
func (s SnapshotMeta) ID() string { return fmt.Sprintf("%d-%d", s.Term, s.Index) }

// Configuration returns the group's members at the snapshot.
func (s SnapshotMeta) Configuration() raft.Configuration { return raftlib.ConfigurationOf(s.Servers) }

// RaftMeta converts s to the type used by hashicorp/raft.
func (s SnapshotMeta) RaftMeta() *raft.SnapshotMeta {
	return &raft.SnapshotMeta{
		Version: raft.SnapshotVersionMax, ID: s.ID(), Index: s.Index, Term: s.Term,
		Configuration: s.Configuration(), ConfigurationIndex: s.ConfigurationIndex, Size: s.Size,
	}
}

func (s SnapshotMeta) encode() ([]byte, error) {
	data, err := json.Marshal(s)
	if err != nil {
		return nil, fmt.Errorf("cluster: encode snapshot metadata: %w", err)
	}
	return data, nil
}

func decodeSnapshotMeta(data []byte) (SnapshotMeta, error) {
	var s SnapshotMeta
	if err := json.Unmarshal(data, &s); err != nil {
		return SnapshotMeta{}, fmt.Errorf("cluster: decode snapshot metadata: %w: %w", codec.ErrCorrupt, err)
	}
	if s.Version != snapshotMetaVersion {
		return SnapshotMeta{}, fmt.Errorf("cluster: decode snapshot metadata of version %d: %w", s.Version, codec.ErrUnknownVersion)
	}
	if s.Index == 0 || s.Term == 0 || len(s.Servers) == 0 || s.ConfigurationIndex > s.Index || s.Size < 0 ||
		(s.Size > 0) != (s.File != "") {
		return SnapshotMeta{}, fmt.Errorf("cluster: decode snapshot metadata: %w", codec.ErrCorrupt)
	}
	for _, server := range s.Servers {
		if server.Suffrage < int(raft.Voter) || server.Suffrage > int(raft.Staging) || server.ID == "" {
			return SnapshotMeta{}, fmt.Errorf("cluster: decode snapshot metadata: server %q: %w", server.ID, codec.ErrCorrupt)
		}
	}
	return s, nil
}

// Snapshot returns the metadata of the latest snapshot. Its Index is 0 if there is none.
func (g *Log) Snapshot() (SnapshotMeta, error) { return g.loadMeta(keySnapshot) }

// SetSnapshot durably records a snapshot.
func (g *Log) SetSnapshot(s SnapshotMeta) error { return g.storeMeta(keySnapshot, s) }

// PendingInstall returns the marker of a received snapshot that is not yet restored. Its Index is 0
// if there is none.
func (g *Log) PendingInstall() (SnapshotMeta, error) { return g.loadMeta(keyPendingInstall) }

// SetPendingInstall durably records that a received snapshot is about to be restored.
func (g *Log) SetPendingInstall(s SnapshotMeta) error { return g.storeMeta(keyPendingInstall, s) }

func (g *Log) loadMeta(kind byte) (SnapshotMeta, error) {
	data, err := g.db.get(g.keys.of(kind))
	if errors.Is(err, pebble.ErrNotFound) {
		return SnapshotMeta{Version: snapshotMetaVersion}, nil
	}
	if err != nil {
		return SnapshotMeta{}, fmt.Errorf("cluster: read snapshot metadata: %w", err)
	}
	return decodeSnapshotMeta(data)
}

func (g *Log) storeMeta(kind byte, s SnapshotMeta) error {
	data, err := s.encode()
	if err != nil {
		return err
	}
	return g.db.set(g.keys.of(kind), data)
}

// ClearPendingInstall durably removes the record written by SetPendingInstall.
func (g *Log) ClearPendingInstall() error {
	return g.db.check(g.db.db.Delete(g.keys.of(keyPendingInstall), pebble.Sync))
}

// ResetTo completes a snapshot install. In one durable write it deletes all entries, records the
// snapshot and removes the pending-install marker. Deleting entries beyond the snapshot's index is
// safe, because they were never committed.
func (g *Log) ResetTo(s SnapshotMeta) error {
	s.File, s.Size = "", 0
	data, err := s.encode()
	if err != nil {
		return err
	}
	batch := g.db.db.NewBatch()
	err = errors.Join(
		batch.DeleteRange(g.keys.of(keyLog), g.keys.of(keyLog+1), nil),
		batch.Set(g.keys.of(keySnapshot), data, nil),
		batch.Delete(g.keys.of(keyPendingInstall), nil),
	)
	if err == nil {
		err = batch.Commit(pebble.Sync)
	}
	if err := g.db.check(errors.Join(err, batch.Close())); err != nil {
		return err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.cache.reset()
	return nil
}
