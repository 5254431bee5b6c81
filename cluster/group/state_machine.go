package group

import "io"

// Snapshot is a point-in-time view of a shard's state. WriteTo writes a versioned, checksummed
// stream. Close releases the view.
type Snapshot = interface {
	io.WriterTo
	io.Closer
}

// StateMachine holds the state of all shards of a node. Apply must be deterministic: its result
// must not depend on flags, limits, clocks, map order or randomness.
//
// Calls to Apply, Restore and Clear for one shard are serialized.
type StateMachine interface {
	// Position returns the index and header of the shard's last Apply, or 0 and nil for a new
	// shard.
	Position(shard uint32) (index uint64, header []byte, err error)

	// Apply executes the batches in order and stores index and header, all atomically. The result
	// need not be durable before Sync. batches may be empty, and index increases with each call. An
	// error stops this node's replica of the shard.
	Apply(shard uint32, batches [][]byte, index uint64, header []byte) error

	// Sync makes all earlier calls to Apply durable.
	Sync() error

	// Snapshot returns a view of the state after the last Apply. It must be fast, and must not
	// block later calls to Apply.
	Snapshot(shard uint32) (Snapshot, error)

	// Restore durably replaces the shard's state, position and header with a snapshot. It need not
	// be atomic, because the caller repeats it after a crash. It must reject corrupt content.
	Restore(shard uint32, content io.Reader) error

	// Clear durably deletes all of the shard's data.
	Clear(shard uint32) error
}
