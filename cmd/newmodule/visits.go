package main

import (
	"context"

	"github.com/holdfast-dev/holdfast/actor"
)

// Visits counts the visits to a page. Each page is a separate object.
type Visits struct {
	storage actor.Storage
	count   int
}

// NewVisits activates an object and loads its count from storage.
func NewVisits(ctx context.Context, state actor.State) (*Visits, error) {
	count, _, err := actor.Get[int](ctx, state.Storage(), "count")
	return &Visits{storage: state.Storage(), count: count}, err
}

// Visit increments the count and returns it. It needs no lock, because an object handles one
// event at a time. The response is sent once the new count is durable.
func (v *Visits) Visit(ctx context.Context, _ struct{}) (int, error) {
	if err := actor.Put(ctx, v.storage, "count", v.count+1); err != nil {
		return 0, err
	}
	v.count++
	return v.count, nil
}
