package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/internal/datadir"
	"github.com/holdfast-dev/holdfast/cluster/internal/gossip"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
)

const (
	// bootstrapInterval is the mean time between attempts to form or join a cluster.
	bootstrapInterval = 300 * time.Millisecond
	// A node logs why it is waiting, first after waitLogDelay and then every waitLogInterval.
	waitLogInterval = 5 * time.Second
	waitLogDelay    = time.Second
)

// bootstrapResult says whether a new node must form a cluster or has been accepted by one.
type bootstrapResult struct {
	form        bool
	clusterID   string
	control     uint64 // replica number in the control group
	heartbeatMS int64
}

// bootstrapper makes a new node form or join a cluster. DESIGN.md describes the protocol.
type bootstrapper struct {
	dir       *datadir.Dir
	network   *Network
	promises  *promiseStore
	members   func() []gossip.Member // includes this node
	call      func(ctx context.Context, node string, req peerRequest) (peerResponse, error)
	wake      chan struct{} // capacity 1; signaled when the gossip members change
	level     int           // highest feature level that this node supports
	joinError func() string // why no seed is reachable, or ""
	// nameConflict returns another live member with this node's name; ping checks that it responds.
	nameConflict func() (gossip.Member, bool)
	ping         func(context.Context, gossip.Member) bool
	log          *slog.Logger
}

func (b *bootstrapper) notify() {
	select {
	case b.wake <- struct{}{}:
	default:
	}
}

// run retries until the node may form a cluster, is accepted by one, or fails permanently.
func (b *bootstrapper) run(ctx context.Context) (bootstrapResult, error) {
	due := time.Now().Add(waitLogDelay)
	for {
		result, waitingFor, err := b.attempt(ctx)
		if err != nil || result != (bootstrapResult{}) {
			return result, err
		}
		if joinErr := b.joinError(); joinErr != "" {
			waitingFor += "; " + joinErr
		}
		if now := time.Now(); !now.Before(due) {
			due = now.Add(waitLogInterval)
			b.log.Warn("waiting to form or join a cluster", "waiting_for", waitingFor)
		}
		timer := time.NewTimer(bootstrapInterval/2 + rand.N(bootstrapInterval)) //nolint:gosec // jitter needs no secret
		select {
		case <-timer.C:
		case <-b.wake:
			timer.Stop()
		case <-ctx.Done():
			timer.Stop()
			return bootstrapResult{}, fmt.Errorf("cluster: bootstrap: waiting for %s: %w", waitingFor, context.Cause(ctx))
		}
	}
}

// attempt tries once to form or join a cluster. If it returns neither a result nor an error,
// waitingFor describes the missing precondition.
func (b *bootstrapper) attempt(ctx context.Context) (result bootstrapResult, waitingFor string, err error) {
	if err := b.checkName(ctx); err != nil && b.network.WaitForName {
		return bootstrapResult{}, err.Error(), nil
	} else if err != nil {
		return bootstrapResult{}, "", err
	}
	members := b.members()
	for _, m := range members {
		if !m.Alive || m.Cluster == "" || string(m.Node) == b.dir.Name() {
			continue
		}
		if result, waitingFor, err = b.join(ctx, string(m.Node)); err != nil || result != (bootstrapResult{}) {
			return result, "", err
		}
	}
	if waitingFor != "" {
		return bootstrapResult{}, waitingFor, nil
	}
	if b.dir.Identity().Joining != "" {
		return bootstrapResult{}, "a node of cluster " + b.dir.Identity().Joining, nil
	}
	if err := b.checkPromise(members); err != nil {
		return bootstrapResult{}, "", err
	}
	if b.network.BootstrapExpect == 0 {
		return bootstrapResult{}, "a node that belongs to a cluster", nil
	}
	return b.campaign(ctx, members)
}

// checkName returns ErrNameTaken if another node with this node's name responds to a ping. Gossip
// alone is not proof, because it may still describe this very node from before it lost its disk.
func (b *bootstrapper) checkName(ctx context.Context) error {
	other, ok := b.nameConflict()
	if !ok || !b.ping(ctx, other) {
		return nil
	}
	return fmt.Errorf("%w: %q is the node at %s, with directory %s: start this node with another name and an empty data "+
		"directory instead of %s, or use --wait-for-name",
		ErrNameTaken, other.Node, other.PeerAddr, other.Directory, b.dir.Path())
}

// join sends a join request to the given node and follows one redirect to the control leader.
func (b *bootstrapper) join(ctx context.Context, via string) (result bootstrapResult, waitingFor string, err error) {
	req := peerRequest{Join: &table.JoinNode{
		Node: b.dir.Name(), DirectoryID: b.dir.Identity().DirectoryID,
		Zone: b.network.Zone, FeatureLevel: b.level, Replaces: b.dir.Identity().Replaces,
	}}
	resp, err := b.call(ctx, via, req)
	if err == nil && resp.Leader != "" {
		via = resp.Leader
		resp, err = b.call(ctx, via, req)
	}
	if old := (&table.Table{FeatureLevel: resp.FeatureLevel}).CheckLevel(b.dir.Name(), b.level); old != nil {
		return bootstrapResult{}, "", old
	}
	switch {
	case err != nil:
		b.log.Debug("join request failed", "peer", via, "error", err)
		return bootstrapResult{}, fmt.Sprintf("%s to accept the join request: %v", via, err), nil
	case resp.Joined == nil:
		return bootstrapResult{}, "a leader of the control group", nil
	case b.dir.Identity().Joining != "" && b.dir.Identity().Joining != resp.Joined.ClusterID:
		b.log.Error("node was already accepted by another cluster; empty its data directory to join this one",
			"dir", b.dir.Path(), "cluster", b.dir.Identity().Joining, "other_cluster", resp.Joined.ClusterID)
		return bootstrapResult{}, "a node of cluster " + b.dir.Identity().Joining, nil
	}
	return bootstrapResult{clusterID: resp.Joined.ClusterID, control: resp.Joined.Control, heartbeatMS: resp.Joined.HeartbeatMS}, "", nil
}

// checkPromise returns ErrPromiseLost if the candidate that this node promised to join has
// restarted with a different data directory.
func (b *bootstrapper) checkPromise(members []gossip.Member) error {
	promise := b.promises.current()
	for _, m := range members {
		if promise.Node == string(m.Node) && m.Alive && promise.Directory != m.Directory.String() {
			return fmt.Errorf("%w: %s had directory %s and now has %s: if this is intended, delete %s",
				ErrPromiseLost, promise.Node, promise.Directory, m.Directory, b.dir.Join(promiseFile))
		}
	}
	return nil
}

// campaign makes this node a bootstrap candidate, if eligible, and collects promises to join its
// cluster. Candidates ask their peers in name order, so that rivals do not block each other.
func (b *bootstrapper) campaign(ctx context.Context, members []gossip.Member) (result bootstrapResult, waitingFor string, err error) {
	promise := b.promises.current()
	mine := promise.Node == b.dir.Name() && promise.Directory == b.dir.Identity().DirectoryID
	if promise.Node != "" && !mine {
		return bootstrapResult{}, fmt.Sprintf("%s, whose cluster this node promised to join (%s)", promise.Node, b.dir.Join(promiseFile)), nil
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
		return bootstrapResult{}, fmt.Sprintf("%d nodes, found %d", b.network.BootstrapExpect, len(others)+1), nil
	}
	if !lowest && !mine {
		return bootstrapResult{}, others[0] + " to form the cluster", nil
	}
	if candidate, err := b.promises.promiseSelf(true); err != nil || !candidate {
		return bootstrapResult{}, "another candidate", err
	}
	return b.collectPromises(ctx, others[:b.network.BootstrapExpect-1], !mine || !promise.Asked)
}

// collectPromises requests a promise from each listed node. mayWithdraw is true if it is certain
// that no peer has given this node a promise yet.
func (b *bootstrapper) collectPromises(ctx context.Context, others []string, mayWithdraw bool,
) (result bootstrapResult, waitingFor string, err error) {
	for _, node := range others {
		resp, err := b.call(ctx, node, peerRequest{Promise: &promiseRequest{Node: b.dir.Name(), Directory: b.dir.Identity().DirectoryID}})
		switch {
		case err != nil:
			return bootstrapResult{}, fmt.Sprintf("the promise of %s: %v", node, err), nil
		case resp.Promise == nil:
			return bootstrapResult{}, "", fmt.Errorf("%w: no promise in the response from %s", errMalformedRPC, node)
		case resp.Promise.ClusterID != "":
			return b.join(ctx, node)
		case resp.Promise.Node != b.dir.Name() || resp.Promise.Directory != b.dir.Identity().DirectoryID:
			waitingFor := fmt.Sprintf("%s, whose cluster %s promised to join", resp.Promise.Node, node)
			if mayWithdraw {
				_, err = b.promises.promiseSelf(false)
			}
			return bootstrapResult{}, waitingFor, err
		}
		mayWithdraw = false
	}
	return bootstrapResult{form: true}, "", nil
}

func (b *bootstrapper) handlePromise(req promiseRequest) (promiseResponse, error) {
	if req.Node == b.dir.Name() {
		return promiseResponse{}, errors.New("cluster: promise: two nodes have the same name")
	}
	promise, err := b.promises.grant(req)
	if err != nil {
		return promiseResponse{}, err
	}
	return promiseResponse{Node: promise.Node, Directory: promise.Directory}, nil
}

// bootstrap waits until the node may form a cluster or is accepted by one. If a cluster accepts the
// node, bootstrap records that in the data directory.
func (n *Node) bootstrap(ctx context.Context) (bootstrapResult, error) {
	p, err := openPromiseStore(n.dir, n.cfg.faults)
	if err != nil {
		return bootstrapResult{}, err
	}
	b := &bootstrapper{
		dir: n.dir, network: n.cfg.Network, promises: p, members: n.peers.members.All, call: n.peers.call,
		wake: make(chan struct{}, 1), level: n.cfg.FeatureLevel, joinError: n.peers.seeds.LastError, nameConflict: n.peers.members.NameConflict,
		ping: n.peers.ping, log: n.cfg.Log,
	}
	n.rpc.bootstrap.Store(b)
	result, err := b.run(ctx)
	if err != nil || result.form {
		return result, err
	}
	return result, n.dir.SetJoining(result.clusterID, result.control)
}

// announceCluster deletes the bootstrap promise and gossips the cluster ID. The caller must already
// have written the ID to disk.
func (n *Node) announceCluster() error {
	if b := n.rpc.bootstrap.Load(); b != nil {
		if err := b.promises.remove(); err != nil {
			return err
		}
	}
	if n.peers == nil {
		return nil
	}
	n.peers.members.SetCluster(n.table.ClusterID, n.table.Epoch)
	return nil
}
