package host

// life is how far an activation has come, and what it leaves behind:
//
//	running ──► ended ──► settled
//
// It is settled when nothing of it is under way any more; only then may the next activation
// of the object read state. It is guarded by activation.mu, but for the channels, which are fixed.
type life struct {
	done    chan struct{} // closed when the activation ends
	settled chan struct{} // closed when it is settled

	ended   bool
	removed bool  // from the host's table
	pending int32 // batches without an answer, and whatever else the next activation waits for

	last       func()   // tells the object; nil: it was told, or does not want to know
	successors []*event // did not begin before the end; the next activation takes them
}

func newLife() life { return life{done: make(chan struct{}), settled: make(chan struct{})} }

// end ends the activation, once.
func (l *life) end() {
	l.ended = true
	close(l.done)
}

// hold keeps the activation from being settled until release is called as often.
func (l *life) hold() { l.pending++ }

func (l *life) release() { l.pending-- }

// settle reports whether the activation is settled, and lets the next one begin then.
// quiet says that no output waits or leaves.
func (l *life) settle(quiet bool) bool {
	if !l.ended || l.pending > 0 || !quiet {
		return false
	}
	select {
	case <-l.settled:
	default:
		close(l.settled)
	}
	return true
}

// remove reports, once, that the activation is to be taken out of the host's table.
func (l *life) remove() bool {
	first := !l.removed
	l.removed = true
	return first
}

// handOver returns the events for the next activation, once.
func (l *life) handOver() []*event {
	successors := l.successors
	l.successors = nil
	return successors
}
