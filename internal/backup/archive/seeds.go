package archive

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/cluster"
)

// SeedShard is the shard whose generations also hold the changes of the cluster's seed.
const SeedShard = 0

func (l Log) seedsDir() string { return l.Cluster + "/seeds/" + l.Generation + "/" }

// PutSeed records in a generation of SeedShard that the cluster had a seed at the given time.
func (a *Archive) PutSeed(ctx context.Context, l Log, at time.Time, seed cluster.Seed) error {
	data, err := json.Marshal(seed)
	if err == nil {
		_, _, err = a.putNamed(ctx, fmt.Sprintf("%s%016x-%016x", l.seedsDir(), seed.Metadata.Revision, at.UnixNano()), data)
	}
	return err
}

// seedFile is a file that PutSeed has stored.
type seedFile struct {
	File

	revision uint64
	at       time.Time
}

// seeds returns the seeds of a generation, oldest first.
func (a *Archive) seeds(ctx context.Context, l Log) (all []seedFile, err error) {
	if l.Shard != SeedShard || l.Generation == "" {
		return nil, nil
	}
	names, err := a.store.List(ctx, l.seedsDir(), "")
	for _, name := range names {
		if s, ok := parseSeedName(l.seedsDir(), name); ok {
			all = append(all, s)
		}
	}
	return all, err
}

func parseSeedName(dir, name string) (s seedFile, ok bool) {
	fields, f := splitName(dir, name)
	if len(fields) != 2 {
		return s, false
	}
	revision, err := strconv.ParseUint(fields[0], 16, 64)
	nanoseconds, timeErr := strconv.ParseInt(fields[1], 16, 64)
	return seedFile{File: f, revision: revision, at: time.Unix(0, nanoseconds)}, err == nil && timeErr == nil
}

func (a *Archive) readSeed(ctx context.Context, f File) (seed cluster.Seed, err error) {
	data, err := a.read(ctx, f)
	if err != nil {
		return seed, err
	}
	if err := json.Unmarshal(data, &seed); err != nil || len(seed.IDSecret) != record.IDSecretBytes {
		return seed, a.damaged(f.Name, errors.New("the file does not describe a cluster"))
	}
	return seed, nil
}

// familyOf returns Manifest.Family.
func familyOf(seed cluster.Seed) string {
	mac := hmac.New(sha256.New, seed.IDSecret)
	_, _ = mac.Write([]byte("holdfast backup family")) // never fails
	return hex.EncodeToString(mac.Sum(nil)[:clusterIDBytes])
}

// NewestSeeds returns the newest seed of p's cluster, whatever time p selects. The newest seeds of the
// clusters that have continued it after a restore or a recovery follow, if they share the location.
func (a *Archive) NewestSeeds(ctx context.Context, p *Point) ([]cluster.Seed, error) {
	clusters, err := a.clusters(ctx, "")
	if err != nil {
		return nil, err
	}
	own, started := p.Backup.manifest, time.Time{}
	var seeds []cluster.Seed
	for _, id := range slices.Concat([]string{own.Cluster}, slices.DeleteFunc(clusters, func(id string) bool { return id == own.Cluster })) {
		backups, err := a.backups(ctx, id, nil)
		if err != nil {
			return nil, err
		}
		backups = slices.DeleteFunc(backups, func(b Backup) bool { return b.manifest == nil || b.manifest.Family != own.Family })
		if len(backups) == 0 || !backups[len(backups)-1].Started.After(started) {
			continue
		}
		seed, err := a.newestSeed(ctx, id, backups)
		if err != nil {
			return nil, err
		}
		seeds, started = append(seeds, seed), cmp.Or(started, backups[len(backups)-1].Started)
	}
	return seeds, nil
}

// newestSeed skips a seed that is missing, so that deleting an unreadable one lets a restore proceed.
func (a *Archive) newestSeed(ctx context.Context, clusterID string, backups []Backup) (seed cluster.Seed, err error) {
	positions, err := a.Positions(ctx, clusterID)
	if err != nil {
		return seed, err
	}
	files, err := a.seeds(ctx, Log{clusterID, SeedShard, positions.Newest(SeedShard).Generation})
	if err != nil {
		return seed, err
	}
	newest := backups[len(backups)-1].manifest.Revision
	files = slices.DeleteFunc(files, func(s seedFile) bool { return s.revision <= newest })
	for _, b := range slices.Backward(backups) {
		files = slices.Insert(files, 0, seedFile{File: b.manifest.Seed})
	}
	for _, f := range slices.Backward(files) {
		if seed, err = a.readSeed(ctx, f.File); !errors.Is(err, errMissing) {
			return seed, err
		}
	}
	return cluster.Seed{}, nil
}
