package host

// lifecycle tracks an activation from running through ended to settled. The channels are immutable;
// the other fields are guarded by activation.mu.
type lifecycle struct {
	done    chan struct{} // closed when the activation ends
	settled chan struct{} // closed when it is settled

	ended   bool
	removed bool  // from the host's table
	holds   int32 // batches in flight and other holds

	deactivate func()   // the scheduled Deactivate, or nil
	successors []*event // unstarted events for the next activation
}

func newLifecycle() lifecycle {
	return lifecycle{done: make(chan struct{}), settled: make(chan struct{})}
}

// end must be called at most once.
func (l *lifecycle) end() {
	l.ended = true
	close(l.done)
}

// hold keeps the activation from settling until the matching release.
func (l *lifecycle) hold() { l.holds++ }

func (l *lifecycle) release() { l.holds-- }

// settle marks an ended activation as settled if it has no holds and its output gate is quiet. It
// reports whether the activation is settled.
func (l *lifecycle) settle(quiet bool) bool {
	if !l.ended || l.holds > 0 || !quiet {
		return false
	}
	select {
	case <-l.settled:
	default:
		close(l.settled)
	}
	return true
}

// remove reports true on its first call, whose caller removes the activation from the table.
func (l *lifecycle) remove() bool {
	first := !l.removed
	l.removed = true
	return first
}

func (l *lifecycle) takeSuccessors() []*event {
	successors := l.successors
	l.successors = nil
	return successors
}
