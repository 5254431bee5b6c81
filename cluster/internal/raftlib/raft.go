package raftlib

import (
	"sync"

	"github.com/hashicorp/raft"
)

// Raft is the library's replica of a group. Several goroutines may change the part of its
// configuration that can be changed.
type Raft struct {
	*raft.Raft

	reloading sync.Mutex // held while the configuration is changed
}

// Start starts a replica.
func Start(conf *raft.Config, fsm raft.FSM, logs raft.LogStore, stable raft.StableStore, snaps raft.SnapshotStore,
	trans raft.Transport,
) (*Raft, error) {
	r, err := raft.NewRaft(conf, fsm, logs, stable, snaps, trans)
	if err != nil {
		return nil, err
	}
	return &Raft{Raft: r}, nil
}

// Campaign makes a replica that is the only voter stand for election at once,
// instead of after one or two timeouts in which nobody can have anything to say, and any
// other look at its last contact: the library does so when the timeout gets shorter, so it
// is made longer by a nanosecond first.
func (r *Raft) Campaign() error {
	r.reloading.Lock()
	defer r.reloading.Unlock()
	usual := r.ReloadableConfig()
	longer := usual
	longer.HeartbeatTimeout++
	longer.ElectionTimeout++
	if err := r.ReloadConfig(longer); err != nil {
		return err
	}
	return r.ReloadConfig(usual)
}

// LeaveTrail sets how many entries of the log stay behind the next snapshots.
func (r *Raft) LeaveTrail(entries uint64) error {
	r.reloading.Lock()
	defer r.reloading.Unlock()
	conf := r.ReloadableConfig()
	conf.TrailingLogs = entries
	return r.ReloadConfig(conf)
}
