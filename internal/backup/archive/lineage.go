package archive

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/placement"
)

// branch is a log that continues a backup: from a shard's snapshot, or from a split in another branch.
type branch struct {
	placement.Coverage // at its start

	snapshot *ShardSnapshot // nil after a split
	parent   int            // index of the branch that has the split
	from     uint64         // the entry after which it starts

	generation string    // empty if no generation continues from there
	position   Position  // the newest of the generation
	complete   time.Time // all writes to its objects that were acknowledged earlier are in the archive
}

// origin identifies the generation that continues a split.
type origin struct {
	shard int
	start Mark
}

// snapshots returns the first branches of a backup: all, or the one that has an object.
func (m *Manifest) snapshots(object *actor.ID) (all []branch) {
	for i := range m.Shards {
		if s := &m.Shards[i]; object == nil || s.coverage().Has(*object) {
			all = append(all, branch{Coverage: s.coverage(), snapshot: s, from: s.Index, generation: s.Generation})
		}
	}
	return all
}

// branches returns the logs that continue a backup, for all objects or for one. Parents come first.
func (c *Catalog) branches(m *Manifest, object *actor.ID) []branch {
	all := m.snapshots(object)
	for i := 0; i < len(all); i++ {
		p, began := c.positions[all[i].generation], all[i].complete
		all[i].position, all[i].complete = p, later(began, p.Time)
		// The depth tells which children exist. One that the position does not list has no generation.
		for rest := all[i].Coverage; rest.Depth < p.Depth && rest.Child() < placement.MaxShards; {
			var child placement.Coverage
			if rest, child = rest.Split(); object != nil && !child.Has(*object) {
				continue
			}
			split := p.splitOf(int(child.Shard))
			all = append(all, branch{
				Coverage: child, parent: i, from: split.Entry.Index, generation: c.origins[origin{split.Child, split.Entry}],
				complete: later(began, split.Time),
			})
		}
	}
	return all
}

// splitOf returns the split that created a child, or the zero Split.
func (p Position) splitOf(child int) Split {
	if i := slices.IndexFunc(p.Splits, func(s Split) bool { return s.Child == child }); i >= 0 {
		return p.Splits[i]
	}
	return Split{}
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// Generations returns the generations that continue a backup by shard, including the shards that were split off
// later. The generation of a shard is empty if there is none.
func (c *Catalog) Generations(m *Manifest) map[int]string {
	generations := make(map[int]string)
	for _, b := range c.branches(m, nil) {
		generations[int(b.Shard)] = b.generation
	}
	return generations
}
