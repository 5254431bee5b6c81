package link

import (
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

const (
	// OwnerWait limits how long a request waits for its object to have an owner.
	OwnerWait = 5 * time.Second
	// OwnerPause is the delay before retrying a rejected request, unless the owner changes sooner.
	OwnerPause = 25 * time.Millisecond
)

// Owner is the last known owner of a shard. It may be stale, in which case that node rejects
// requests.
type Owner struct {
	Node  string
	Local bool
}

// Hint is a peer's information about the owner of a shard.
type Hint struct {
	Node      string
	Ownership uint64 // ownership epoch; the higher one wins
}

// Resolver finds the owner of an object.
type Resolver interface { //nolint:iface // other packages use it
	// Owner returns the owner of the object's shard, if known, and a channel that is closed when
	// that may have changed.
	Owner(object actor.ID) (owner Owner, ok bool, changed <-chan struct{})
	// Replicas returns the other nodes that replicate the object's shard.
	Replicas(object actor.ID) []string
}

// Hints exchanges owner hints with peers.
type Hints interface { //nolint:iface // other packages use it
	// Hint returns the newest hint that this node has.
	Hint(object actor.ID) (Hint, bool)
	// Learn records a hint and returns its owner, or false if the node is unknown.
	Learn(object actor.ID, hint Hint) (Owner, bool)
}

// Headers that identify an object between peers. The public listener strips them from clients'
// requests.
const (
	HeaderClass  = "Holdfast-Class"
	HeaderObject = "Holdfast-Object" // 64 hex digits
	HeaderName   = "Holdfast-Name"   // percent-encoded; optional
)
