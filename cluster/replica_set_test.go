package cluster

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/cluster/internal/codec"
	"github.com/holdfast-dev/holdfast/cluster/internal/table"
)

// Only ErrDataLoss marks a replica as lost. Shards without a local replica are not owned.
func TestReplicaSet(t *testing.T) {
	r := newReplicaSet()
	r.markFailed(1, 11, fmt.Errorf("shard 1: %w", codec.ErrDataLoss))
	r.markFailed(2, 12, codec.ErrUnknownVersion)
	if got := r.lost(); !slices.Equal(got, []table.ReplicaKey{{Shard: 1, Number: 11}}) {
		t.Errorf("lost = %v, want 11", got)
	}
	if f := r.failure(2); f.number != 12 || !errors.Is(f.err, codec.ErrUnknownVersion) {
		t.Errorf("failure(2) = %+v", f)
	}
	if f := r.failure(3); f.number != 0 || f.err != nil {
		t.Errorf("failure of a shard that had none = %+v", f)
	}
	if r.get(3) != nil || r.get(99) != nil || (*localReplicaSet)(nil).get(0) != nil {
		t.Error("a shard that is not held has a replica")
	}
	if err := r.change(t.Context(), group.MembershipChange{Shard: 3}); !errors.Is(err, group.ErrNotOwner) {
		t.Errorf("change of a shard that is not held = %v, want ErrNotOwner", err)
	}
	if got := r.reports(t.Context(), group.RebalanceRound{}); len(got) != 0 {
		t.Errorf("reports = %+v, want none", got)
	}
}
