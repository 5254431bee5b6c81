package control

import (
	"errors"
	"fmt"

	"github.com/holdfast-dev/holdfast/cluster/internal/table"
)

// Metadata returns the local copy of the metadata and a channel that is closed at the next change.
func (g *Group) Documents() (documents table.Documents, changed <-chan struct{}) {
	g.fsm.mu.Lock()
	changed = g.fsm.news
	g.fsm.mu.Unlock()
	return g.Table().Documents, changed
}

// WriteMetadata writes a metadata entry or redirects to the leader. It is idempotent.
func (g *Group) Write(q table.Write) Answer {
	leader, mine := g.Leader()
	if !mine {
		if leader == "" {
			return Answer{Refused: ErrNoLeader.Error(), Later: true}
		}
		return Answer{Leader: leader}
	}
	if err := g.barrier(); err != nil {
		return Answer{Refused: err.Error(), Later: true}
	}
	t := g.Table()
	if t.FeatureLevel < table.DocumentLevel {
		return Answer{Refused: fmt.Sprintf("the cluster is at feature level %d, and metadata needs level %d: upgrade all nodes first",
			t.FeatureLevel, table.DocumentLevel)}
	}
	if reason := q.Refusal(t); reason != "" {
		return Answer{Refused: reason}
	}
	if err := g.propose(table.Command{Write: &q}); err != nil {
		conflict := errors.Is(err, errTableRefused)
		return Answer{Refused: err.Error(), Conflict: conflict, Later: !conflict}
	}
	return Answer{}
}
