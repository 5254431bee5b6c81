package group

// ownershipState decides whether this replica accepts proposals. It is guarded by
// proposalPipeline.mu.
type ownershipState struct {
	epoch   uint64 // index of the Open entry; 0 if not the owner
	term    uint64
	nextSeq uint64 // sequence number of the next entry
	lost    bool   // an entry failed or the epoch ended; submit nothing more
	closing bool   // reject new proposals, but submit the accepted ones
}

func (o *ownershipState) current() (uint64, error) {
	if o.epoch == 0 || o.lost || o.closing {
		return 0, ErrNotOwner
	}
	return o.epoch, nil
}

// accept returns ErrNotOwner unless the given epoch is accepting proposals.
func (o *ownershipState) accept(epoch uint64) error {
	if now, err := o.current(); err != nil || now != epoch {
		return ErrNotOwner
	}
	return nil
}

// proposed reports whether the entry was proposed under this ownership.
func (o *ownershipState) proposed(e entry) bool { return e.epoch == o.epoch && e.term == o.term }
