package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"

	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/internal/backup/archive"
	"github.com/holdfast-dev/holdfast/placement"
	"github.com/holdfast-dev/holdfast/transport/admin"
	"github.com/holdfast-dev/holdfast/transport/problem"
)

// Paths of the admin API. A shard's number follows ShardPath, and the cluster's ID is its parameter
// "cluster". ShardPath is also part of the peer protocol.
const (
	ClusterPath = "/backup/cluster"
	ShardPath   = "/backup/shards/"
)

const (
	generationHeader = "Holdfast-Generation"
	// maxSnapshots limits the snapshots that a node streams at once.
	maxSnapshots = 16
	// maxErrorBytes limits a peer's error response.
	maxErrorBytes = 16 << 10
)

// shardRequest asks for the snapshot of a shard.
type shardRequest struct {
	cluster    string
	shard      int
	generation bool // wait until the shard's log is being shipped, and return its generation
}

// scheduledSource is the archive.Source of scheduled backups.
type scheduledSource struct{ *Service }

func (s scheduledSource) Shard(ctx context.Context, cluster string, shard int) (io.ReadCloser, string, error) {
	return s.open(ctx, shardRequest{cluster: cluster, shard: shard, generation: s.shipper != nil})
}

// Cluster returns the state that is in no shard, including the ID secret.
func (s *Service) Cluster(ctx context.Context) (archive.ClusterInfo, error) {
	now := s.now()
	seed, err := s.node.CurrentSeed(ctx)
	if err != nil {
		return archive.ClusterInfo{}, unavailable(err)
	}
	return archive.ClusterInfo{ID: s.node.HistoryID(), Shards: s.node.Shards(), Seed: seed, Earliest: now.Earliest, Latest: now.Latest}, nil
}

// ServeShard responds with the snapshot stream of a shard, which it gets from the shard's owner.
func (s *Service) ServeShard(r *http.Request) (any, error) { return s.serve(r, s.open) }

func (s *Service) serve(r *http.Request, open func(context.Context, shardRequest) (io.ReadCloser, string, error)) (any, error) {
	shard, err := strconv.Atoi(r.PathValue("shard"))
	if err != nil || shard < 0 || shard >= s.node.Shards() {
		return nil, &admin.Error{Status: http.StatusNotFound, Code: "no_shard", Message: "The cluster has no such shard."}
	}
	req := shardRequest{cluster: r.URL.Query().Get("cluster"), shard: shard, generation: r.URL.Query().Has("generation")}
	return admin.StreamingResult(func(w http.ResponseWriter, r *http.Request) error {
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		defer context.AfterFunc(s.ctx, cancel)()
		stream, generation, err := open(ctx, req)
		if err != nil {
			return unavailable(err)
		}
		defer stream.Close()
		w.Header().Set("Content-Type", "application/octet-stream")
		w.Header().Set(generationHeader, generation)
		_, err = io.CopyBuffer(w, stream, make([]byte, 256<<10))
		return err
	}), nil
}

func unavailable(err error) error {
	return &admin.Error{Status: http.StatusServiceUnavailable, Code: "unavailable", Message: fmt.Sprintf("Backup: %v.", err), Err: err}
}

// open gets a snapshot stream from the presumed owner. It does not retry.
func (s *Service) open(ctx context.Context, req shardRequest) (io.ReadCloser, string, error) {
	owner := s.node.Owners().Of(placement.ShardID(req.shard))
	switch {
	case owner.Local:
		return s.openLocal(ctx, req)
	case owner.Node == "" || s.peers == nil:
		return nil, "", errors.New("the shard has no owner")
	}
	query := url.Values{"cluster": {req.cluster}}
	if req.generation {
		query.Set("generation", "true")
	}
	r := (&http.Request{Method: http.MethodPost, URL: &url.URL{RawQuery: query.Encode()}}).WithContext(ctx)
	response, err := s.peers.Forward(r, owner.Node, ShardPath+strconv.Itoa(req.shard), record.Target{})
	if err != nil {
		return nil, "", err
	}
	if response.StatusCode == http.StatusOK {
		return response.Body, response.Header.Get(generationHeader), nil
	}
	defer response.Body.Close()
	var failure problem.Response
	_ = json.NewDecoder(io.LimitReader(response.Body, maxErrorBytes)).Decode(&failure) // the status is enough if this fails
	return nil, "", fmt.Errorf("node %s returned status %d: %s", owner.Node, response.StatusCode, failure.Error.Message)
}

// openLocal takes a snapshot and then proves the ownership, so the snapshot has every write that was
// acknowledged before the call. The snapshot is released when the stream is closed or ctx is done.
func (s *Service) openLocal(ctx context.Context, req shardRequest) (_ io.ReadCloser, generation string, err error) {
	if req.cluster != s.node.HistoryID() {
		return nil, "", fmt.Errorf("the node belongs to cluster %s, not to %q", s.node.HistoryID(), req.cluster)
	}
	epoch, err := s.node.Ownership(placement.ShardID(req.shard))
	if err == nil && req.generation && s.shipper != nil {
		generation, err = s.shipper.generation(ctx, req.shard, epoch)
	}
	if err != nil {
		return nil, "", err
	}
	select {
	case s.snapshots <- struct{}{}:
	default:
		return nil, "", fmt.Errorf("the node is already streaming %d snapshots", maxSnapshots)
	}
	snapshot, err := s.store.Snapshot(uint32(req.shard))
	if err == nil {
		if err = prove(ctx, s.node, req.shard, epoch); err != nil {
			err = errors.Join(err, snapshot.Close())
		}
	}
	if err != nil {
		<-s.snapshots
		return nil, "", err
	}
	if generation != "" && !s.shipApplied(ctx, req.shard, generation) {
		generation = "" // the snapshot is valid by itself, and the scheduler takes another
	}
	r, w := io.Pipe()
	stream := &localStream{PipeReader: r, done: make(chan struct{})}
	go func() {
		defer close(stream.done)
		defer func() { <-s.snapshots }()
		defer context.AfterFunc(ctx, func() { w.CloseWithError(context.Cause(ctx)) })()
		_, err := snapshot.WriteTo(w)
		w.CloseWithError(errors.Join(err, snapshot.Close()))
	}()
	return stream, generation, nil
}

// shipApplied reports whether a generation has received every entry that was applied before the call.
// Only then may it continue a snapshot: after a rollback of the disks, a generation that ends before
// the snapshot could be continued with another history.
func (s *Service) shipApplied(ctx context.Context, shard int, generation string) bool {
	applied, _, err := s.store.Position(uint32(shard))
	return err == nil && s.shipper.flush(ctx, shard, generation, applied)
}

// localStream reads a snapshot that a goroutine writes.
type localStream struct {
	*io.PipeReader

	done chan struct{}
}

// Close waits until the snapshot is released.
func (s *localStream) Close() error {
	defer func() { <-s.done }()
	return s.PipeReader.Close()
}
