package raftlib

import (
	"fmt"

	"github.com/hashicorp/raft"
)

// Bootstrap writes the initial configuration to a new log. It does nothing if the group already has
// a log or a snapshot.
//
// It replaces raft.BootstrapCluster, which stores the term first and treats a stored term as an
// existing group. A crash between its two writes would leave the group permanently without a
// configuration. Here the first election stores the term.
func Bootstrap(logs raft.LogStore, snaps raft.SnapshotStore, configuration raft.Configuration) error {
	empty, err := IsNew(logs, snaps)
	if err != nil {
		return fmt.Errorf("cluster: check for an existing log or snapshot: %w", err)
	}
	if !empty {
		return nil
	}
	first := &raft.Log{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(configuration)}
	if err := logs.StoreLog(first); err != nil {
		return fmt.Errorf("cluster: store first configuration: %w", err)
	}
	return nil
}

// IsNew reports whether a group has neither log nor snapshot.
func IsNew(logs raft.LogStore, snaps raft.SnapshotStore) (bool, error) {
	last, err := logs.LastIndex()
	if err != nil || last > 0 {
		return false, err
	}
	snapshots, err := snaps.List()
	return len(snapshots) == 0, err
}
