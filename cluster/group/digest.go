package group

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// digestMarker, in raft.Log.Extensions, makes each replica hash its state as of that entry. The
// entry itself is an Open entry of term 0, which the fence rejects. It therefore changes nothing.
const digestMarker = "digest"

// digestBytesPerSecond limits the disk and CPU time that hashing takes from requests.
const digestBytesPerSecond = 64 << 20

// Digest is a replica's hash of its state at one log index.
type Digest struct {
	// Sum is the SHA-256 of the state's snapshot stream, in hex. It is empty while Waiting or
	// Running is set, and after an error.
	Sum string `json:"sum,omitempty"`
	// Waiting means that the replica has not applied the entry yet.
	Waiting bool   `json:"waiting,omitempty"`
	Running bool   `json:"running,omitempty"`
	Error   string `json:"error,omitempty"`
}

// digestingFSM is a shardFSM that ends a batch at each digest marker, and hashes the state at that
// point in the background. A later marker cancels an unfinished hash.
type digestingFSM struct {
	*shardFSM

	requested atomic.Bool // RequestDigest is in progress
	running   sync.WaitGroup
	cancel    context.CancelFunc // owned by Raft's apply goroutine; nil before the first marker

	latestMu sync.Mutex // guards the following fields
	index    uint64     // of the latest marker
	latest   Digest
}

func isDigestMarker(l *raft.Log) bool { return string(l.Extensions) == digestMarker }

// ApplyBatch implements raft.BatchingFSM.
func (d *digestingFSM) ApplyBatch(logs []*raft.Log) []any {
	i := slices.IndexFunc(logs, isDigestMarker)
	if i < 0 {
		return d.shardFSM.ApplyBatch(logs)
	}
	replayed := logs[i].Index <= d.position.Load()
	results := slices.Clone(d.shardFSM.ApplyBatch(logs[:i+1]))
	if !replayed && d.broken == nil {
		d.start(logs[i].Index)
	}
	if i+1 < len(logs) {
		results = append(results, d.ApplyBatch(logs[i+1:])...)
	}
	return results
}

func (d *digestingFSM) start(index uint64) {
	if d.cancel != nil {
		d.cancel()
	}
	snapshot, err := d.sm.Snapshot(uint32(d.shard))
	if err != nil {
		d.publish(index, Digest{Error: err.Error()})
		return
	}
	d.publish(index, Digest{Running: true})
	ctx, cancel := context.WithCancel(context.Background())
	d.cancel = cancel
	d.running.Go(func() {
		defer cancel()
		w := &throttledHash{Hash: sha256.New(), done: ctx.Done(), began: time.Now()}
		_, err := snapshot.WriteTo(w)
		if err := errors.Join(err, snapshot.Close()); err != nil {
			d.publish(index, Digest{Error: err.Error()})
			return
		}
		d.publish(index, Digest{Sum: hex.EncodeToString(w.Sum(nil))})
	})
}

func (d *digestingFSM) publish(index uint64, digest Digest) {
	d.latestMu.Lock()
	defer d.latestMu.Unlock()
	if index >= d.index {
		d.index, d.latest = index, digest
	}
}

// close cancels the hash in progress and waits for it. Raft must have stopped.
func (d *digestingFSM) close() {
	if d.cancel != nil {
		d.cancel()
	}
	d.running.Wait()
}

var errDigestCanceled = errors.New("cluster: the hash was canceled")

// throttledHash delays writes so that they do not exceed digestBytesPerSecond.
type throttledHash struct {
	hash.Hash

	done  <-chan struct{}
	began time.Time
	bytes int64
}

func (h *throttledHash) Write(data []byte) (int, error) {
	h.bytes += int64(len(data))
	timer := time.NewTimer(time.Duration(float64(h.bytes)/digestBytesPerSecond*float64(time.Second)) - time.Since(h.began))
	defer timer.Stop()
	select {
	case <-timer.C:
		return h.Hash.Write(data)
	case <-h.done:
		return 0, errDigestCanceled
	}
}

// RequestDigest commits an entry at which every replica hashes its state, and returns the entry's
// index and the group's replicas. It fails unless this replica owns the shard.
func (g *Group) RequestDigest(ctx context.Context) (index uint64, replicas []raft.ServerID, err error) {
	if _, err := g.Ownership(); err != nil {
		return 0, nil, err
	}
	// One request at a time keeps a leader without a quorum within the limit of minTrailing.
	if !g.digests.requested.CompareAndSwap(false, true) {
		return 0, nil, fmt.Errorf("cluster: shard %d: another hash is being requested", g.shard)
	}
	defer g.digests.requested.Store(false)
	future := g.raft.ApplyLog(raft.Log{Data: appendOpen(nil, 0), Extensions: []byte(digestMarker)}, watchPeriod)
	if err := g.raft.WaitContext(ctx, future); err != nil {
		return 0, nil, fmt.Errorf("cluster: shard %d: request a hash: %w", g.shard, err)
	}
	for _, server := range g.members.current().Servers {
		replicas = append(replicas, server.ID)
	}
	return future.Index(), replicas, nil
}

// Digest returns the replica's hash for an index that RequestDigest has returned. A replica that
// skipped the entry, by a snapshot or a restart, reports Waiting forever.
func (g *Group) Digest(index uint64) Digest {
	d := g.digests
	d.latestMu.Lock()
	defer d.latestMu.Unlock()
	switch {
	case d.index < index:
		return Digest{Waiting: true}
	case d.index > index:
		return Digest{Error: "another check of the shard has started"}
	default:
		return d.latest
	}
}
