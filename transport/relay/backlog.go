package relay

import "github.com/holdfast-dev/holdfast/actor"

// backlogs queues messages for objects whose mailboxes are full. It is guarded by receiver.mu.
type backlogs struct {
	limit    int
	accounts *remoteAccounts // may be nil

	byObject map[actor.ID]*[]inboundMessage // an entry stays until its last message has been submitted
	bytes    int
}

func newBacklogs(limit int, g *remoteAccounts) backlogs {
	return backlogs{limit: limit, accounts: g, byObject: make(map[actor.ID]*[]inboundMessage)}
}

func (b *backlogs) has(object actor.ID) bool { return b.byObject[object] != nil }

func (b *backlogs) full(size int) bool { return b.bytes+size > b.limit }

// push appends a message and reports whether it started a new backlog.
func (b *backlogs) push(a inboundMessage) (first bool) {
	backlog := b.byObject[a.id.Object]
	if first = backlog == nil; first {
		backlog = new([]inboundMessage)
		b.byObject[a.id.Object] = backlog
	}
	*backlog = append(*backlog, a)
	b.count(a, len(a.m.Data))
	return first
}

// next removes the oldest message; the caller must release its bytes from accounts. If the backlog
// is empty, next deletes it and reports false.
func (b *backlogs) next(object actor.ID) (a inboundMessage, ok bool) {
	backlog := b.byObject[object]
	if len(*backlog) == 0 {
		delete(b.byObject, object)
		return inboundMessage{}, false
	}
	a = (*backlog)[0]
	(*backlog)[0] = inboundMessage{}
	*backlog = (*backlog)[1:]
	b.bytes -= len(a.m.Data)
	return a, true
}

func (b *backlogs) drop(object actor.ID) {
	for _, a := range *b.byObject[object] {
		b.count(a, -len(a.m.Data))
	}
	delete(b.byObject, object)
}

// discardData frees the payloads of the messages that stale selects.
func (b *backlogs) discardData(object actor.ID, stale func(a inboundMessage) bool) {
	if !b.has(object) {
		return
	}
	backlog := *b.byObject[object]
	for i, a := range backlog {
		if stale(a) {
			b.count(a, -len(a.m.Data))
			backlog[i].m.Data = nil
		}
	}
}

func (b *backlogs) count(a inboundMessage, bytes int) {
	b.bytes += bytes
	b.accounts.add(a.id, a.socket, int64(bytes))
}
