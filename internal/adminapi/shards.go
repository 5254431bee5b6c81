package adminapi

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"

	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/placement"
	"github.com/holdfast-dev/holdfast/transport/admin"
)

func (a *API) shard(r *http.Request) (placement.ShardID, error) {
	shard, err := strconv.ParseUint(r.PathValue("shard"), 10, 16)
	if err != nil || int(shard) >= a.Cluster.Shards() {
		return 0, &admin.Error{
			Status: http.StatusNotFound, Code: "unknown_shard", Message: "No such shard. Run 'holdfast shards' to list the shards.",
		}
	}
	return placement.ShardID(shard), nil
}

func (a *API) handleRecoverShard(r *http.Request) (none struct{}, _ error) {
	shard, err := a.shard(r)
	if err != nil {
		return none, err
	}
	source, err := strconv.ParseUint(r.URL.Query().Get("source"), 10, 64)
	if err != nil {
		return none, &admin.Error{
			Status: http.StatusBadRequest, Code: "bad_source",
			Message: "source must be the number of the replica to restart from, or 0 to restart the shard empty.",
		}
	}
	err = a.Cluster.RecoverShard(r.Context(), shard, source)
	if rejected, ok := errors.AsType[*cluster.RecoveryError](err); ok {
		return none, &admin.Error{Status: http.StatusConflict, Code: "rejected", Message: "Rejected: " + rejected.Reason + ".", Err: err}
	}
	if err != nil {
		return none, noControlLeader(err)
	}
	return none, nil
}

// ShardGrowth is the response to a request to double the shards. Its JSON encoding is stable.
type ShardGrowth struct {
	Shards       int `json:"shards"`
	WantedShards int `json:"wanted_shards"`
}

func (a *API) handleDoubleShards(r *http.Request) (ShardGrowth, error) {
	shards := a.Cluster.Shards()
	to := max(placement.Doubled(shards), a.Cluster.WantedShards())
	if text := r.URL.Query().Get("to"); text != "" {
		var err error
		if to, err = strconv.Atoi(text); err != nil || placement.ValidateShards(to) != nil || to < shards {
			return ShardGrowth{}, &admin.Error{
				Status: http.StatusBadRequest, Code: "bad_shards",
				Message: fmt.Sprintf("to must be a power of two from %d to %d. Shards cannot be merged.",
					placement.Doubled(shards-1), placement.MaxShards),
			}
		}
	}
	if to > placement.MaxShards {
		return ShardGrowth{}, &admin.Error{
			Status: http.StatusConflict, Code: "shard_limit", Message: fmt.Sprintf("The cluster has %d shards, which is the limit.", shards),
		}
	}
	err := a.Cluster.GrowShards(r.Context(), to)
	if errors.Is(err, cluster.ErrUnhealthy) {
		return ShardGrowth{}, &admin.Error{
			Status: http.StatusConflict, Code: "cluster_unhealthy", Err: err,
			Message: fmt.Sprintf("Nothing was changed: %v. Try again when 'holdfast status' shows no problem.", err),
		}
	}
	if err != nil {
		return ShardGrowth{}, noControlLeader(err)
	}
	return ShardGrowth{Shards: shards, WantedShards: max(to, a.Cluster.WantedShards())}, nil
}

func (a *API) handleVerifyShard(r *http.Request) (any, error) {
	shard, err := a.shard(r)
	if err != nil {
		return nil, err
	}
	// The result is streamed only because a large shard takes longer than the server's timeout.
	return admin.StreamingResult(func(w http.ResponseWriter, r *http.Request) error {
		v, err := a.Cluster.Verify(r.Context(), shard)
		if err != nil {
			return &admin.Error{
				Status: http.StatusServiceUnavailable, Code: "not_verified",
				Message: "The shard's owner did not start the comparison. It may be changing, or run an older release. Retry.", Err: err,
			}
		}
		w.Header().Set("Content-Type", "application/json")
		return json.NewEncoder(w).Encode(v)
	}), nil
}
