package host

import "iter"

// openEvents are the events of an activation that began and are not over, in the order in
// which they began. There may be thousands, so an event knows its neighbours. The zero value
// is empty. It is guarded by activation.mu.
type openEvents struct {
	first *event // its before is the last one
}

// neighbours are the events that began before and after an event, in a circle.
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

// remove takes an event out, if it is there.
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

// all returns the events. The one that was returned last may be removed.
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

// any reports whether is is true for one of them.
func (o *openEvents) any(is func(ev *event) bool) bool {
	for ev := range o.all() {
		if is(ev) {
			return true
		}
	}
	return false
}
