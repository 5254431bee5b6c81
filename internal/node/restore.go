package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/holdfast-dev/holdfast/actor/store"
	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/internal/backup/archive"
)

// RestoreConfig mirrors holdfast.RestoreConfig.
type RestoreConfig struct {
	Location   string
	Identities string
	Cluster    string
	Backup     string
	At         time.Time
}

// restoreLogInterval is how often a starting node logs the progress of a restore.
const restoreLogInterval = 10 * time.Second

// seed returns the function that restores a backup if this node forms the cluster, or nil.
func (c *Config) seed() cluster.SeedFunc {
	r := c.Restore
	if r == nil {
		return nil
	}
	return func(ctx context.Context, stateDir string, shards int) (cluster.Seed, error) {
		from, err := archive.Open(archive.Config{Location: r.Location, Identities: r.Identities})
		if err != nil {
			return cluster.Seed{}, fmt.Errorf("restore: %w", err)
		}
		defer from.Close()
		point, err := from.Resolve(ctx, archive.Selection{Cluster: r.Cluster, Backup: r.Backup, At: r.At})
		if err != nil {
			return cluster.Seed{}, fmt.Errorf("restore: %w", err)
		}
		c.Log.Info("restoring a backup", "from", from.String(), "id", point.Backup.ID, "complete_until", point.Complete, "shards", shards)
		logged := time.Now()
		state := store.Config{
			Dir: stateDir, FS: c.Platform.FS, Files: c.resources.stateFiles, Log: c.Log,
			Fatal: func(message string) { c.Platform.fatal(errors.New(message)) },
		}
		seed, err := from.Restore(ctx, point, state, shards, func(p archive.Progress) {
			if time.Since(logged) >= restoreLogInterval {
				logged = time.Now()
				c.Log.Info("restore in progress", "shards_done", p.Done, "shards", p.Shards, "bytes", p.Bytes)
			}
		})
		if err != nil {
			return seed, fmt.Errorf("restore: %w", err)
		}
		return seed, nil
	}
}

// CreateDirectory makes cfg.Dir the data directory of a new cluster with one node and the data from
// cfg.Bootstrap.Seed. The directory must be missing or empty, and is so again after an error.
func CreateDirectory(ctx context.Context, cfg cluster.Config) error {
	const mountPointEntry = "lost+found"
	entries, err := os.ReadDir(cfg.Dir)
	missing := errors.Is(err, fs.ErrNotExist)
	if err != nil && !missing {
		return err
	}
	for _, entry := range entries {
		if entry.Name() != mountPointEntry {
			return fmt.Errorf("%s is not empty, and a restore never overwrites a data directory: move it aside, or choose another one", cfg.Dir)
		}
	}
	seed, locked := cfg.Bootstrap.Seed, false
	cfg.Bootstrap.Seed = func(ctx context.Context, stateDir string, shards int) (cluster.Seed, error) {
		locked = true // otherwise the files could be those of a process that was quicker
		return seed(ctx, stateDir, shards)
	}
	n, err := cluster.Open(ctx, cfg)
	switch {
	case err == nil && !locked:
		return errors.Join(fmt.Errorf("another process has created a cluster in %s", cfg.Dir), n.Close())
	case err == nil:
		return n.Close()
	case !locked:
		return err
	case missing:
		return errors.Join(err, os.RemoveAll(cfg.Dir))
	}
	entries, listErr := os.ReadDir(cfg.Dir)
	for _, entry := range entries {
		if entry.Name() != mountPointEntry {
			err = errors.Join(err, os.RemoveAll(filepath.Join(cfg.Dir, entry.Name())))
		}
	}
	return errors.Join(err, listErr)
}
