package table

import (
	"errors"
	"fmt"
	"maps"
	"slices"
)

// ErrTooOld means that the cluster writes data formats that this node cannot read.
var ErrTooOld = errors.New("cluster: the program is too old for the cluster")

// NewestFeatureLevel is the highest data format version that this build supports:
//
//	1  initial formats
//	2  version 2 batches (package actor)
//	3  class versions in batches
//	4  SQL database pages in batches
//	5  metadata in the cluster table
//	6  stored page checksums, staged imports and repairs of damaged objects
//	7  staged writes, and clusters that are restored from a backup; term histories in Raft
//	   messages, and recovery from the loss of a quorum
//	8  the identities of requests and sockets; sequenced connections
//	9  imports whose staged writes are applied in steps
//
// A cluster starts at the level of the node that forms it. The control leader raises the level once
// all members support a higher one. It never decreases.
const NewestFeatureLevel = 9

// SeedLevel is the feature level that introduced FormCluster.Control and MetadataRevision.
const SeedLevel = 7

// RecoveryLevel is the feature level that detecting divergence and recovering a shard require.
const RecoveryLevel = 7

// FirstFeatureLevel is assumed for nodes that report no level.
const FirstFeatureLevel = 1

// RaiseFeatureLevel raises the cluster's feature level. A build that does not know this command
// exits when it reads the command.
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
	t.setLevel(max(t.FeatureLevel, c.Level))
	return ""
}

// setLevel sets the feature level. Above the first level it also raises the table's format version,
// so that builds that predate feature levels reject the table.
func (t *Table) setLevel(level int) {
	t.FeatureLevel = level
	if t.Version = firstTableVersion; level > FirstFeatureLevel {
		t.Version = tableVersion
	}
}

// CheckLevel returns ErrTooOld if level is below the cluster's feature level.
func (t *Table) CheckLevel(node string, level int) error {
	if level = max(level, FirstFeatureLevel); level >= t.FeatureLevel {
		return nil
	}
	return fmt.Errorf("%w: node %q reads feature level %d, and the cluster writes level %d: start it with the version of "+
		"the other nodes, and without --feature-level",
		ErrTooOld, node, level, t.FeatureLevel)
}
