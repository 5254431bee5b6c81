package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/actor/store"
	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/internal/adminapi"
	"github.com/holdfast-dev/holdfast/internal/backup/archive"
	"github.com/holdfast-dev/holdfast/internal/secrets"
	"github.com/holdfast-dev/holdfast/transport/auth"
	"github.com/holdfast-dev/holdfast/transport/link"
)

// RestoreConfig selects a backup, and the keys for its secrets; see holdfast.RestoreConfig.
type RestoreConfig struct {
	Archive     archive.Config
	Selection   archive.Selection
	Key, OldKey *link.Credentials
	SkipSecrets bool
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
		from, err := archive.Open(r.Archive)
		if err != nil {
			return cluster.Seed{}, fmt.Errorf("restore: %w", err)
		}
		defer from.Close()
		point, err := from.Resolve(ctx, r.Selection)
		if err != nil {
			return cluster.Seed{}, fmt.Errorf("restore: %w", err)
		}
		options := *r
		if c.Peers != nil {
			options.Key = cmp.Or(r.Key, c.Peers.ClusterKey)
		}
		seed, err := options.Seed(ctx, from, point)
		if err != nil {
			return seed, fmt.Errorf("restore: %w", err)
		}
		c.Log.Info("restoring a backup", "from", from.String(), "id", point.Backup.ID, "with", point.Describe(), "shards", shards)
		if warning := point.Warning(); warning != "" {
			c.Log.Warn("the restore may be inconsistent", "reason", warning)
		}
		logged := time.Now()
		state := store.Config{
			Dir: stateDir, FS: c.Extras.FS, Files: c.resources.stateFiles, Log: c.Log,
			Fatal: func(message string) { c.fatal(errors.New(message)) },
		}
		err = from.Restore(ctx, point, state, shards, func(p archive.Progress) {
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

// Seed returns the seed of a cluster that is restored from a point. It has the newest revocations at the
// location, and its secrets are encrypted with r.Key.
func (r RestoreConfig) Seed(ctx context.Context, from *archive.Archive, point *archive.Point) (cluster.Seed, error) {
	seed, err := from.Seed(ctx, point)
	if err == nil {
		err = r.rekey(&seed)
	}
	if err != nil {
		return seed, err
	}
	revocations, err := newestRevocations(ctx, from, point)
	if _, damaged := errors.AsType[*archive.DamageError](err); damaged {
		err = fmt.Errorf("%w; to restore without the revocations in this file, delete it", err)
	}
	if err != nil {
		return seed, fmt.Errorf("read the newest revocations: %w", err)
	}
	seed.SetMetadata(adminapi.RevocationsEntry, revocations)
	return seed, nil
}

// newestRevocations returns the encoded list that keeps a restore from reviving a revoked credential.
func newestRevocations(ctx context.Context, from *archive.Archive, point *archive.Point) ([]byte, error) {
	seeds, err := from.NewestSeeds(ctx, point)
	if err != nil {
		return nil, err
	}
	var all auth.Revocations
	for _, seed := range seeds {
		list, err := auth.DecodeRevocations(seed.Metadata.ByName[adminapi.RevocationsEntry].Body)
		if err != nil {
			return nil, err
		}
		for _, revocation := range list {
			all = all.With(revocation)
		}
	}
	return all.Encode()
}

func (r RestoreConfig) rekey(seed *cluster.Seed) error {
	keys, keyErr := secrets.NewKeyring(r.Key).Keys()
	old, err := secrets.NewKeyring(r.OldKey).Keys()
	if err := errors.Join(keyErr, err); err != nil {
		return err
	}
	if keys.Retired = old.Current; len(keys.Current) == 0 && len(keys.Retired) > 0 {
		return errors.New("the old key is given, but the new cluster has no key with which to encrypt the secrets")
	}
	unreadable, err := secrets.Rekey(seed, keys)
	if err != nil || len(unreadable) == 0 || r.SkipSecrets {
		return err
	}
	return &KeyError{Needed: unreadable[0], Tried: append(keys.Fingerprints, old.Fingerprints...)}
}

// KeyError rejects a restore that lacks the key of a project's secrets.
type KeyError struct {
	Needed secrets.Needed
	Tried  []string // fingerprints
}

func (e *KeyError) Error() string {
	if len(e.Tried) == 0 {
		return e.Needed.String() + ", and no key was given"
	}
	return fmt.Sprintf("%s, not %s", e.Needed, strings.Join(e.Tried, " or "))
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
