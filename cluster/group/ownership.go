package group

// ownershipState decides whether this replica accepts proposals. It is guarded by
// proposalPipeline.mu.
type ownership struct {
	number  uint64 // index of the Open entry; 0 if not the owner
	term    uint64
	next    uint64 // sequence number of the next entry
	lost    bool   // an entry failed or the epoch ended; submit nothing more
	closing bool   // reject new proposals, but submit the accepted ones
}

func (o *ownership) current() (uint64, error) {
	if o.number == 0 || o.lost || o.closing {
		return 0, ErrNotOwner
	}
	return o.number, nil
}

// accept returns ErrNotOwner unless the given epoch is accepting proposals.
func (o *ownership) accept(number uint64) error {
	if now, err := o.current(); err != nil || now != number {
		return ErrNotOwner
	}
	return nil
}

// proposed reports whether the entry was proposed under this ownership.
func (o *ownership) proposed(e entry) bool { return e.ownership == o.number && e.term == o.term }
