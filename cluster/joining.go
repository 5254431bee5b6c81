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

// knownPause is the time between two questions of a node that waits for the
// control group.
const knownPause = 2 * time.Second

// askKnown asks the others from time to time whether this node still belongs to
// them, until ctx ends or one says no.
func (p *peers) askKnown(ctx context.Context) error {
	q := peerRequest{Known: &control.KnownRequest{Node: p.cfg.dir.Name(), Directory: p.cfg.dir.Identity().DirectoryID}}
	for {
		timer := time.NewTimer(knownPause)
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
			answer, err := p.call(ctx, string(m.Node), q)
			if err == nil && answer.Leader != "" {
				answer, err = p.call(ctx, answer.Leader, q)
			}
			known := answer.Known
			if err != nil || known == nil || known.ClusterID != p.cfg.dir.Identity().ClusterID {
				continue
			}
			if !known.Known {
				return fmt.Errorf("%w: node %q with directory %s: to let it join again, empty %s",
					control.ErrDecommissioned, p.cfg.dir.Name(), p.cfg.dir.Identity().DirectoryID, p.cfg.dir.Path())
			}
			break
		}
	}
}

// watchKnown runs askKnown beside what the returned context is for. stop ends it
// and returns its error, if that is why the context ended.
func (p *peers) watchKnown(ctx context.Context) (watched context.Context, stop func() error) {
	if p == nil || p.cfg.dir.Identity().ClusterID == "" {
		return ctx, func() error { return nil }
	}
	watched, cancel := context.WithCancelCause(ctx)
	done := make(chan error, 1)
	go func() {
		err := p.askKnown(watched)
		cancel(err)
		done <- err
	}()
	return watched, func() error {
		cancel(errors.New("cluster: the control group is there"))
		return <-done
	}
}

// met reports whether gossip knows another living node of this one's cluster.
func (p *peers) met() bool {
	return slices.ContainsFunc(p.members.All(), func(m gossip.Member) bool {
		return m.Alive && m.Cluster == p.cfg.dir.Identity().ClusterID && string(m.Node) != p.cfg.dir.Name()
	})
}

// missing says in words which nodes of the table gossip does not see alive, and why
// the others cannot be reached.
func (p *peers) missing(t *table.Table) string {
	var missing []string
	for _, name := range slices.Sorted(maps.Keys(t.Nodes)) {
		directory, err := replica.ParseDirectoryID(t.Nodes[name].DirectoryID)
		if name != p.cfg.dir.Name() && t.Nodes[name].State != table.Left && (err != nil || !p.members.Living(directory)) {
			missing = append(missing, name)
		}
	}
	words := "a leader of the control group"
	if len(missing) > 0 {
		words += "; of its nodes it does not see " + strings.Join(missing, ", ")
	}
	if trouble := p.seeds.Why(); trouble != "" {
		words += "; " + trouble
	}
	return words
}
