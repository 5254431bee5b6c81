package control

import (
	"errors"
	"fmt"

	"github.com/holdfast-dev/holdfast/cluster/internal/table"
)

// Metadata returns the local copy of the metadata and a channel that is closed at the next change.
func (g *Group) Metadata() (metadata table.MetadataSet, changed <-chan struct{}) {
	g.fsm.mu.Lock()
	changed = g.fsm.metadataChanged
	g.fsm.mu.Unlock()
	return g.Table().Metadata, changed
}

// WriteMetadata writes a metadata entry or redirects to the leader. It is idempotent.
func (g *Group) WriteMetadata(req table.WriteMetadata) Response {
	leader, isLeader := g.Leader()
	if !isLeader {
		if leader == "" {
			return Response{Rejected: ErrNoLeader.Error(), Retryable: true}
		}
		return Response{Leader: leader}
	}
	if err := g.barrier(); err != nil {
		return Response{Rejected: err.Error(), Retryable: true}
	}
	t := g.Table()
	if t.FeatureLevel < table.MetadataLevel {
		return Response{Rejected: fmt.Sprintf("the cluster is at feature level %d, and metadata needs level %d: upgrade all nodes first",
			t.FeatureLevel, table.MetadataLevel)}
	}
	if reason := req.CheckLimits(t); reason != "" {
		return Response{Rejected: reason}
	}
	if err := g.propose(table.Command{Write: &req}); err != nil {
		conflict := errors.Is(err, errCommandRejected)
		return Response{Rejected: err.Error(), Conflict: conflict, Retryable: !conflict}
	}
	return Response{}
}
