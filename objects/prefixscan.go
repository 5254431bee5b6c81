package objects

import (
	"context"
	"iter"

	"github.com/holdfast-dev/holdfast/actor"
)

// scanEntries is the page size of scan. Sixteen values of the maximum size fit in
// actor.MaxListBytes.
const scanEntries = 16

// scan iterates over the JSON values of a key range in key order. It reads in pages, because the
// range may not fit in memory.
func scan[T any](ctx context.Context, storage actor.Storage, opt actor.ListOptions) iter.Seq2[actor.TypedEntry[T], error] {
	return func(yield func(actor.TypedEntry[T], error) bool) {
		opt.Limit = scanEntries
		for {
			entries, err := actor.List[T](ctx, storage, opt)
			if err != nil {
				yield(actor.TypedEntry[T]{}, err)
				return
			}
			for _, e := range entries {
				if !yield(e, nil) {
					return
				}
			}
			if len(entries) < scanEntries {
				return
			}
			opt.Start, opt.StartAfter = "", entries[len(entries)-1].Key
		}
	}
}
