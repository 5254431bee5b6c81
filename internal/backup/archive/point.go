package archive

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/placement"
)

// Selection says what to restore. The zero value selects the newest data.
type Selection struct {
	Cluster string    // a prefix of the cluster's ID; needed if the archive has backups of several
	Backup  string    // ID of a full backup, which is restored without the log unless At is set
	At      time.Time // restore the state at this time
	Object  *actor.ID // restore only this object
}

// Point is a state that the archive can restore. Its JSON encoding is stable.
type Point struct {
	Backup Backup `json:"backup"`
	// Complete is the time before which all acknowledged writes are included.
	Complete time.Time `json:"complete"`
	// Misdated reports that Complete promises nothing: it is in the future, or the cluster's clock has been
	// set back since.
	Misdated bool `json:"misdated,omitempty"`
	// Lagging lists the shards whose logs end more than a minute before that of another shard.
	Lagging []int `json:"lagging,omitempty"`
	// Consistent reports that all shards are restored as of one moment, Complete. Otherwise a durable call
	// between two of them can be lost or take effect twice.
	Consistent bool `json:"consistent"`

	selection Selection
	revision  uint64   // of the last seed in the log
	logs      []branch // nil if the log is not replayed
}

// Describe says which writes p includes, as in "restored with ...".
func (p *Point) Describe() string {
	complete := p.Complete.UTC().Format(time.RFC3339)
	switch {
	case p.Misdated:
		return "the writes up to an unknown time, because the cluster's clock was ahead at " + complete + " or this machine's is behind"
	case len(p.Lagging) > 0:
		return "all writes before " + complete + ", but later ones only in part: " + p.DescribeLagging()
	}
	return "all writes before " + complete
}

// Shards returns the number of shards that the cluster had reached, as far as the backup and its logs tell,
// rounded up to a power of two.
func (p *Point) Shards() int {
	shards := p.Backup.Shards
	for _, b := range p.logs {
		shards = max(shards, int(b.Shard)+1)
	}
	return placement.Doubled(shards - 1)
}

// Warning says what a restore of p cannot promise, or returns "".
func (p *Point) Warning() string {
	if p.Consistent || max(len(p.Backup.manifest.Shards), len(p.logs)) == 1 {
		return ""
	}
	return "the shards are restored as of different moments, so a durable call between two objects can be lost or take effect twice; " +
		"to avoid that, restore to a point in time of a continuous backup"
}

// DescribeLagging names the lagging shards, or returns "".
func (p *Point) DescribeLagging() string {
	const most = 8
	if len(p.Lagging) == 0 {
		return ""
	}
	var shards []string
	for _, shard := range p.Lagging[:min(len(p.Lagging), most)] {
		shards = append(shards, strconv.Itoa(shard))
	}
	if len(p.Lagging) > most {
		shards = append(shards, fmt.Sprint(len(p.Lagging)-most, " more"))
	}
	return "the log is missing or behind for shard " + strings.Join(shards, ", ")
}

// Resolve chooses the backup for a selection.
func (a *Archive) Resolve(ctx context.Context, s Selection) (*Point, error) {
	c, err := a.List(ctx, s.Cluster)
	if err != nil {
		return nil, err
	}
	return c.resolve(a, s, time.Now())
}

func (c *Catalog) resolve(a *Archive, s Selection, now time.Time) (*Point, error) {
	candidates := slices.DeleteFunc(slices.Clone(c.Backups), func(b Backup) bool {
		return b.State == "unfinished" || s.Backup != "" && b.ID != s.Backup
	})
	if len(candidates) == 0 {
		return nil, fmt.Errorf("%s has %w%s%s", a, ErrNoBackup, prefixed(" with the ID ", s.Backup), prefixed(" of cluster ", s.Cluster))
	}
	var best *Point
	for _, b := range candidates {
		if b.Cluster != candidates[0].Cluster {
			return nil, fmt.Errorf("%s has backups of several clusters, such as %s and %s: select one", a, candidates[0].Cluster, b.Cluster)
		}
		if p := c.point(b, s, now); p != nil && (best == nil || p.replaces(best)) {
			best = p
		}
	}
	// A damaged backup that could be the better choice is not skipped silently.
	for _, b := range candidates {
		newer := best == nil || b.Started.After(best.Backup.Started) && b.Started.Sub(now) <= MaxSkew
		if b.damage != nil && newer && (s.At.IsZero() || b.Started.Before(s.At)) {
			return nil, fmt.Errorf("%w; select another backup by its ID", b.damage)
		}
	}
	if best == nil {
		return nil, fmt.Errorf("%s cannot restore the state at %s: %s", a, s.At.UTC().Format(time.RFC3339Nano), c.windows(candidates, s.Object))
	}
	return best, nil
}

// replaces reports whether p is a better choice than the point of an earlier backup. It is, unless the
// earlier backup's log reaches further, which only a right clock can show.
func (p *Point) replaces(earlier *Point) bool {
	return !p.Complete.Before(earlier.Complete) || earlier.Misdated || earlier.Backup.Started.After(p.Backup.Started)
}

func prefixed(prefix, value string) string {
	if value == "" {
		return ""
	}
	return prefix + value
}

// point returns what b can restore for a selection, or nil.
func (c *Catalog) point(b Backup, s Selection, now time.Time) *Point {
	if b.manifest == nil {
		return nil
	}
	p := &Point{Backup: b, Complete: b.Started, selection: s, logs: c.branches(b.manifest, s.Object)}
	p.revision = c.positions[b.manifest.Shards[SeedShard].Generation].Revision
	switch {
	case !s.At.IsZero():
		if p.Complete = s.At; s.At.Before(b.Finished) || s.At.After(c.until(b.manifest, s.Object)) {
			return nil
		}
	case s.Backup != "":
		p.logs = nil
	default:
		c.extend(p)
	}
	p.Misdated = p.Misdated || p.Complete.Sub(now) > MaxSkew
	p.Consistent = !s.At.IsZero() || p.logs != nil && s.Object == nil && !p.Misdated && len(p.Lagging) == 0 &&
		!p.Complete.Before(b.Finished) && !p.Complete.After(c.until(b.manifest, nil))
	return p
}

// extend completes the point of the newest data with what the logs add to its backup.
func (c *Catalog) extend(p *Point) {
	m, object := p.Backup.manifest, p.selection.Object
	if shipped := c.shipped(m, object); shipped.After(p.Complete) {
		p.Complete = shipped
	}
	var newest time.Time
	for _, b := range p.logs {
		last := c.Newest(int(b.Shard)).Time
		if last.After(newest) {
			newest = last
		}
		p.Misdated = p.Misdated || b.position.Time.Sub(last) > MaxSkew && !last.IsZero()
	}
	if newest.Sub(p.Complete) <= time.Minute {
		return
	}
	for _, b := range p.logs {
		if newest.Sub(b.complete) > time.Minute {
			p.Lagging = append(p.Lagging, int(b.Shard))
		}
	}
}

// windows describes the periods in which backups can be restored by time.
func (c *Catalog) windows(backups []Backup, object *actor.ID) string {
	var periods [][2]time.Time
	for _, b := range backups {
		switch until, last := c.until(b.manifest, object), len(periods)-1; {
		case until.IsZero():
		case last < 0 || b.Finished.After(periods[last][1]):
			periods = append(periods, [2]time.Time{b.Finished, until})
		case until.After(periods[last][1]):
			periods[last][1] = until
		}
	}
	if len(periods) == 0 {
		return "it has no continuous backup; select a full backup by its ID"
	}
	texts := make([]string, len(periods))
	for i, p := range periods {
		texts[i] = "from " + p[0].UTC().Format(time.RFC3339Nano) + " to " + p[1].UTC().Format(time.RFC3339Nano)
	}
	return "it covers the time " + strings.Join(texts, " and ")
}
