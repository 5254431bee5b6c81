package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/gossip"
	"github.com/holdfast-dev/holdfast/cluster/internal/datadir"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
)

const (
	// bootstrapInterval is the mean time between attempts to form or join a cluster.
	formingPause = 300 * time.Millisecond
	// A waiting node logs the reason after waitLogDelay and then every waitLogInterval.
	formingReport = 5 * time.Second
	firstReport   = time.Second
)

// bootstrapResult tells a new node either to form a cluster or which cluster accepted it.
type admission struct {
	form        bool
	clusterID   string
	control     uint64 // replica number in the control group
	heartbeatMS int64
}

// bootstrapper forms or joins a cluster for a node that has none. DESIGN.md has the protocol.
type bootstrapper struct {
	dir      *datadir.Dir
	network  *Network
	promises *promises
	all      func() []gossip.Member // includes this node
	call     func(ctx context.Context, node string, q peerRequest) (peerAnswer, error)
	wake     chan struct{} // capacity 1: membership changed
	level    int           // highest feature level that this node supports
	trouble  func() string // why no seed is reachable, or ""
	// nameConflict returns another live member with this node's name; ping checks that it responds.
	namesake func() (gossip.Member, bool)
	answers  func(context.Context, gossip.Member) bool
	log      *slog.Logger
}

// notify triggers another attempt. It does not block.
func (b *bootstrapper) changed() {
	select {
	case b.wake <- struct{}{}:
	default:
	}
}

// run retries until the node may form a cluster, is accepted by one, or fails permanently.
func (b *bootstrapper) run(ctx context.Context) (admission, error) {
	due := time.Now().Add(firstReport)
	for {
		a, waits, err := b.look(ctx)
		if err != nil || a != (admission{}) {
			return a, err
		}
		if trouble := b.trouble(); trouble != "" {
			waits += "; " + trouble
		}
		if now := time.Now(); !now.Before(due) {
			due = now.Add(formingReport)
			b.log.Warn("waiting to form or join a cluster", "waits_for", waits)
		}
		timer := time.NewTimer(formingPause/2 + rand.N(formingPause)) //nolint:gosec // jitter needs no secret
		select {
		case <-timer.C:
		case <-b.wake:
			timer.Stop()
		case <-ctx.Done():
			timer.Stop()
			return admission{}, fmt.Errorf("cluster: bootstrap: waiting for %s: %w", waits, context.Cause(ctx))
		}
	}
}

// attempt tries once to form or join a cluster. If it returns neither a result nor an error,
// waitingFor describes the missing precondition.
func (b *bootstrapper) look(ctx context.Context) (a admission, waits string, err error) {
	if err := b.checkName(ctx); err != nil && b.network.WaitForName {
		return admission{}, err.Error(), nil
	} else if err != nil {
		return admission{}, "", err
	}
	members := b.all()
	for _, m := range members {
		if !m.Alive || m.Cluster == "" || string(m.Node) == b.dir.Name() {
			continue
		}
		if a, waits, err = b.join(ctx, string(m.Node)); err != nil || a != (admission{}) {
			return a, "", err
		}
	}
	if waits != "" {
		return admission{}, waits, nil
	}
	if b.dir.Identity().Joining != "" {
		return admission{}, "a node of cluster " + b.dir.Identity().Joining, nil
	}
	if err := b.checkPromise(members); err != nil {
		return admission{}, "", err
	}
	if b.network.BootstrapExpect == 0 {
		return admission{}, "a node that belongs to a cluster", nil
	}
	return b.propose(ctx, members)
}

// checkName returns ErrNameTaken if another node with this node's name responds. A stale gossip
// record, such as this node's own from before a disk loss, does not respond and is ignored.
func (b *bootstrapper) checkName(ctx context.Context) error {
	other, ok := b.namesake()
	if !ok || !b.answers(ctx, other) {
		return nil
	}
	return fmt.Errorf("%w: %q is the node at %s, with directory %s: start this node with another name and an empty data "+
		"directory instead of %s, or use --wait-for-name",
		ErrNameTaken, other.Node, other.Internal, other.Directory, b.dir.Path())
}

// join sends a join request to the node via and follows one redirect to the control leader.
func (b *bootstrapper) join(ctx context.Context, via string) (a admission, waits string, err error) {
	q := peerRequest{Join: &table.Join{
		Node: b.dir.Name(), DirectoryID: b.dir.Identity().DirectoryID,
		Zone: b.network.Zone, FeatureLevel: b.level,
	}}
	answer, err := b.call(ctx, via, q)
	if err == nil && answer.Leader != "" {
		via = answer.Leader
		answer, err = b.call(ctx, via, q)
	}
	if old := (&table.Table{FeatureLevel: answer.FeatureLevel}).Readable(b.dir.Name(), b.level); old != nil {
		return admission{}, "", old
	}
	switch {
	case err != nil:
		b.log.Debug("join request failed", "peer", via, "error", err)
		return admission{}, fmt.Sprintf("%s to accept the join request: %v", via, err), nil
	case answer.Joined == nil:
		return admission{}, "a leader of the control group", nil
	case b.dir.Identity().Joining != "" && b.dir.Identity().Joining != answer.Joined.ClusterID:
		b.log.Error("node was already accepted by another cluster; empty its data directory to join this one",
			"dir", b.dir.Path(), "cluster", b.dir.Identity().Joining, "other_cluster", answer.Joined.ClusterID)
		return admission{}, "a node of cluster " + b.dir.Identity().Joining, nil
	}
	return admission{clusterID: answer.Joined.ClusterID, control: answer.Joined.Control, heartbeatMS: answer.Joined.HeartbeatMS}, "", nil
}

// checkPromise returns ErrPromiseLost if the candidate that holds this node's promise has restarted
// with a different data directory.
func (b *bootstrapper) checkPromise(members []gossip.Member) error {
	made := b.promises.now()
	for _, m := range members {
		if made.Node == string(m.Node) && m.Alive && made.Directory != m.Directory.String() {
			return fmt.Errorf("%w: %s had directory %s and now has %s: if this is intended, delete %s",
				ErrPromiseLost, made.Node, made.Directory, m.Directory, b.dir.Join(promiseFile))
		}
	}
	return nil
}

// campaign makes this node a candidate, if it is eligible, and collects promises. All candidates
// ask their peers in name order, so one of two competing candidates gets ahead.
func (b *bootstrapper) propose(ctx context.Context, members []gossip.Member) (a admission, waits string, err error) {
	made := b.promises.now()
	mine := made.Node == b.dir.Name() && made.Directory == b.dir.Identity().DirectoryID
	if made.Node != "" && !mine {
		return admission{}, fmt.Sprintf("%s, whose cluster this node promised to join (%s)", made.Node, b.dir.Join(promiseFile)), nil
	}
	var others []string
	lowest := true
	for _, m := range members {
		if m.Alive && m.Cluster == "" && string(m.Node) != b.dir.Name() {
			others = append(others, string(m.Node))
			lowest = lowest && b.dir.Name() < string(m.Node)
		}
	}
	if len(others)+1 < b.network.BootstrapExpect {
		return admission{}, fmt.Sprintf("%d nodes, found %d", b.network.BootstrapExpect, len(others)+1), nil
	}
	if !lowest && !mine {
		return admission{}, others[0] + " to form the cluster", nil
	}
	if standing, err := b.promises.stand(true); err != nil || !standing {
		return admission{}, "another candidate", err
	}
	return b.collect(ctx, others[:b.network.BootstrapExpect-1], !mine || !made.Asked)
}

// collectPromises requests a promise from each of others. mayWithdraw is true if no peer can have
// given this node a promise yet.
func (b *bootstrapper) collect(ctx context.Context, others []string, alone bool) (a admission, waits string, err error) {
	for _, node := range others {
		answer, err := b.call(ctx, node, peerRequest{Promise: &promiseRequest{Node: b.dir.Name(), Directory: b.dir.Identity().DirectoryID}})
		switch {
		case err != nil:
			return admission{}, fmt.Sprintf("the promise of %s: %v", node, err), nil
		case answer.Promise == nil:
			return admission{}, "", fmt.Errorf("%w: no promise in the response from %s", errPeerCall, node)
		case answer.Promise.ClusterID != "":
			return b.join(ctx, node)
		case answer.Promise.Node != b.dir.Name() || answer.Promise.Directory != b.dir.Identity().DirectoryID:
			waits := fmt.Sprintf("%s, whose cluster %s promised to join", answer.Promise.Node, node)
			if alone {
				_, err = b.promises.stand(false)
			}
			return admission{}, waits, err
		}
		alone = false
	}
	return admission{form: true}, "", nil
}

// handlePromise serves another candidate's promise request.
func (b *bootstrapper) promise(q promiseRequest) (promiseAnswer, error) {
	if q.Node == b.dir.Name() {
		return promiseAnswer{}, errors.New("cluster: promise: two nodes have the same name")
	}
	made, err := b.promises.give(q)
	if err != nil {
		return promiseAnswer{}, err
	}
	return promiseAnswer{Node: made.Node, Directory: made.Directory}, nil
}
