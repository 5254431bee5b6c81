package activity

import "sync"

// ring holds the newest values of a sequence that is numbered from 1. It is safe for concurrent use.
type ring[T any] struct {
	size uint64

	mu     sync.Mutex // guards the following fields
	values []T        // value n is at index (n-1) % size
	last   uint64
}

func (r *ring[T]) add(value T) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.last < r.size {
		r.values = append(r.values, value)
	} else {
		r.values[r.last%r.size] = value
	}
	r.last++
}

// after returns the retained values whose numbers exceed n, and the number of the first of them.
func (r *ring[T]) after(n uint64) (values []T, first uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	skip := min(r.last, max(n, r.last-uint64(len(r.values))))
	values = make([]T, 0, r.last-skip)
	for i := skip; i < r.last; i++ {
		values = append(values, r.values[i%r.size])
	}
	return values, skip + 1
}
