package group

// Confirm returns nil if the lease proves that the epoch was current at some point during the call,
// and ErrNotOwner otherwise. It does not block. The epoch is checked on both sides of the lease,
// because it can end within a term.
func (g *Group) Confirm(epoch uint64) error {
	term, err := g.proposals.termOf(epoch)
	if err != nil {
		return err
	}
	if !g.lead.confirmed(term) {
		return ErrNotOwner
	}
	_, err = g.proposals.termOf(epoch)
	return err
}

// Prove is like Confirm, but without a lease it commits an empty entry instead. Concurrent proofs
// share entries. done is called exactly once and must not block.
func (g *Group) Prove(epoch uint64, done func(error)) {
	err := g.Confirm(epoch)
	if err != nil {
		err = g.proposals.enqueue(epoch, proposal{isProof: true, done: done})
		if err == nil {
			return
		}
	}
	done(err)
}
