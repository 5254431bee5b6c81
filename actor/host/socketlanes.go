package host

import (
	"github.com/holdfast-dev/holdfast/actor"
)

// socketLanes serializes the events of each connection: one is queued for the input gate only after
// the previous one has ended. A lane exists while it is paused or has an event queued or running.
type socketLanes map[actor.SocketID]*socketLane

type socketLane struct {
	waiting queue[*event]
	paused  bool // see mailbox.pause
}

// admit reports whether ev may be queued for the gate now; otherwise its lane keeps it.
func (l *socketLanes) admit(ev *event) bool {
	if !ev.isFirst() || ev.source.conn == (actor.SocketID{}) {
		return true
	}
	if busy, ok := (*l)[ev.source.conn]; ok {
		busy.waiting.push(ev)
		return false
	}
	if *l == nil {
		*l = make(socketLanes)
	}
	(*l)[ev.source.conn] = &socketLane{}
	return true
}

// next returns the successor of the finished event ev in its lane, or nil.
func (l *socketLanes) next(ev *event) *event {
	busy, ok := (*l)[ev.source.conn]
	if !ok || !ev.isFirst() {
		return nil
	}
	if follower := busy.waiting.pop(); follower != nil {
		return follower
	}
	delete(*l, ev.source.conn)
	return nil
}

// takeAll empties the lanes. It returns their events and the unstarted events of queued, preserving
// the order within each connection.
func (l *socketLanes) takeAll(queued []*event) []*event {
	var all []*event
	for _, ev := range queued {
		if !ev.progress.began.IsZero() {
			continue // a yielded event is woken by lifecycle.done
		}
		all = append(all, ev)
		if busy, ok := (*l)[ev.source.conn]; ok && ev.isFirst() {
			all = append(all, busy.waiting.takeAll()...)
		}
	}
	for _, busy := range *l {
		all = append(all, busy.waiting.takeAll()...)
	}
	*l = nil
	return all
}
