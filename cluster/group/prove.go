package group

// Confirm returns nil if the lease proves that the epoch was current at some point during the call,
// and ErrNotOwner otherwise. It does not block. The epoch is checked on both sides of the lease,
// because it can end within a term.
func (g *Group) Confirm(ownership uint64) error {
	term, err := g.proposals.termOf(ownership)
	if err != nil {
		return err
	}
	if !g.lead.proven(term) {
		return ErrNotOwner
	}
	_, err = g.proposals.termOf(ownership)
	return err
}

// Prove is like Confirm, but without a lease it commits an empty entry instead. Concurrent proofs
// share entries. done is called exactly once and must not block.
func (g *Group) Prove(ownership uint64, done func(error)) {
	err := g.Confirm(ownership)
	if err != nil {
		err = g.proposals.take(ownership, proposal{isProof: true, done: done})
		if err == nil {
			return
		}
	}
	done(err)
}
