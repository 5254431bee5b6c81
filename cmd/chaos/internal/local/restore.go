package local

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/plan"
	"github.com/holdfast-dev/holdfast/internal/backup/archive"
	"github.com/holdfast-dev/holdfast/internal/retry"
)

const (
	backupsDir = "backups"
	// backupPoll is how often Restore checks whether the continuous backup has caught up.
	backupPoll = 250 * time.Millisecond
)

// BackupFlags creates a location for backups in the directory of a cluster, and returns the flags with
// which its nodes use it. Full backups follow each other closely, so that faults interrupt them.
func BackupFlags(dir string) ([]string, error) {
	location := filepath.Join(dir, backupsDir)
	return []string{"--backup-to", location, "--backup-interval", "1s", "--backup-rpo", "2s"}, os.Mkdir(location, 0o700)
}

// Restore kills all nodes, and replaces them with a new cluster that has every write acknowledged before
// the call. The nodes must have BackupFlags. Of the full backups whose logs have those writes, Restore
// uses and returns the one that took longest, which faults have disturbed most. It also reports whether shards were
// still being split at the restored time.
func (c *Cluster) Restore(ctx context.Context, nodes, shards int) (base archive.Backup, splitting bool, err error) {
	location := filepath.Join(c.cfg.Dir, backupsDir)
	if base, err = awaitBackup(ctx, location, time.Now()); err != nil {
		return base, false, err
	}
	view, _ := c.monitor.Overview(ctx) // only for the report
	splitting = len(view.Shards) < view.WantedShards
	if err := plan.Parallel(c.all(), func(n *node) error { return errors.Join(n.kill(), n.remove()) }); err != nil {
		return base, splitting, err
	}
	c.updateNodes(func([]*node) []*node { return nil })
	c.cfg.Nodes, c.cfg.Shards = nodes, shards
	c.cfg.Flags = slices.Concat(c.cfg.Flags, []string{
		"--backup-to=", "--restore-from", location, "--restore-backup", base.ID, "--restore-at", base.Until.Format(time.RFC3339Nano),
	})
	for range nodes {
		if _, err := c.add(); err != nil {
			return base, splitting, err
		}
	}
	if err := plan.Parallel(c.all(), func(n *node) error { return n.start() }); err != nil {
		return base, splitting, err
	}
	return base, splitting, c.settle(ctx)
}

// awaitBackup waits until some backups reach a time, and returns the slowest. If a crash of all nodes has
// just caused a gap, these backups finish only after that time.
func awaitBackup(ctx context.Context, location string, at time.Time) (slowest archive.Backup, err error) {
	from, err := archive.Open(archive.Config{Location: location})
	if err != nil {
		return slowest, err
	}
	defer from.Close()
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	for slowest.ID == "" {
		if !retry.Sleep(ctx, backupPoll) {
			return slowest, fmt.Errorf("no backup covers the end of the run: %w", context.Cause(ctx))
		}
		catalog, err := from.List(ctx, "")
		if err != nil {
			return slowest, err
		}
		for _, b := range catalog.Backups {
			if !b.Until.Before(at) && b.Finished.Sub(b.Started) > slowest.Finished.Sub(slowest.Started) {
				slowest = b
			}
		}
	}
	return slowest, nil
}
