package batchlist

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
)

// ProposalHistory records a client's proposals to one shard, in order, and their results.
type ProposalHistory struct {
	rejected error

	mu         sync.Mutex // guards the following fields
	Proposed   []Proposal
	Results    map[string]error
	duplicates []string // batches completed more than once
}

// Proposal is a batch and the ownership epoch in which it was proposed.
type Proposal struct {
	Batch     string
	Ownership uint64
}

// NewHistory returns an empty history. The rejected argument is the error that marks a batch as not
// applied.
func NewHistory(rejected error) *ProposalHistory {
	return &ProposalHistory{rejected: rejected, Results: map[string]error{}}
}

// Copy returns a snapshot of the history.
func (h *ProposalHistory) Copy() *ProposalHistory {
	h.mu.Lock()
	defer h.mu.Unlock()
	return &ProposalHistory{
		rejected: h.rejected, Proposed: slices.Clone(h.Proposed),
		Results: maps.Clone(h.Results), duplicates: slices.Clone(h.duplicates),
	}
}

// Record records a proposal and returns its done function.
func (h *ProposalHistory) Record(ownership uint64, batch string) func(error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.Proposed = append(h.Proposed, Proposal{batch, ownership})
	return func(err error) {
		h.mu.Lock()
		defer h.mu.Unlock()
		if _, ok := h.Results[batch]; ok {
			h.duplicates = append(h.duplicates, batch)
		}
		h.Results[batch] = err
	}
}

// Check verifies the applied batches against the history. Every acknowledged batch must have been
// applied. A batch that was rejected or never proposed must not have been applied. Batches must
// appear once, in proposal order, and without gaps within an ownership epoch.
func (h *ProposalHistory) Check(state []string) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	order := map[string]int{}
	for i, p := range h.Proposed {
		order[p.Batch] = i
	}
	var errs []error
	seen := map[string]bool{}
	last := -1
	for _, batch := range state {
		at, ok := order[batch]
		result, responded := h.Results[batch]
		switch {
		case !ok:
			errs = append(errs, fmt.Errorf("%q was never proposed", batch))
			continue
		case seen[batch]:
			errs = append(errs, fmt.Errorf("%q took effect twice", batch))
		case at < last:
			errs = append(errs, fmt.Errorf("%q took effect after a later proposal", batch))
		case responded && errors.Is(result, h.rejected):
			errs = append(errs, fmt.Errorf("%q took effect and was rejected: %w", batch, result))
		}
		seen[batch] = true
		last = max(last, at)
	}
	missing := map[uint64]string{} // first missing batch of each epoch
	for _, p := range h.Proposed {
		before, gap := missing[p.Ownership]
		switch {
		case !seen[p.Batch] && !gap:
			missing[p.Ownership] = p.Batch
		case seen[p.Batch] && gap:
			errs = append(errs, fmt.Errorf("%q took effect, and %q of the same ownership %d before it did not", p.Batch, before, p.Ownership))
		}
	}
	for batch, result := range h.Results {
		if result == nil && !seen[batch] {
			errs = append(errs, fmt.Errorf("%q was acknowledged and is missing", batch))
		}
	}
	for _, batch := range h.duplicates {
		errs = append(errs, fmt.Errorf("%q was resolved twice", batch))
	}
	return errors.Join(errs...)
}
