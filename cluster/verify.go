package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/placement"
)

// DefaultVerifyInterval is the default for Network.VerifyInterval.
const DefaultVerifyInterval = 24 * time.Hour

const (
	// digestWaitHeartbeats is how many heartbeat timeouts Verify waits for a replica to reach the
	// entry. An idle follower learns of a commit within four.
	digestWaitHeartbeats = 20
	// digestPollsPerHeartbeat sets how often Verify asks a replica for its hash.
	digestPollsPerHeartbeat = 5
)

// Verification is the result of comparing a shard's replicas. The JSON encoding is stable.
type Verification struct {
	Shard   placement.ShardID `json:"shard"`
	Outcome VerifyOutcome     `json:"outcome"`
	// Index is the log index at which the states were hashed.
	Index    uint64        `json:"index"`
	Replicas []ReplicaHash `json:"replicas"`
}

// ReplicaHash is the hash of a replica's state, or the reason why there is none.
type ReplicaHash struct {
	Node   placement.NodeID `json:"node"`
	Number uint64           `json:"number"`
	Hash   string           `json:"hash"`
	Error  string           `json:"error"`
	// SetAside reports that the replica differs from the majority and is being replaced.
	SetAside bool `json:"set_aside"`
}

// VerifyOutcome summarizes a Verification.
type VerifyOutcome string

const (
	// VerifyEqual means that all replicas have the same state.
	VerifyEqual VerifyOutcome = "equal"
	// VerifyIncomplete means that some replicas gave no hash, and that the others are equal.
	VerifyIncomplete VerifyOutcome = "incomplete"
	// VerifyRepairing means that a minority of the replicas differs and is being replaced.
	VerifyRepairing VerifyOutcome = "repairing"
	// VerifyDifferent means that replicas differ and remain in use, because no state has a majority.
	VerifyDifferent VerifyOutcome = "different"
)

// VerifyOutcomes returns all outcomes.
func VerifyOutcomes() []VerifyOutcome {
	return []VerifyOutcome{VerifyEqual, VerifyIncomplete, VerifyRepairing, VerifyDifferent}
}

// String returns the metric label of the outcome.
func (o VerifyOutcome) String() string { return string(o) }

// verifyRequest is one step of a verification. Without Replica, it asks the owner to start one.
type verifyRequest struct {
	Shard   placement.ShardID `json:"shard"`
	Replica uint64            `json:"replica,omitempty"`
	Index   uint64            `json:"index,omitempty"`
	// Differs tells the replica that its hash at Index differs from that of the majority.
	Differs bool `json:"differs,omitempty"`
}

type verifyResponse struct {
	Index    uint64          `json:"index,omitempty"`
	Replicas []raft.ServerID `json:"replicas,omitempty"`
	Digest   group.Digest    `json:"digest,omitzero"`
	// Level is the newest feature level of the responder's release. Another release may encode the
	// same state differently.
	Level int `json:"level"`
}

// Verify makes all replicas of a shard hash their state at one log index, and compares the hashes.
// If a majority of the replicas agrees, the others are set aside and rebuilt. Writes continue
// meanwhile. Verify fails only if the shard has no owner or ctx ends.
func (n *Node) Verify(ctx context.Context, shard placement.ShardID) (Verification, error) {
	v, err := n.hashReplicas(ctx, shard)
	if err != nil {
		return v, fmt.Errorf("cluster: verify shard %d: %w", shard, err)
	}
	counts := make(map[string]int)
	for _, r := range v.Replicas {
		counts[r.Hash]++
	}
	missing := counts[""]
	delete(counts, "")
	majority := slices.IndexFunc(v.Replicas, func(r ReplicaHash) bool { return counts[r.Hash] > len(v.Replicas)/2 })
	switch {
	case len(counts) <= 1 && missing == 0:
		v.Outcome = VerifyEqual
	case len(counts) <= 1:
		v.Outcome = VerifyIncomplete
	case majority >= 0 && n.setAsideMinority(ctx, &v, v.Replicas[majority].Hash):
		v.Outcome = VerifyRepairing
	default:
		v.Outcome = VerifyDifferent
		n.cfg.Log.Error("replicas differ and cannot be repaired; see HoldfastReplicasDiffer in docs/operations/runbook.md",
			"shard", shard, "index", v.Index, "replicas", fmt.Sprintf("%+v", v.Replicas))
	}
	if v.Outcome != VerifyIncomplete {
		n.replicas.differing[shard].Store(v.Outcome == VerifyDifferent)
	}
	n.cfg.Events.ShardVerified(v)
	return v, nil
}

func (n *Node) hashReplicas(ctx context.Context, shard placement.ShardID) (Verification, error) {
	v := Verification{Shard: shard}
	owner := n.owners.Of(shard).Node
	if owner == "" {
		return v, errors.New("its owner is unknown")
	}
	started, err := n.callVerify(ctx, owner, verifyRequest{Shard: shard})
	if err != nil {
		return v, err
	}
	v.Index = started.Index
	for _, id := range started.Replicas {
		r, err := replica.Parse(id)
		if err != nil {
			return v, err
		}
		v.Replicas = append(v.Replicas, ReplicaHash{Node: placement.NodeID(r.Node), Number: r.Number})
	}
	slices.SortFunc(v.Replicas, func(a, b ReplicaHash) int { return cmp.Compare(a.Node, b.Node) })
	var wg sync.WaitGroup
	for i := range v.Replicas {
		wg.Go(func() {
			r := &v.Replicas[i]
			digest := n.awaitDigest(ctx, string(r.Node), verifyRequest{Shard: shard, Replica: r.Number, Index: started.Index})
			r.Hash, r.Error = digest.Sum, digest.Error
		})
	}
	wg.Wait()
	return v, context.Cause(ctx)
}

// awaitDigest polls a replica until it has a hash or an error.
func (n *Node) awaitDigest(ctx context.Context, node string, req verifyRequest) group.Digest {
	deadline := time.Now().Add(digestWaitHeartbeats * n.host.Timeout)
	ticker := time.NewTicker(n.host.Timeout / digestPollsPerHeartbeat)
	defer ticker.Stop()
	for {
		resp, err := n.callVerify(ctx, node, req)
		switch {
		case err != nil:
			return group.Digest{Error: err.Error()}
		case resp.Level != NewestFeatureLevel:
			return group.Digest{Error: "the node runs another release"}
		case resp.Digest.Waiting && time.Now().After(deadline):
			return group.Digest{Error: "the replica is lagging or has restarted"}
		case !resp.Digest.Waiting && !resp.Digest.Running:
			return resp.Digest
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return group.Digest{Error: ctx.Err().Error()}
		}
	}
}

// setAsideMinority reports whether every replica with another hash has agreed to be replaced.
func (n *Node) setAsideMinority(ctx context.Context, v *Verification, majority string) bool {
	all := true
	for i := range v.Replicas {
		r := &v.Replicas[i]
		if r.Hash == "" || r.Hash == majority {
			continue
		}
		_, err := n.callVerify(ctx, string(r.Node), verifyRequest{Shard: v.Shard, Replica: r.Number, Index: v.Index, Differs: true})
		if r.SetAside = err == nil; err != nil {
			r.Error, all = err.Error(), false
		}
	}
	return all
}

func (n *Node) callVerify(ctx context.Context, node string, req verifyRequest) (verifyResponse, error) {
	if node == n.Name() {
		return n.serveVerify(ctx, req)
	}
	resp, err := n.peers.call(ctx, node, peerRequest{Verify: &req})
	if err != nil {
		return verifyResponse{}, err
	}
	if resp.Verify == nil {
		return verifyResponse{}, errMalformedRPC
	}
	return *resp.Verify, nil
}

func (n *Node) serveVerify(ctx context.Context, req verifyRequest) (resp verifyResponse, err error) {
	resp.Level = NewestFeatureLevel
	g, loops := n.replicas.get(req.Shard), n.controllers.Load()
	switch {
	case g == nil || req.Replica != 0 && req.Replica != g.ID().Number:
		err = errors.New("the replica is not open")
	case req.Replica == 0:
		resp.Index, resp.Replicas, err = g.RequestDigest(ctx)
	case !req.Differs:
		resp.Digest = g.Digest(req.Index)
	case loops == nil:
		err = errors.New("the node is starting")
	default:
		loops.replicas.markDiverged(req.Shard, req.Replica,
			fmt.Errorf("%w: its state at entry %d differs from that of the majority", ErrDiverged, req.Index))
	}
	return resp, err
}

// verifyLoop visits every shard once per interval, and verifies it if this node is the owner or has
// found its replicas to differ. It starts at a random shard, so that restarts starve none.
func (n *Node) verifyLoop(ctx context.Context, interval time.Duration) {
	shards := len(n.control.Table().Shards)
	ticker := time.NewTicker(interval / time.Duration(shards))
	defer ticker.Stop()
	for next := rand.N(shards); ; next++ { //nolint:gosec // the order needs no secret
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
		if now := len(n.control.Table().Shards); now > shards {
			next, shards = next%shards, now
			ticker.Reset(interval / time.Duration(shards))
		}
		shard := placement.ShardID(next % shards)
		_, err := n.Ownership(shard)
		if err != nil && !n.replicas.differing[shard].Load() || len(n.control.Table().Shards[shard].Replicas) == 1 {
			continue
		}
		if _, err := n.Verify(ctx, shard); err != nil && ctx.Err() == nil {
			n.cfg.Log.Warn("failed to compare replicas", "error", err)
		}
	}
}
