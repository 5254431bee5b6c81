package table

import (
	"errors"
	"fmt"
	"maps"
	"slices"
)

// ErrTooOld means that the cluster writes data formats that this node cannot read.
var ErrTooOld = errors.New("cluster: the program is too old for the cluster")

// NewestFeatureLevel is the highest feature level that this build supports. A release that adds a
// replicated format adds a level; docs/reference/formats.md lists them.
//
// A cluster starts at the level of the node that forms it. The control leader raises the level once
// all members support a higher one. It never decreases.
const NewestFeatureLevel = 1

// RaiseFeatureLevel raises the cluster's feature level.
type RaiseFeatureLevel struct {
	Level int `json:"level"`
	// Directories identifies the nodes that support Level. It must cover all members.
	Directories []string `json:"directories"`
}

func (c *RaiseFeatureLevel) apply(t *Table) (reason string) {
	for _, name := range slices.Sorted(maps.Keys(t.Nodes)) {
		if !slices.Contains(c.Directories, t.Nodes[name].DirectoryID) {
			return fmt.Sprintf("node %q has not reported support for feature level %d", name, c.Level)
		}
	}
	t.FeatureLevel = max(t.FeatureLevel, c.Level)
	return ""
}

// CheckLevel returns ErrTooOld if level is below the cluster's feature level.
func (t *Table) CheckLevel(node string, level int) error {
	if level >= t.FeatureLevel {
		return nil
	}
	return fmt.Errorf("%w: node %q reads feature level %d, and the cluster writes level %d: start it with the version of "+
		"the other nodes, and without --feature-level",
		ErrTooOld, node, level, t.FeatureLevel)
}
