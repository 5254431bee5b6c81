package host

import (
	"context"
	"strings"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// listTagged merges buffered writes with stored entries. A buffered write wins if both have a key.
func (s *Storage) listTagged(ctx context.Context, opt actor.ListOptions) ([]actor.Entry, error) {
	r, err := keyRange(opt)
	if err != nil {
		return nil, err
	}
	act := s.act
	act.mu.Lock()
	_, err = act.holderLocked(ctx)
	if err != nil {
		act.mu.Unlock()
		return nil, err
	}
	writes, hidden := act.writes.WritesIn(r)
	act.mu.Unlock()
	m := listMerger{writes: writes, reverse: opt.Reverse, limit: opt.Limit}
	if !hidden && (!r.HasTo || r.From < r.To) {
		if err := act.host.store.List(act.target.ID, r, m.stored); err != nil {
			return nil, act.storageFailed(err)
		}
	}
	for !m.full && len(m.writes) > 0 {
		m.consumeWrite()
	}
	if m.bytes > actor.MaxListBytes {
		return nil, actor.ErrListTooLarge
	}
	return m.entries, nil
}

// listMerger merges two sorted sequences into the result of List.
type listMerger struct {
	writes  []record.Write // remaining buffered writes, ascending by key
	reverse bool
	limit   int

	entries []actor.Entry
	bytes   int
	full    bool
}

// stored consumes the next stored entry, and reports whether to continue.
func (m *listMerger) stored(key string, value []byte) bool {
	for len(m.writes) > 0 && !m.full {
		order := strings.Compare(m.next().Key, key)
		if m.reverse {
			order = -order
		}
		if order > 0 {
			break
		}
		m.consumeWrite()
		if order == 0 {
			return !m.full
		}
	}
	if !m.full {
		m.add(key, value)
	}
	return !m.full
}

func (m *listMerger) next() record.Write {
	if m.reverse {
		return m.writes[len(m.writes)-1]
	}
	return m.writes[0]
}

func (m *listMerger) consumeWrite() {
	w := m.next()
	if m.reverse {
		m.writes = m.writes[:len(m.writes)-1]
	} else {
		m.writes = m.writes[1:]
	}
	if !w.Delete {
		m.add(w.Key, w.Value)
	}
}

func (m *listMerger) add(key string, value []byte) {
	m.entries = append(m.entries, actor.Entry{Key: key, Value: append([]byte(nil), value...)})
	m.bytes += len(key) + len(value)
	m.full = m.bytes > actor.MaxListBytes || (m.limit > 0 && len(m.entries) >= m.limit)
}
