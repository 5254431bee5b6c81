package blob

import (
	"context"
	"fmt"
	"time"
)

const (
	// requestTimeout limits one operation, including its retries.
	requestTimeout = 2 * time.Minute
	// maxOperations limits the operations in progress, and hence the threads that a hung file system blocks.
	maxOperations = 32
)

// interruptible makes the operations of a Store return when their context is done. A system call on a
// hung network file system cannot be canceled, so it is left behind, and may take effect later.
type interruptible struct {
	Store

	slots chan struct{} // semaphore
}

func newInterruptible(s Store) interruptible {
	return interruptible{Store: s, slots: make(chan struct{}, maxOperations)}
}

func run[T any](ctx context.Context, s interruptible, op, name string, do func(context.Context) (T, error)) (value T, err error) {
	type result struct {
		value T
		err   error
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	done := make(chan result, 1)
	select {
	case s.slots <- struct{}{}:
		go func() {
			value, err := do(ctx)
			<-s.slots
			done <- result{value, err}
		}()
	case <-ctx.Done():
	}
	select {
	case r := <-done:
		return r.value, r.err
	case <-ctx.Done():
		return value, fmt.Errorf("%s %s: %w", op, s.Describe(name), context.Cause(ctx))
	}
}

func (s interruptible) Put(ctx context.Context, name string, data []byte) error {
	_, err := run(ctx, s, "write", name, func(ctx context.Context) (struct{}, error) { return struct{}{}, s.Store.Put(ctx, name, data) })
	return err
}

func (s interruptible) Get(ctx context.Context, name string) ([]byte, error) {
	return run(ctx, s, "read", name, func(ctx context.Context) ([]byte, error) { return s.Store.Get(ctx, name) })
}

func (s interruptible) List(ctx context.Context, dir, after string) ([]string, error) {
	return run(ctx, s, "list", dir, func(ctx context.Context) ([]string, error) { return s.Store.List(ctx, dir, after) })
}

func (s interruptible) Delete(ctx context.Context, name string) error {
	_, err := run(ctx, s, "delete", name, func(ctx context.Context) (struct{}, error) { return struct{}{}, s.Store.Delete(ctx, name) })
	return err
}
