package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/cluster/control"
	"github.com/holdfast-dev/holdfast/cluster/gossip"
	"github.com/holdfast-dev/holdfast/cluster/internal/replica"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
)

const membershipPollInterval = 2 * time.Second

// pollMembership periodically asks the control leader whether this node is still a member. It
// returns ErrDecommissioned if not, and nil when ctx ends.
func (p *peerNetwork) pollMembership(ctx context.Context) error {
	req := peerRequest{Membership: &control.MembershipRequest{Node: p.cfg.dir.Name(), Directory: p.cfg.dir.Identity().DirectoryID}}
	for {
		timer := time.NewTimer(membershipPollInterval)
		select {
		case <-timer.C:
		case <-ctx.Done():
			timer.Stop()
			return nil
		}
		for _, m := range p.members.All() {
			if !m.Alive || m.Cluster != p.cfg.dir.Identity().ClusterID || string(m.Node) == p.cfg.dir.Name() {
				continue
			}
			resp, err := p.call(ctx, string(m.Node), req)
			if err == nil && resp.Leader != "" {
				resp, err = p.call(ctx, resp.Leader, req)
			}
			known := resp.Membership
			if err != nil || known == nil || known.ClusterID != p.cfg.dir.Identity().ClusterID {
				continue
			}
			if !known.IsMember {
				return fmt.Errorf("%w: node %q with directory %s: to rejoin, empty %s",
					control.ErrDecommissioned, p.cfg.dir.Name(), p.cfg.dir.Identity().DirectoryID, p.cfg.dir.Path())
			}
			break
		}
	}
}

// watchMembership runs pollMembership in the background and cancels the returned context if the
// node is no longer a member. stop ends the polling and returns its error.
func (p *peerNetwork) watchMembership(ctx context.Context) (watched context.Context, stop func() error) {
	if p == nil || p.cfg.dir.Identity().ClusterID == "" {
		return ctx, func() error { return nil }
	}
	watched, cancel := context.WithCancelCause(ctx)
	done := make(chan error, 1)
	go func() {
		err := p.pollMembership(watched)
		cancel(err)
		done <- err
	}()
	return watched, func() error {
		cancel(errors.New("cluster: control group is open"))
		return <-done
	}
}

// hasLivePeer reports whether gossip sees another live node of this cluster.
func (p *peerNetwork) hasLivePeer() bool {
	return slices.ContainsFunc(p.members.All(), func(m gossip.Member) bool {
		return m.Alive && m.Cluster == p.cfg.dir.Identity().ClusterID && string(m.Node) != p.cfg.dir.Name()
	})
}

// describeWait explains, for the log, which nodes of t are down and why no seed is reachable.
func (p *peerNetwork) describeWait(t *table.Table) string {
	var missing []string
	for _, name := range slices.Sorted(maps.Keys(t.Nodes)) {
		directory, err := replica.ParseDirectoryID(t.Nodes[name].DirectoryID)
		if name != p.cfg.dir.Name() && t.Nodes[name].State != table.Left && (err != nil || !p.members.IsAlive(directory)) {
			missing = append(missing, name)
		}
	}
	msg := "a leader of the control group"
	if len(missing) > 0 {
		msg += "; unreachable nodes: " + strings.Join(missing, ", ")
	}
	if joinErr := p.seeds.LastError(); joinErr != "" {
		msg += "; " + joinErr
	}
	return msg
}
