package archive

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/placement"
)

// Manifest describes a complete full backup. It is written last.
type Manifest struct {
	ID        string          `json:"id"`
	Cluster   string          `json:"cluster"`
	Started   time.Time       `json:"started"`
	Finished  time.Time       `json:"finished"`
	Scheduled bool            `json:"scheduled"` // only scheduled backups expire and are continued by the log
	Seed      File            `json:"seed"`
	Shards    []ShardSnapshot `json:"shards"`
}

// ShardSnapshot describes the snapshot stream of one shard in a full backup.
type ShardSnapshot struct {
	Index      uint64 `json:"index"`
	Generation string `json:"generation,omitempty"` // of the log that continues from Index
	Objects    int64  `json:"objects"`
	Bytes      int64  `json:"bytes"` // as stored
	Parts      []File `json:"parts"`
}

const manifestName = "manifest.json"

func backupsDir(cluster string) string    { return cluster + "/full/" }
func backupDir(cluster, id string) string { return backupsDir(cluster) + id + "/" }

// Backup summarizes a full backup. Its JSON encoding is stable.
type Backup struct {
	ID      string `json:"id"`
	Cluster string `json:"cluster"`
	// State is "complete", "unfinished" or "damaged". Only a complete backup has the fields after Started.
	State     string    `json:"state"`
	Started   time.Time `json:"started"`
	Finished  time.Time `json:"finished,omitzero"`
	Scheduled bool      `json:"scheduled"`
	Encrypted bool      `json:"encrypted"`
	Shards    int       `json:"shards"`
	Objects   int64     `json:"objects"`
	Bytes     int64     `json:"bytes"`
	// Until is the time up to which the log continues the backup in all shards. It is zero if the
	// backup can be restored only as it is.
	Until time.Time `json:"until,omitzero"`

	manifest *Manifest // nil unless the backup is complete
	damage   error     // why the manifest cannot be read
}

func (m *Manifest) summary() Backup {
	b := Backup{
		ID: m.ID, Cluster: m.Cluster, State: "complete", Started: m.Started, Finished: m.Finished, Scheduled: m.Scheduled,
		Encrypted: strings.HasSuffix(m.Seed.Name, ".age"), Shards: len(m.Shards), manifest: m,
	}
	for _, shard := range m.Shards {
		b.Objects, b.Bytes = b.Objects+shard.Objects, b.Bytes+shard.Bytes
	}
	return b
}

// backups returns the backups of a cluster, oldest first.
func (a *Archive) backups(ctx context.Context, cluster string) (all []Backup, err error) {
	ids, err := a.directories(ctx, backupsDir(cluster))
	if err != nil {
		return nil, err
	}
	for _, id := range ids {
		started, ok := timeOfID(id)
		if !ok {
			continue
		}
		b, m, name := Backup{ID: id, Cluster: cluster, Started: started}, new(Manifest), backupDir(cluster, id)+manifestName
		err := a.getDocument(ctx, name, m)
		if err == nil && (m.ID != id || m.Cluster != cluster || placement.ValidateShards(len(m.Shards)) != nil) {
			err = a.damaged(name, fmt.Errorf("%w: it describes another backup", errDocument))
		}
		switch {
		case err == nil:
			b = m.summary()
		case errors.Is(err, fs.ErrNotExist):
			b.State = "unfinished"
		case errors.Is(err, errDocument):
			b.State, b.damage = "damaged", err
		default:
			return nil, err
		}
		all = append(all, b)
	}
	slices.SortStableFunc(all, func(a, b Backup) int { return a.Started.Compare(b.Started) })
	return all, nil
}

// NewestScheduled returns the manifest of a cluster's newest scheduled backup, or nil.
func (a *Archive) NewestScheduled(ctx context.Context, cluster string) (*Manifest, error) {
	all, err := a.backups(ctx, cluster)
	for _, b := range slices.Backward(all) {
		if b.Scheduled {
			return b.manifest, nil
		}
	}
	return nil, err
}

// Catalog lists the content of an archive. Its JSON encoding is stable.
type Catalog struct {
	Backups []Backup `json:"backups"` // oldest first
	Gaps    []Gap    `json:"gaps"`

	positions map[string]Position // the newest of each generation
}

// clusterIDBytes is the length of a decoded cluster ID.
const clusterIDBytes = 16

// List returns the backups and gaps of the clusters whose IDs start with the given prefix.
func (a *Archive) List(ctx context.Context, clusterPrefix string) (*Catalog, error) {
	c := &Catalog{Backups: []Backup{}, Gaps: []Gap{}, positions: make(map[string]Position)}
	clusters, err := a.directories(ctx, "")
	if err != nil {
		return nil, err
	}
	for _, cluster := range clusters {
		if id, err := hex.DecodeString(cluster); err != nil || len(id) != clusterIDBytes || !strings.HasPrefix(cluster, clusterPrefix) {
			continue
		}
		if err := c.add(ctx, a, cluster); err != nil {
			return nil, err
		}
	}
	slices.SortStableFunc(c.Backups, func(a, b Backup) int { return a.Started.Compare(b.Started) })
	return c, nil
}

func (c *Catalog) add(ctx context.Context, a *Archive, cluster string) error {
	backups, err := a.backups(ctx, cluster)
	if err != nil {
		return err
	}
	// A gap is written before its position is replaced, so reading in this order cannot miss both.
	byNode, err := a.Positions(ctx, cluster)
	if err != nil {
		return err
	}
	gaps, err := a.gaps(ctx, cluster)
	if err != nil {
		return err
	}
	note := func(p Position) {
		if p.Time.After(c.positions[p.Generation].Time) {
			c.positions[p.Generation] = p
		}
	}
	for _, positions := range byNode {
		for _, p := range positions {
			note(p)
		}
	}
	for _, gap := range gaps {
		note(gap.Position)
	}
	for i := range backups {
		backups[i].Until = c.until(backups[i].manifest, nil)
	}
	c.Backups, c.Gaps = append(c.Backups, backups...), append(c.Gaps, gaps...)
	return nil
}

// shardsFor returns the numbers of all shards, or only that of an object's shard.
func (m *Manifest) shardsFor(object *actor.ID) (shards []int) {
	for shard := range m.Shards {
		if object == nil || int(placement.ShardOf(*object, len(m.Shards))) == shard {
			shards = append(shards, shard)
		}
	}
	return shards
}

// until is Backup.Until for all shards or for one object.
func (c *Catalog) until(m *Manifest, object *actor.ID) (until time.Time) {
	if m == nil {
		return until
	}
	for i, shard := range m.shardsFor(object) {
		if t := c.positions[m.Shards[shard].Generation].Time; i == 0 || t.Before(until) {
			until = t
		}
	}
	if until.Before(m.Finished) {
		return time.Time{}
	}
	return until
}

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

	selection Selection
	positions map[string]Position // nil if the log is not replayed
}

// Resolve chooses the backup for a selection.
func (a *Archive) Resolve(ctx context.Context, s Selection) (*Point, error) {
	c, err := a.List(ctx, s.Cluster)
	if err != nil {
		return nil, err
	}
	candidates := slices.DeleteFunc(slices.Clone(c.Backups), func(b Backup) bool {
		return b.State == "unfinished" || s.Backup != "" && b.ID != s.Backup
	})
	if len(candidates) == 0 {
		return nil, fmt.Errorf("%s has no complete backup%s%s", a, prefixed(" with the ID ", s.Backup), prefixed(" of cluster ", s.Cluster))
	}
	var best *Point
	for _, b := range candidates {
		if b.Cluster != candidates[0].Cluster {
			return nil, fmt.Errorf("%s has backups of several clusters, such as %s and %s: select one", a, candidates[0].Cluster, b.Cluster)
		}
		if p := c.point(b, s); p != nil && (best == nil || !p.Complete.Before(best.Complete)) {
			best = p
		}
	}
	// A damaged backup that could be the better choice is not skipped silently.
	for _, b := range candidates {
		if b.damage != nil && (best == nil || b.Started.After(best.Backup.Started)) && (s.At.IsZero() || b.Started.Before(s.At)) {
			return nil, fmt.Errorf("%w; select another backup by its ID", b.damage)
		}
	}
	if best == nil {
		return nil, fmt.Errorf("%s cannot restore the state at %s: %s", a, s.At.UTC().Format(time.RFC3339Nano), c.windows(candidates, s.Object))
	}
	return best, nil
}

func prefixed(prefix, value string) string {
	if value == "" {
		return ""
	}
	return prefix + value
}

// point returns what b can restore for a selection, or nil.
func (c *Catalog) point(b Backup, s Selection) *Point {
	p, until := &Point{Backup: b, selection: s, positions: c.positions}, c.until(b.manifest, s.Object)
	switch {
	case b.manifest == nil:
		return nil
	case !s.At.IsZero():
		if p.Complete = s.At; s.At.Before(b.Finished) || s.At.After(until) {
			return nil
		}
	case s.Backup != "":
		p.Complete, p.positions = b.Started, nil
	default:
		p.Complete = cmp.Or(until, b.Started)
	}
	return p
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
