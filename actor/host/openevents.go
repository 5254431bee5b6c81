package host

import "iter"

// openEvents is an intrusive circular list of the events that have started and not finished, in
// start order. The zero value is empty. It is guarded by activation.mu.
type openEvents struct {
	first *event
}

// eventLinks links an event into openEvents.
type eventLinks struct {
	prev, next *event
}

func (o *openEvents) empty() bool { return o.first == nil }

func (o *openEvents) add(ev *event) {
	if o.first == nil {
		o.first = ev
		ev.links = eventLinks{ev, ev}
		return
	}
	last := o.first.links.prev
	ev.links = eventLinks{last, o.first}
	last.links.next = ev
	o.first.links.prev = ev
}

// remove does nothing if ev is not in the list.
func (o *openEvents) remove(ev *event) {
	before, after := ev.links.prev, ev.links.next
	if after == nil {
		return
	}
	ev.links = eventLinks{}
	if after == ev {
		o.first = nil
		return
	}
	before.links.next = after
	after.links.prev = before
	if o.first == ev {
		o.first = after
	}
}

// all iterates over the events. The loop body may remove the current one.
func (o *openEvents) all() iter.Seq[*event] {
	return func(yield func(*event) bool) {
		for ev := o.first; ev != nil; {
			next := ev.links.next
			if next == o.first {
				next = nil
			}
			if !yield(ev) {
				return
			}
			ev = next
		}
	}
}

func (o *openEvents) any(match func(ev *event) bool) bool {
	for ev := range o.all() {
		if match(ev) {
			return true
		}
	}
	return false
}
