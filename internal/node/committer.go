package node

import (
	"errors"
	"fmt"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/cluster/group"
	"github.com/holdfast-dev/holdfast/placement"
)

// shardReplicator is the subset of cluster.Node that raftCommitter uses.
type shardReplicator interface {
	ObjectOwnership(object [32]byte) (uint64, error)
	Propose(shard placement.ShardID, ownership uint64, batch []byte, done func(error))
	Confirm(shard placement.ShardID, ownership uint64) error
	Prove(shard placement.ShardID, ownership uint64, done func(error))
}

// raftCommitter connects the actor runtime to the Raft group of each object's shard.
type raftCommitter struct {
	node    shardReplicator
	shardOf func(object [32]byte) placement.ShardID // changes with splits; see cluster.Node.ObjectOwnership
}

func (c raftCommitter) Ownership(object actor.ID) (uint64, error) {
	ownership, err := c.node.ObjectOwnership(object)
	return ownership, toActorError(err)
}

func (c raftCommitter) Commit(object actor.ID, ownership uint64, batch []byte, done func(error)) {
	c.node.Propose(c.shardOf(object), ownership, batch, func(err error) { done(toActorError(err)) })
}

// Prove confirms ownership. With a valid lease it completes immediately and does not allocate;
// otherwise it may have to commit a log entry.
func (c raftCommitter) Prove(object actor.ID, ownership uint64, done func(error)) {
	shard := c.shardOf(object)
	if c.node.Confirm(shard, ownership) == nil {
		done(nil)
		return
	}
	c.node.Prove(shard, ownership, func(err error) { done(toActorError(err)) })
}

// toActorError wraps a cluster error in the matching actor error. The outcome is reported as
// unknown unless the error proves that the write was rejected.
func toActorError(err error) error {
	if err == nil {
		return nil
	}
	sentinel := actor.ErrOutcomeUnknown
	switch {
	case errors.Is(err, group.ErrNotOwner):
		sentinel = actor.ErrNotOwner
	case errors.Is(err, group.ErrOverloaded):
		sentinel = actor.ErrOverloaded
	case errors.Is(err, group.ErrStorageFull):
		sentinel = actor.ErrStorageFull
	case errors.Is(err, group.ErrRejected):
		sentinel = actor.ErrRejected
	}
	return fmt.Errorf("%w: %w", sentinel, err)
}
