package archive

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"
	"time"
)

const (
	// listingPause is the time between two listings of a backup's files, for each request that one takes.
	listingPause = time.Second
	// namesPerRequest is the page size of a listing in S3.
	namesPerRequest = 1000
	// A check reads back up to filesPerCheck files, and on average readBackRate bytes per second: 5.3 GiB a day.
	filesPerCheck = 8
	readBackRate  = 64 << 10
	// abandonedAfter is how long an unfinished backup must stay unchanged to count as abandoned. A backup in
	// progress stores a file or fails within a few minutes.
	abandonedAfter = 15 * time.Minute
)

// A Watcher repeatedly finds out what a location can restore for one cluster. It needs no identity. Each
// check reads the list of backups and the positions. Everything else is spread over time: whether all
// files exist, and whether their checksums match. A Watcher is not safe for concurrent use.
type Watcher struct {
	archive *Archive
	cluster string

	known      *Catalog // of the last check
	backup     string   // ID of the backup that was listed last
	nextList   time.Time
	missing    error  // result of that listing
	files      []File // that it found
	cursor     int    // the next of them to read back
	nextRead   time.Time
	unfinished map[string]unfinishedBackup
}

// unfinishedBackup is what an unfinished backup has looked like since a time.
type unfinishedBackup struct {
	files []string
	since time.Time
}

// Watch returns a watcher for a cluster.
func (a *Archive) Watch(cluster string) *Watcher { return &Watcher{archive: a, cluster: cluster} }

// Check returns the cluster's catalog, and what a restore of the newest data would select. If that
// restore would fail because of what the location holds, the error is ErrNoBackup or a *DamageError. After
// any error the catalog and the point may be nil.
func (w *Watcher) Check(ctx context.Context, now time.Time) (*Catalog, *Point, error) {
	due := !time.Now().Before(w.nextList)
	if due {
		w.known = nil
	}
	c := newCatalog()
	if err := c.add(ctx, w.archive, w.cluster, w.known); err != nil {
		return nil, nil, errors.Join(err, w.deleteDamagedRecord(ctx, err))
	}
	if w.known = c; due {
		if err := w.watchUnfinished(ctx, c); err != nil {
			return nil, nil, err
		}
	}
	p, err := c.resolve(w.archive, Selection{}, now)
	if err != nil {
		return c, nil, err
	}
	if changed := p.Backup.ID != w.backup; due || changed {
		err := w.list(ctx, p)
		if _, damaged := errors.AsType[*DamageError](err); err != nil && !damaged {
			return c, nil, err
		}
		if w.backup, w.missing = p.Backup.ID, err; changed {
			w.cursor = 0
		}
	}
	if w.missing != nil {
		return c, p, w.missing
	}
	return c, p, w.readBack(ctx)
}

// deleteDamagedRecord deletes a position or a gap that cannot be read, because it stops every reader.
// Without it the archive only promises less.
func (w *Watcher) deleteDamagedRecord(ctx context.Context, err error) error {
	if damage, ok := errors.AsType[*DamageError](err); ok && !errors.Is(err, errVersion) {
		return w.archive.store.Delete(ctx, damage.name)
	}
	return nil
}

// list checks that the files of p exist.
func (w *Watcher) list(ctx context.Context, p *Point) error {
	m := p.Backup.manifest
	defer func() {
		requests := len(m.Shards) + len(w.known.Backups) + len(w.known.Gaps) + len(w.files)/namesPerRequest
		w.nextList = time.Now().Add(time.Duration(requests) * listingPause)
	}()
	r, err := w.archive.newReading(ctx, p, nil)
	if err != nil {
		return err
	}
	dir := backupDir(m.Cluster, m.ID)
	names, err := w.archive.store.List(ctx, dir, "")
	if err != nil {
		return err
	}
	files := []File{m.Seed}
	for _, shard := range m.Shards {
		files = append(files, shard.Parts...)
	}
	for _, f := range files {
		if _, found := slices.BinarySearch(names, strings.TrimPrefix(f.Name, dir)); !found {
			return w.archive.damaged(f.Name, errMissing)
		}
	}
	files = append(files, r.seeds[1:]...)
	for _, segments := range r.logs {
		files = append(files, filesOf(segments)...)
	}
	w.files = files
	return nil
}

// readBack checks the checksums of the next files. It stays at a damaged one.
func (w *Watcher) readBack(ctx context.Context) error {
	if time.Now().Before(w.nextRead) {
		return nil
	}
	bytes := 0
	for range min(filesPerCheck, len(w.files)) {
		w.cursor %= len(w.files)
		data, err := w.archive.fetch(ctx, w.files[w.cursor])
		if errors.Is(err, errMissing) {
			w.nextList = time.Time{} // it may have been replaced and pruned
		}
		if err != nil {
			return err
		}
		w.cursor++
		if bytes += len(data); bytes >= FileBytes {
			break
		}
	}
	w.nextRead = time.Now().Add(time.Duration(bytes) * time.Second / readBackRate)
	return nil
}

func (w *Watcher) watchUnfinished(ctx context.Context, c *Catalog) error {
	next := make(map[string]unfinishedBackup)
	for _, b := range c.Backups {
		if b.State != "unfinished" {
			continue
		}
		files, err := w.archive.store.List(ctx, backupDir(w.cluster, b.ID), "")
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		u, ok := w.unfinished[b.ID]
		if !ok || !slices.Equal(u.files, files) {
			u = unfinishedBackup{files: files, since: time.Now()}
		}
		next[b.ID] = u
	}
	w.unfinished = next
	return nil
}

// Abandoned returns the IDs of the unfinished backups that the last check found and nobody is writing.
func (w *Watcher) Abandoned() (ids []string) {
	for id, u := range w.unfinished {
		if time.Since(u.since) >= abandonedAfter && w.known != nil && w.known.manifest(id) == nil {
			ids = append(ids, id)
		}
	}
	return ids
}
