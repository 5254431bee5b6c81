package table

import (
	"errors"
	"fmt"
	"maps"
	"slices"
)

// ErrTooOld means that the other nodes write what this program cannot read.
var ErrTooOld = errors.New("cluster: the program is too old for the cluster")

// NewestFeatureLevel is the newest level whose forms this program reads and writes:
//
//	1  the first
//	2  batches of version 2 (package actor)
//	3  versions of classes in them
//	4  pages of objects' databases in them
//	5  documents in the table
//
// A cluster begins with that of the program that forms it. The control leader raises it
// when all nodes of the table can read more, and it never falls.
const NewestFeatureLevel = 5

// FirstFeatureLevel is that of programs that say nothing of theirs.
const FirstFeatureLevel = 1

// Raise has all nodes write the forms of a newer level. A program that does
// not know the command does not know the level, and ends.
type Raise struct {
	Level int `json:"level"`
	// Directories are those of the nodes that can read it: none of the table may be missing.
	Directories []string `json:"directories"`
}

func (c *Raise) apply(t *Table) (reason string) {
	for _, name := range slices.Sorted(maps.Keys(t.Nodes)) {
		if !slices.Contains(c.Directories, t.Nodes[name].DirectoryID) {
			return fmt.Sprintf("node %q has not said that it reads feature level %d", name, c.Level)
		}
	}
	t.setLevel(max(t.FeatureLevel, c.Level))
	return ""
}

// setLevel also sets the version of the table, by which programs that know the first
// level only see that they must not go on.
func (t *Table) setLevel(level int) {
	t.FeatureLevel = level
	if t.Version = firstTableVersion; level > FirstFeatureLevel {
		t.Version = tableVersion
	}
}

// Readable refuses a node that could not read what the others write.
func (t *Table) Readable(node string, level int) error {
	if level = max(level, FirstFeatureLevel); level >= t.FeatureLevel {
		return nil
	}
	return fmt.Errorf("%w: node %q reads feature level %d, and the cluster writes level %d: start it with the version of "+
		"the other nodes, and without --feature-level",
		ErrTooOld, node, level, t.FeatureLevel)
}
