package control

import (
	"errors"
	"fmt"

	"github.com/holdfast-dev/holdfast/cluster/internal/table"
)

// Documents returns what this node knows of the cluster's documents, and a channel that is
// closed when they change.
func (g *Group) Documents() (documents table.Documents, changed <-chan struct{}) {
	g.fsm.mu.Lock()
	changed = g.fsm.news
	g.fsm.mu.Unlock()
	return g.Table().Documents, changed
}

// Write changes a document, if this node leads the control group. It may be asked again
// if nobody knows whether it was done.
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
		return Answer{Refused: fmt.Sprintf("the cluster writes feature level %d, and documents need %d: upgrade all nodes first",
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
