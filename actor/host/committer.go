package host

import (
	"fmt"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
	"github.com/holdfast-dev/holdfast/actor/store"
)

// Committer provides ownership and durability to a host. It must be safe for concurrent use.
type Committer interface {
	// Ownership returns this node's ownership epoch for the object, or ErrNotOwner. Each new epoch
	// of a shard is higher than the previous one.
	Ownership(object actor.ID) (uint64, error)

	// Commit makes an encoded batch durable under an ownership epoch. It retains batch and does not
	// block on I/O. Accepted batches of one object are applied and reported in order. If a batch is
	// not applied, neither are the object's later batches of that epoch.
	//
	// done is called exactly once, on any goroutine, possibly before Commit returns, and without a timeout. done
	// receives nil once the state store has applied the batch. ErrRejected, ErrNotOwner, ErrOverloaded and
	// ErrStorageFull mean that the batch was certainly not applied; any other error is an unknown outcome.
	//
	// A batch that exceeds a capacity limit is rejected before Commit returns. The epoch stays
	// valid, and the caller must not submit batches that depend on the rejected one.
	Commit(object actor.ID, ownership uint64, batch []byte, done func(error))

	// Prove confirms that the ownership epoch was valid at some moment after the call began, which
	// makes reads of committed state linearizable. It calls done exactly once, on any goroutine,
	// usually before Prove returns. If done gets an error, the caller must not send the outputs
	// that were waiting for the proof. Neither Prove nor done may block.
	Prove(object actor.ID, ownership uint64, done func(error))
}

// batchCommitter wraps a Committer and encodes batches.
type batchCommitter struct {
	Committer

	store *store.Store
}

// Commit is [Committer.Commit], but does not report success for a batch that the state store may
// have skipped because the object is damaged.
func (c *batchCommitter) Commit(object actor.ID, ownership uint64, batch []byte, done func(error)) {
	skips := c.store.SkipCount()
	c.Committer.Commit(object, ownership, batch, func(err error) {
		if err == nil && c.store.SkippedSince(object, skips) {
			err = fmt.Errorf("%w: the object is damaged", actor.ErrOutcomeUnknown)
		}
		done(err)
	})
}

func (c *batchCommitter) write(ownership uint64, b *record.Batch, done func(error)) {
	c.Commit(b.Object, ownership, b.Append(nil), done)
}
