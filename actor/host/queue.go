package host

// queue is a FIFO queue that keeps room for at most one item while it is empty.
type queue[T any] struct {
	items []T
	head  int
}

func (q *queue[T]) len() int { return len(q.items) - q.head }

func (q *queue[T]) push(item T) { q.items = append(q.items, item) }

func (q *queue[T]) pop() (item T) {
	if q.len() == 0 {
		return item
	}
	item = q.items[q.head]
	var zero T
	q.items[q.head] = zero
	q.head++
	switch {
	case cap(q.items) == 1:
		q.items, q.head = q.items[:0], 0
	case q.head == len(q.items):
		q.items, q.head = nil, 0
	case q.head >= 64 && q.head*2 >= len(q.items):
		q.items, q.head = append([]T(nil), q.items[q.head:]...), 0
	}
	return item
}

func (q *queue[T]) peek() *T {
	if q.len() == 0 {
		return nil
	}
	return &q.items[q.head]
}

// all returns the items in order. The slice is valid until the next push or pop.
func (q *queue[T]) all() []T { return q.items[q.head:] }

func (q *queue[T]) takeAll() []T {
	items := q.items[q.head:]
	q.items, q.head = nil, 0
	return items
}
