package control

import (
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
)

// FeatureLevel returns the level of the forms that every node of the cluster can read.
// It never falls.
func (g *Group) FeatureLevel() int {
	if g.newest.Load() {
		return g.fsm.level
	}
	level := g.Table().FeatureLevel
	if level >= g.fsm.level {
		g.newest.Store(true) // so that it costs nothing but in the middle of an upgrade
	}
	return level
}

// RaiseAlone raises it for a node which is a cluster by itself, and has no steward.
func (g *Group) RaiseAlone(node string, level int) error {
	t := g.Table()
	if t.FeatureLevel >= level {
		return nil
	}
	return g.propose(table.Command{Raise: &table.Raise{Level: level, Directories: []string{t.Nodes[node].DirectoryID}}})
}
