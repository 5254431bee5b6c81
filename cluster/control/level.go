package control

import (
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
)

// FeatureLevel returns the highest data format version that all nodes can read. It never decreases.
func (g *Group) FeatureLevel() int {
	if g.atMaxLevel.Load() {
		return g.fsm.level
	}
	level := g.Table().FeatureLevel
	if level >= g.fsm.level {
		g.atMaxLevel.Store(true) // avoids the lock from now on
	}
	return level
}

// RaiseLevelStandalone raises the feature level on a standalone node, which has no rebalancer.
func (g *Group) RaiseLevelStandalone(node string, level int) error {
	t := g.Table()
	if t.FeatureLevel >= level {
		return nil
	}
	return g.propose(table.Command{Raise: &table.RaiseLevel{Level: level, Directories: []string{t.Nodes[node].DirectoryID}}})
}
