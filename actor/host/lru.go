package host

import "time"

// lruEntry is a node of a circular LRU list. The sentinel's next is the least recently used.
type lruEntry struct {
	act        *activation
	prev, next *lruEntry
	used       time.Time // end of its last event
	checked    time.Time // when the sweeper last found it busy
}

func (e *lruEntry) since() time.Time {
	if e.checked.After(e.used) {
		return e.checked
	}
	return e.used
}

// init makes e the root of an empty list.
func (e *lruEntry) init() { e.prev, e.next = e, e }

func (e *lruEntry) empty() bool { return e.next == e }

// unlink reports whether e was in a list.
func (e *lruEntry) unlink() bool {
	if e.prev == nil {
		return false
	}
	e.prev.next, e.next.prev = e.next, e.prev
	e.prev, e.next = nil, nil
	return true
}

// pushBack moves used to the most recent end of the list whose sentinel is e.
func (e *lruEntry) pushBack(used *lruEntry) {
	used.unlink()
	used.prev, used.next = e.prev, e
	used.prev.next, e.prev = used, used
}
