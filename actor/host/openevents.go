package host

import "iter"

// openEvents is an intrusive circular list of the events that have started and not finished, in
// start order. The zero value is empty. It is guarded by activation.mu.
type openEvents struct {
	first *event
}

// eventLinks links an event into openEvents.
type neighbours struct {
	before, after *event
}

func (o *openEvents) empty() bool { return o.first == nil }

func (o *openEvents) add(ev *event) {
	if o.first == nil {
		o.first = ev
		ev.open = neighbours{ev, ev}
		return
	}
	last := o.first.open.before
	ev.open = neighbours{last, o.first}
	last.open.after = ev
	o.first.open.before = ev
}

// remove does nothing if ev is not in the list.
func (o *openEvents) remove(ev *event) {
	before, after := ev.open.before, ev.open.after
	if after == nil {
		return
	}
	ev.open = neighbours{}
	if after == ev {
		o.first = nil
		return
	}
	before.open.after = after
	after.open.before = before
	if o.first == ev {
		o.first = after
	}
}

// all iterates over the events. The loop body may remove the current one.
func (o *openEvents) all() iter.Seq[*event] {
	return func(yield func(*event) bool) {
		for ev := o.first; ev != nil; {
			next := ev.open.after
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

func (o *openEvents) any(is func(ev *event) bool) bool {
	for ev := range o.all() {
		if is(ev) {
			return true
		}
	}
	return false
}
