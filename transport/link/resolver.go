package link

import (
	"context"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

const (
	// OwnerWait limits how long a request waits for its object to have an owner.
	OwnerWait = 5 * time.Second
	// OwnerPause is the delay before retrying a rejected request, unless the owner changes sooner.
	OwnerPause = 25 * time.Millisecond
)

// ShardOwner is the last known owner of a shard. It may be stale, in which case that node rejects
// requests.
type ShardOwner struct {
	Node  string
	Local bool
}

// OwnerHint is a peer's information about the owner of a shard.
type OwnerHint struct {
	Shard     uint32 // the peer may know of more or fewer splits than this node
	Node      string
	Ownership uint64 // ownership epoch; a hint with a higher epoch is newer
}

// OwnerResolver finds the owner of an object.
type OwnerResolver interface {
	// Owner returns the owner of the object's shard, if known. The returned channel is closed when
	// the owner may have changed.
	Owner(object actor.ID) (owner ShardOwner, ok bool, changed <-chan struct{})
	// Replicas returns the other nodes that replicate the object's shard.
	Replicas(object actor.ID) []string
}

// OwnerAsker is an OwnerResolver that can ask peers, for callers whose failures bring no hint.
type OwnerAsker interface {
	// AskOwner updates what Owner returns, if a peer knows better. It limits the rate of its queries.
	AskOwner(ctx context.Context, object actor.ID)
}

// OwnerHintExchanger exchanges owner hints with peers.
type OwnerHintExchanger interface {
	// Hint returns the newest hint that this node has.
	Hint(object actor.ID) (OwnerHint, bool)
	// Learn records a hint and returns the owner that it names, or false if that node is unknown.
	Learn(object actor.ID, hint OwnerHint) (ShardOwner, bool)
}

// Headers that identify the target object in a request between nodes. The public listener strips
// them from clients' requests.
const (
	HeaderClass  = "Holdfast-Class"
	HeaderObject = "Holdfast-Object" // 64 hex digits
	HeaderName   = "Holdfast-Name"   // percent-encoded; optional
)
