package inspect

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"net/http"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/sqlite"
	"github.com/holdfast-dev/holdfast/actor/store"
	"github.com/holdfast-dev/holdfast/transport/admin"
)

// listBatchSize keeps iterators short-lived, because an open iterator pins obsolete files.
const listBatchSize = 256

// CheckResult is the result of checking one database. Its JSON encoding is stable.
type CheckResult struct {
	Class   string `json:"class"`
	Name    string `json:"name"`
	ID      string `json:"id"`
	Shard   uint32 `json:"shard"`
	Bytes   int64  `json:"bytes"`
	SHA256  string `json:"sha256"`  // of the export; equal on replicas that applied the same writes
	Problem string `json:"problem"` // empty if the database is intact
}

// Check verifies this node's replica of every database, and streams one [CheckResult] per line.
func (s *Service) Check() admin.Stream {
	return s.limit(func(w http.ResponseWriter, r *http.Request) error {
		w.Header().Set("Content-Type", "application/jsonl")
		for shard := range uint32(s.cfg.Shards) {
			if err := s.checkShard(r.Context(), shard, json.NewEncoder(w)); err != nil {
				return err
			}
		}
		return nil
	})
}

func (s *Service) checkShard(ctx context.Context, shard uint32, lines *json.Encoder) error {
	for from, more := (actor.ID{}), true; more; {
		var objects []record.Target
		more = false
		err := s.cfg.Store.Objects(shard, from, func(id actor.ID, o store.ObjectRecord) bool {
			if from, more = id, len(objects) == listBatchSize; !more {
				objects = append(objects, record.Target{Class: o.Class, Name: o.Name, ID: id})
			}
			return !more
		})
		if err != nil {
			return err
		}
		for _, o := range objects {
			found := CheckResult{Class: o.Class, Name: o.Name, ID: o.ID.String(), Shard: shard}
			if found.Bytes, found.SHA256, err = s.checkObject(ctx, o.ID); err != nil {
				found.Problem = err.Error()
			}
			if err = ctx.Err(); err == nil && (found.Bytes > 0 || found.Problem != "") {
				err = lines.Encode(found)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// checkObject returns the size and the checksum of an object's database, or 0 if it has none.
func (s *Service) checkObject(ctx context.Context, object actor.ID) (size int64, sum string, err error) {
	pages, err := s.cfg.Store.SnapshotPages(object)
	if err != nil {
		return 0, "", err
	}
	defer func() { err = errors.Join(err, pages.Close()) }()
	db := sqlite.Snapshot{Page: pages.Page, Pool: s.pool()}
	if size, err = db.Size(); size == 0 {
		return 0, "", err
	}
	hash := sha256.New()
	err = cmp.Or(db.Check(ctx), db.Export(ctx, hash))
	return size, hex.EncodeToString(hash.Sum(nil)), err
}
