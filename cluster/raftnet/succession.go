package raftnet

import (
	"context"
	"errors"
	"time"

	"github.com/hashicorp/raft"
)

type Succession struct {
	Raft    *raft.Raft
	Port    *Port
	Me      raft.ServerID
	Timeout time.Duration
}

const successionLook = 5 * time.Millisecond

// ErrNoSuccessor means that every responding voter declined leadership, so retrying is pointless.
var ErrNobodyLeft = errors.New("no reachable replica accepts leadership")

var errNotReached = errors.New("no eligible replica is reachable and up to date")

// FindSuccessor waits up to one heartbeat timeout for a voter that is ready to lead: the given one,
// or any if to is empty. The voter must respond after the call starts, have the log up to the index
// last, and issue a ticket.
//
// Call it before every leadership transfer. After repeated transfers to a follower whose
// replication is blocked, hashicorp/raft stays in the transfer state and rejects all proposals.
func (s Succession) Find(ctx context.Context, to raft.ServerID) (raft.Server, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, s.Timeout, errNotReached)
	defer cancel()
	last, began := s.Raft.LastIndex(), time.Now()
	ticker := time.NewTicker(successionLook)
	defer ticker.Stop()
	declined := make(map[raft.ServerID]bool)
	for {
		left := false
		for _, server := range s.Raft.GetConfiguration().Configuration().Servers {
			if server.Suffrage != raft.Voter || server.ID == s.Me || to != "" && server.ID != to || declined[server.ID] {
				continue
			}
			left = true
			if _, matched := s.Port.Follower(server.ID); matched < last || !s.Port.Heard(server.ID).After(began) {
				continue
			}
			err := s.Port.FetchTicket(server.ID)
			if err == nil {
				return server, nil
			}
			if errors.Is(err, ErrDeclined) {
				declined[server.ID] = true
			}
		}
		if !left {
			return raft.Server{}, ErrNobodyLeft
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			err := context.Cause(ctx)
			if errors.Is(err, errNotReached) && len(declined) > 0 {
				err = ErrNobodyLeft
			}
			return raft.Server{}, err
		}
	}
}
