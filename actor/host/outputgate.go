package host

import "slices"

// outputGate is the queue of all that could reveal a write, in the order in which the
// object made it. An output leaves when its batch is committed and it is proved that this
// node still owned the object after it was made; it waits for no later batch. The gate sends nothing
// itself. It is guarded by activation.mu.
type outputGate struct {
	queue   queue[output]
	lost    loss
	sending bool        // a goroutine releases outputs, and has let go of the lock for that
	proving int32       // outputs that the proof under way will serve; 0 = there is none
	proved  func(error) // takes the answer to a proof; nil until one is needed
}

// output is something that may leave when batch dep is committed.
type output struct {
	dep    uint64
	ev     *event
	proved bool            // that dep commits proves the ownership, or a proof has come
	acts   bool            // leaving, it does something that no refusal can take back
	send   func(err error) // must not block; err says that the output is dropped, and why
}

// step is what can be done for the first output of a gate.
type step int

const (
	stepNone  step = iota // it waits for something that comes by itself, or there is none
	stepProve             // it needs a proof
	stepSend              // it may leave
)

// next returns what can be done now.
func (g *outputGate) next(committed uint64) step {
	o := g.queue.peek()
	switch {
	case o == nil || o.dep > committed || g.lost.covers(o.dep):
		return stepNone
	case o.proved:
		return stepSend
	case g.proving > 0:
		return stepNone
	default:
		return stepProve
	}
}

// take returns the first output, which is to be sent now.
func (g *outputGate) take() output {
	o := g.queue.pop()
	o.ev.escaped = o.ev.escaped || o.acts
	return o
}

// idle reports whether nothing waits or leaves.
func (g *outputGate) idle() bool { return g.queue.len() == 0 && !g.sending }

// prove notes that a proof is asked for now, which serves all outputs that were made before. It
// returns what takes the answer. reorder is the mistake of fault.Reordered.
func (g *outputGate) prove(reorder bool) (answer func(error)) {
	g.proving = int32(g.queue.len())
	if reorder {
		g.queue.push(g.queue.pop())
	}
	return g.proved
}

// answered takes the answer to a proof. Since it was asked for, the queue has only grown at
// its end, or was emptied for good.
func (g *outputGate) answered(good bool) {
	served := g.queue.all()
	served = served[:min(int(g.proving), len(served))]
	g.proving = 0
	if good {
		for i := range served {
			served[i].proved = true
		}
	}
}

// loosen frees outputs that were made while the event had writes which a transaction then
// rolled back: their batch, the current one, will never be sealed for them.
func (g *outputGate) loosen(current uint64) {
	all := g.queue.all()
	for i := range all {
		if o := &all[i]; o.dep >= current {
			o.dep, o.proved = current-1, false
		}
	}
}

// lose notes why nothing more may leave, and reports whether that is news. batch is the one
// that was not applied, 0 if the cause is another.
func (g *outputGate) lose(cause error, batch uint64) bool {
	if g.lost.covers(batch) {
		return false
	}
	g.lost = loss{cause: cause, batch: batch}
	return true
}

// drop takes out the outputs that will never leave: those of batches that are lost, and of
// writes that were not sealed. The others leave, whatever comes.
func (g *outputGate) drop(current uint64) (dropped []output) {
	for _, o := range g.queue.takeAll() {
		if g.lost.covers(o.dep) || o.dep >= current {
			dropped = append(dropped, o)
		} else {
			o.ev.escaped = o.ev.escaped || o.acts
			g.queue.push(o)
		}
	}
	return dropped
}

// acts reports whether an output that waits does something that no refusal can take back.
func (g *outputGate) acts() bool {
	return slices.ContainsFunc(g.queue.all(), func(o output) bool { return o.acts })
}

// any reports whether of is true for the event of an output that waits.
func (g *outputGate) any(of func(ev *event) bool) bool {
	return slices.ContainsFunc(g.queue.all(), func(o output) bool { return of(o.ev) })
}

// loss is why nothing of an activation may leave any more. The zero value is none.
type loss struct {
	cause error
	batch uint64 // the first that was not applied; 0 = the cause is another
}

// covers reports whether that batch can have no effect any more: the one that was lost
// takes all later ones with it, and none before it.
func (l loss) covers(batch uint64) bool { return l.cause != nil && batch >= l.batch }
