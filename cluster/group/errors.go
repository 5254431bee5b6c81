package group

import (
	"errors"
	"fmt"
)

// Errors of a proposal. Any error that does not match ErrRejected means that the outcome is
// unknown.
var (
	// ErrRejected means that the proposal was not applied and never will be.
	ErrRejected = errors.New("cluster: write rejected")
	// ErrNotOwner means that this node does not own the shard in the given epoch.
	ErrNotOwner = fmt.Errorf("%w: this node does not own the shard", ErrRejected)
	// ErrOverloaded means that a limit on bytes in flight was reached.
	ErrOverloaded = fmt.Errorf("%w: too many bytes in flight", ErrRejected)
	// ErrStorageFull means that free disk space is below the reserve.
	ErrStorageFull = fmt.Errorf("%w: the disk is full", ErrRejected)
	// ErrTooLarge means that the batch exceeds MaxBatchBytes.
	ErrTooLarge = fmt.Errorf("%w: batch too large", ErrRejected)
	// ErrUnknown means that the proposal may have been applied, or may be later. Callers must not
	// report it as a rejection.
	ErrUnknown = errors.New("cluster: outcome unknown")
)
