package raftnet

import (
	"context"
	"errors"
	"time"

	"github.com/hashicorp/raft"
)

const successorPollInterval = 5 * time.Millisecond

// ErrNoSuccessor means that every responding voter declined leadership, so retrying is pointless.
var ErrNoSuccessor = errors.New("no reachable replica accepts leadership")

var errSuccessorNotReady = errors.New("no eligible replica is reachable and up to date")

// FindSuccessor waits up to one heartbeat timeout for a voter that is ready to lead: the given one,
// or any if to is empty. The voter must respond after the call starts, have the log up to the index
// last, and issue a ticket.
//
// Call it before every leadership transfer. After repeated transfers to a follower whose
// replication is blocked, hashicorp/raft stays in the transfer state and rejects all proposals.
func (t *Transport) FindSuccessor(ctx context.Context, to raft.ServerID, last uint64) (raft.Server, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, t.mux.cfg.Timeout, errSuccessorNotReady)
	defer cancel()
	began := time.Now()
	ticker := time.NewTicker(successorPollInterval)
	defer ticker.Stop()
	declined := make(map[raft.ServerID]bool)
	for {
		left := false
		for _, server := range t.hooks.Load().configuration().Servers {
			if server.Suffrage != raft.Voter || server.ID == t.id || to != "" && server.ID != to || declined[server.ID] {
				continue
			}
			left = true
			if _, matched := t.Follower(server.ID); matched < last || !t.lastResponse(server.ID).After(began) {
				continue
			}
			err := t.FetchTicket(server.ID)
			if err == nil {
				return server, nil
			}
			if errors.Is(err, errDeclined) {
				declined[server.ID] = true
			}
		}
		if !left {
			return raft.Server{}, ErrNoSuccessor
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			err := context.Cause(ctx)
			if errors.Is(err, errSuccessorNotReady) && len(declined) > 0 {
				err = ErrNoSuccessor
			}
			return raft.Server{}, err
		}
	}
}
