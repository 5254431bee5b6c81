package host

import (
	"github.com/holdfast-dev/holdfast/actor"
)

// Committer provides ownership and durability to a host. It must be safe for concurrent use.
type Committer interface {
	// Ownership returns this node's ownership epoch for the object, or ErrNotOwner. The epochs of a
	// shard increase.
	Ownership(object actor.ID) (uint64, error)

	// Commit makes an encoded batch durable under an ownership epoch. It retains batch and does not
	// block on I/O. Accepted batches of one object are applied and reported in order. If one is not
	// applied, no later one of that epoch is.
	//
	// done is called exactly once, on any goroutine, possibly before Commit returns, and without a
	// timeout. It gets nil after Store.Apply. ErrRejected, ErrNotOwner, ErrOverloaded and
	// ErrStorageFull mean that the batch was certainly not applied; any other error is an unknown
	// outcome.
	//
	// A batch that exceeds a capacity limit is rejected before Commit returns. The epoch stays
	// valid, and the caller must not submit batches that depend on the rejected one.
	Commit(object actor.ID, ownership uint64, batch []byte, done func(error))

	// Prove confirms that the ownership epoch was valid at some moment after the call began, which
	// makes reads of committed state linearizable. It calls done exactly once, on any goroutine,
	// usually before it returns. After an error no output may be released. Neither Prove nor done
	// may block.
	Prove(object actor.ID, ownership uint64, done func(error))
}
