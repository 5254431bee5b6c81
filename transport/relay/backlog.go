package relay

import "github.com/holdfast-dev/holdfast/actor"

// backlogs queues messages for objects whose mailboxes are full. It is guarded by receiver.mu.
type backlogs struct {
	limit  int
	guests *guests // may be nil

	of    map[actor.ID]*[]arrival // an entry stays until its last message has been submitted
	bytes int
}

func newBacklogs(limit int, g *guests) backlogs {
	return backlogs{limit: limit, guests: g, of: make(map[actor.ID]*[]arrival)}
}

func (b *backlogs) has(object actor.ID) bool { return b.of[object] != nil }

func (b *backlogs) full(size int) bool { return b.bytes+size > b.limit }

// push appends a message and reports whether it started a new backlog.
func (b *backlogs) keep(a arrival) (first bool) {
	backlog := b.of[a.id.Object]
	if first = backlog == nil; first {
		backlog = new([]arrival)
		b.of[a.id.Object] = backlog
	}
	*backlog = append(*backlog, a)
	b.count(a, len(a.m.Data))
	return first
}

// next removes the oldest message; the caller must release its bytes from accounts. If the backlog
// is empty, next deletes it and reports false.
func (b *backlogs) next(object actor.ID) (a arrival, ok bool) {
	backlog := b.of[object]
	if len(*backlog) == 0 {
		delete(b.of, object)
		return arrival{}, false
	}
	a = (*backlog)[0]
	(*backlog)[0] = arrival{}
	*backlog = (*backlog)[1:]
	b.bytes -= len(a.m.Data)
	return a, true
}

func (b *backlogs) drop(object actor.ID) {
	for _, a := range *b.of[object] {
		b.count(a, -len(a.m.Data))
	}
	delete(b.of, object)
}

// discardData frees the payloads of the messages that stale selects.
func (b *backlogs) empty(object actor.ID, void func(a arrival) bool) {
	if !b.has(object) {
		return
	}
	backlog := *b.of[object]
	for i, a := range backlog {
		if void(a) {
			b.count(a, -len(a.m.Data))
			backlog[i].m.Data = nil
		}
	}
}

func (b *backlogs) count(a arrival, bytes int) {
	b.bytes += bytes
	b.guests.hold(a.id, a.socket, int64(bytes))
}
