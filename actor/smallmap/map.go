package smallmap

import (
	"iter"
	"slices"
)

// maxSmall is the largest number of entries that are searched linearly.
const maxSmall = 8

// Map is like a built-in map. The zero value is empty, and an empty Map holds no memory. A Map is not
// safe for concurrent use, and must not be copied after first use.
type Map[K comparable, V any] struct {
	// At most one of the two has entries.
	small []entry[K, V]
	large map[K]V
}

type entry[K, V any] struct {
	key   K
	value V
}

// Len returns the number of entries.
func (m *Map[K, V]) Len() int { return len(m.small) + len(m.large) }

func (m *Map[K, V]) index(key K) int {
	for i := range m.small {
		if m.small[i].key == key {
			return i
		}
	}
	return -1
}

// Lookup returns the value of key, and reports whether key is present.
func (m *Map[K, V]) Lookup(key K) (value V, ok bool) {
	if m.large != nil {
		value, ok = m.large[key]
	} else if i := m.index(key); i >= 0 {
		value, ok = m.small[i].value, true
	}
	return value, ok
}

// Get returns the value of key, or the zero value.
func (m *Map[K, V]) Get(key K) V {
	value, _ := m.Lookup(key)
	return value
}

// Set adds or replaces an entry.
func (m *Map[K, V]) Set(key K, value V) {
	switch i := m.index(key); {
	case i >= 0:
		m.small[i].value = value
	case m.large != nil:
		m.large[key] = value
	case len(m.small) < maxSmall:
		m.small = append(m.small, entry[K, V]{key, value})
	default:
		m.large = map[K]V{key: value}
		for _, e := range m.small {
			m.large[e.key] = e.value
		}
		m.small = nil
	}
}

// Delete removes the entry of key, if there is one.
func (m *Map[K, V]) Delete(key K) {
	if i := m.index(key); i >= 0 {
		m.small = slices.Delete(m.small, i, i+1)
	} else {
		delete(m.large, key)
	}
	if m.Len() == 0 {
		*m = Map[K, V]{}
	}
}

// All iterates over the entries in no particular order. The loop body may replace or delete the
// current entry, and must not otherwise change the map.
func (m *Map[K, V]) All() iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		for _, e := range slices.Backward(m.small) { // a deletion moves only entries that have been visited
			if !yield(e.key, e.value) {
				return
			}
		}
		for key, value := range m.large {
			if !yield(key, value) {
				return
			}
		}
	}
}
