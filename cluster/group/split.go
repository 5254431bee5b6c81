package group

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/internal/raftlog"
	"github.com/holdfast-dev/holdfast/placement"
)

// This file holds a replica's part in a split. ../SPLIT.md has the protocol and its rules.

var (
	errSplitPending = errors.New("cluster: the shard's last split is not in the cluster table yet")
	errVoterLags    = errors.New("a voter lacks entries or does not respond")
)

// splitPending reports whether the replica has split further than the saved cluster table says. It then
// keeps its log and sends no snapshot, so that no follower skips the Split entry.
func (g *Group) splitPending() bool { return g.fsm.callbacks.pending() }

// split drains the shard as for a handover, and commits the Split entry that creates child.
func (g *Group) split(ctx context.Context, c MembershipChange) error {
	h := g.handovers
	return h.endEpoch(ctx, func(request *handoverRequest) error {
		index, committed := g.members.configuration(g.raft)
		if request.epoch != c.Ownership || index != c.Configuration || !committed || c.Child != g.fsm.coverage().Child() || g.splitPending() {
			return fmt.Errorf("cluster: split shard %d: the request is out of date", g.shard)
		}
		if err := h.awaitVoters(ctx); err != nil { // do not pause the objects in vain
			return fmt.Errorf("cluster: split shard %d: %w", g.shard, err)
		}
		request.child = c.Child
		return h.drain(ctx)
	})
}

// commitSplit proposes the Split entry and reports whether it was applied. The leader loop calls it between
// two epochs.
func (h *handoverManager) commitSplit(ctx context.Context, request *handoverRequest, term uint64) bool {
	err := h.awaitVoters(ctx)
	if err == nil {
		future := h.raft.Apply(appendSplit(nil, term, request.child), 0)
		if err = h.raft.Wait(future); err == nil && future.Response() != any(resultApplied) {
			err = ErrRejected
		}
	}
	if err != nil {
		err = fmt.Errorf("cluster: split shard %d: %w", h.shard, err)
	}
	request.result <- err
	return err == nil
}

const voterPollInterval = 2 * time.Millisecond

// awaitVoters waits up to one heartbeat timeout until every voter has the log as of the call.
func (h *handoverManager) awaitVoters(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, h.timeout, errVoterLags)
	defer cancel()
	last := h.raft.LastIndex()
	lags := func(server raft.Server) bool {
		if server.ID == h.me || server.Suffrage != raft.Voter {
			return false
		}
		healthy, matched := h.followers.follower(server.ID)
		return !healthy || matched < last
	}
	ticker := time.NewTicker(voterPollInterval)
	defer ticker.Stop()
	for slices.ContainsFunc(h.raft.GetConfiguration().Configuration().Servers, lags) {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// inherit records where the log of a child's replica starts. The replica's next Open starts it there; see
// recoverInstall.
func (h *SharedResources) inherit(child placement.ShardID, number uint64, start raftlog.SnapshotMeta) error {
	log, err := h.DB.OpenLog(child, number)
	if err != nil {
		return err
	}
	return log.SetPendingInstall(start)
}
