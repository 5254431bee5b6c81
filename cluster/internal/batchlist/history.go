package batchlist

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
)

// History records a client's proposals to one shard, in order, and their results.
type History struct {
	refused error

	mu       sync.Mutex // guards the following fields
	Proposed []Proposal
	Answers  map[string]error
	again    []string // batches completed more than once
}

// Proposal is a batch and the ownership epoch in which it was proposed.
type Proposal struct {
	Batch     string
	Ownership uint64
}

// NewHistory returns an empty history. A result that wraps rejected means that the batch was not
// applied.
func NewHistory(refused error) *History {
	return &History{refused: refused, Answers: map[string]error{}}
}

// Copy returns a snapshot of the history.
func (h *History) Copy() *History {
	h.mu.Lock()
	defer h.mu.Unlock()
	return &History{refused: h.refused, Proposed: slices.Clone(h.Proposed), Answers: maps.Clone(h.Answers), again: slices.Clone(h.again)}
}

// Note records a proposal and returns its done function.
func (h *History) Note(ownership uint64, batch string) func(error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.Proposed = append(h.Proposed, Proposal{batch, ownership})
	return func(err error) {
		h.mu.Lock()
		defer h.mu.Unlock()
		if _, ok := h.Answers[batch]; ok {
			h.again = append(h.again, batch)
		}
		h.Answers[batch] = err
	}
}

// Check verifies the applied batches against the history. They must include every acknowledged
// batch and no rejected or unproposed one, without duplicates, in proposal order, and without gaps
// within an ownership epoch.
func (h *History) Check(state []string) error {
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
		answer, answered := h.Answers[batch]
		switch {
		case !ok:
			errs = append(errs, fmt.Errorf("%q was never proposed", batch))
			continue
		case seen[batch]:
			errs = append(errs, fmt.Errorf("%q took effect twice", batch))
		case at < last:
			errs = append(errs, fmt.Errorf("%q took effect after a later proposal", batch))
		case answered && errors.Is(answer, h.refused):
			errs = append(errs, fmt.Errorf("%q took effect and was refused: %w", batch, answer))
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
	for batch, answer := range h.Answers {
		if answer == nil && !seen[batch] {
			errs = append(errs, fmt.Errorf("%q was acknowledged and is missing", batch))
		}
	}
	for _, batch := range h.again {
		errs = append(errs, fmt.Errorf("%q was answered twice", batch))
	}
	return errors.Join(errs...)
}
