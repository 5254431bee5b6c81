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
	// formingPause is the usual time between two looks around of a node that
	// belongs to no cluster yet.
	formingPause = 300 * time.Millisecond
	// formingReport is how often it says what it waits for, firstReport when it does so
	// for the first time: most nodes wait for no more than a moment.
	formingReport = 5 * time.Second
	firstReport   = time.Second
)

// admission says how a node without a cluster gets one: it forms it, or has been
// accepted by it.
type admission struct {
	form        bool
	clusterID   string
	control     uint64 // number of the replica of the control group
	heartbeatMS int64
}

// bootstrapper finds a cluster for a node that belongs to none.
type bootstrapper struct {
	dir      *datadir.Dir
	network  *Network
	promises *promises
	all      func() []gossip.Member // what gossip knows, this node included
	call     func(ctx context.Context, node string, q peerRequest) (peerAnswer, error)
	wake     chan struct{} // one slot: members have changed
	level    int           // the newest feature level that this node can read
	trouble  func() string // why the others cannot be reached; "" if they can
	// namesake returns the living node that has this one's name, and answers asks it.
	namesake func() (gossip.Member, bool)
	answers  func(context.Context, gossip.Member) bool
	log      *slog.Logger
}

// changed makes run look again. It does not block.
func (b *bootstrapper) changed() {
	select {
	case b.wake <- struct{}{}:
	default:
	}
}

// run returns when the node has a cluster, or never will.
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
			b.log.Warn("this node belongs to no cluster yet", "waits_for", waits)
		}
		timer := time.NewTimer(formingPause/2 + rand.N(formingPause)) //nolint:gosec // jitter needs no secret
		select {
		case <-timer.C:
		case <-b.wake:
			timer.Stop()
		case <-ctx.Done():
			timer.Stop()
			return admission{}, fmt.Errorf("cluster: find a cluster: waits for %s: %w", waits, context.Cause(ctx))
		}
	}
}

// look looks around once. Without admission and error it says what it waits for.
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

// checkName tells if another node has this one's name. One that only was
// there, as this node before it lost its disk, does not answer, and passes.
func (b *bootstrapper) checkName(ctx context.Context) error {
	other, ok := b.namesake()
	if !ok || !b.answers(ctx, other) {
		return nil
	}
	return fmt.Errorf("%w: %q is the node at %s, with directory %s: give this one another name, and an empty data "+
		"directory in place of %s, or let it wait with --wait-for-name",
		ErrNameTaken, other.Node, other.Internal, other.Directory, b.dir.Path())
}

// join asks to be accepted, of that node and of the one to which it refers.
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
		b.log.Debug("not accepted by the cluster yet", "peer", via, "error", err)
		return admission{}, fmt.Sprintf("%s to accept it: %v", via, err), nil
	case answer.Joined == nil:
		return admission{}, "a leader of the control group", nil
	case b.dir.Identity().Joining != "" && b.dir.Identity().Joining != answer.Joined.ClusterID:
		b.log.Error("this node was accepted by another cluster before: empty its data directory to let it join this one",
			"dir", b.dir.Path(), "cluster", b.dir.Identity().Joining, "other_cluster", answer.Joined.ClusterID)
		return admission{}, "a node of cluster " + b.dir.Identity().Joining, nil
	}
	return admission{clusterID: answer.Joined.ClusterID, control: answer.Joined.Control, heartbeatMS: answer.Joined.HeartbeatMS}, "", nil
}

// checkPromise looks whether the one to whom this node has promised can still
// keep its part.
func (b *bootstrapper) checkPromise(members []gossip.Member) error {
	made := b.promises.now()
	for _, m := range members {
		if made.Node == string(m.Node) && m.Alive && made.Directory != m.Directory.String() {
			return fmt.Errorf("%w: %s, directory %s, is now there with directory %s: if that is meant to be, delete %s",
				ErrPromiseLost, made.Node, made.Directory, m.Directory, b.dir.Join(promiseFile))
		}
	}
	return nil
}

// propose forms a cluster once enough nodes have promised to be in it. Whoever
// stands asks the nodes in the order of their names, so that of two candidates
// one gets ahead of the other.
func (b *bootstrapper) propose(ctx context.Context, members []gossip.Member) (a admission, waits string, err error) {
	made := b.promises.now()
	mine := made.Node == b.dir.Name() && made.Directory == b.dir.Identity().DirectoryID
	if made.Node != "" && !mine {
		return admission{}, fmt.Sprintf("%s, to which it has promised to join its cluster (%s)", made.Node, b.dir.Join(promiseFile)), nil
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
		return admission{}, fmt.Sprintf("%d nodes, sees %d", b.network.BootstrapExpect, len(others)+1), nil
	}
	if !lowest && !mine {
		return admission{}, others[0] + ", to form the cluster", nil
	}
	if standing, err := b.promises.stand(true); err != nil || !standing {
		return admission{}, "another candidate", err
	}
	return b.collect(ctx, others[:b.network.BootstrapExpect-1], !mine || !made.Asked)
}

// collect asks for promises. alone says that nobody can have promised this node so far.
func (b *bootstrapper) collect(ctx context.Context, others []string, alone bool) (a admission, waits string, err error) {
	for _, node := range others {
		answer, err := b.call(ctx, node, peerRequest{Promise: &promiseRequest{Node: b.dir.Name(), Directory: b.dir.Identity().DirectoryID}})
		switch {
		case err != nil:
			return admission{}, fmt.Sprintf("the promise of %s: %v", node, err), nil
		case answer.Promise == nil:
			return admission{}, "", fmt.Errorf("%w: no promise in the answer of %s", errPeerCall, node)
		case answer.Promise.ClusterID != "":
			return b.join(ctx, node)
		case answer.Promise.Node != b.dir.Name() || answer.Promise.Directory != b.dir.Identity().DirectoryID:
			waits := fmt.Sprintf("%s, whom %s has promised to join", answer.Promise.Node, node)
			if alone {
				_, err = b.promises.stand(false)
			}
			return admission{}, waits, err
		}
		alone = false
	}
	return admission{form: true}, "", nil
}

// promise answers another candidate.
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
